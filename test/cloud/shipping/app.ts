/** A user's own stack: a FIFO topic and a bus feed two inboxes of one source, and one function handles both types. */
import { fileURLToPath } from 'node:url';
import {
  App,
  CfnOutput,
  Duration,
  aws_events as events,
  aws_lambda as lambda,
  Stack,
  aws_sns as sns,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import { SqsSubscription } from 'aws-cdk-lib/aws-sns-subscriptions';
import { handlerCode } from '../../../infra/constructs/bundling/handler-code.ts';
import { readSettings } from '../../../infra/context.ts';
import { Destination, Relaybox } from '../../../infra/index.ts';
import { appDatabase } from '../../../infra/stacks/database.ts';
import { EmulatedBus } from '../../../infra/stacks/relaybox-stack.ts';

const entry = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const stack = new Stack(new App(), 'Shipping');
const topic = new sns.Topic(stack, 'Parcels', { fifo: true });
const eventBus = new events.EventBus(stack, 'Events') as events.IEventBus;
// No sweep comes to the rescue: messages flow only if the wakes arrive.
const sweepInterval = Duration.hours(1);

const relaybox = new Relaybox(stack, 'Relaybox', {
  source: 'shipping',
  database: appDatabase(stack, readSettings(stack.node), undefined),
  logins: { tables: ['public.parcel_log'] },
  tables: { schema: 'shipping' },
  destinations: {
    parcels: Destination.topic(topic, { format: 'relaybox', keyed: true }),
    events: new EmulatedBus(eventBus, { keyed: false }),
  },
  inboxes: [{ source: 'shipping', fifo: true }, { source: 'shipping' }],
  relay: { sweepInterval },
  monitoring: { expressions: false },
});
relaybox.addHandler('Parcels', {
  messageTypes: ['parcel.moved', 'parcel.billed'],
  entry: entry('handle.ts'),
  sweepInterval,
});

for (const { queue } of relaybox.ingests) {
  if (queue.fifo) topic.addSubscription(new SqsSubscription(queue, { rawMessageDelivery: true }));
  else
    new events.Rule(stack, 'Billed', {
      eventBus,
      eventPattern: { detailType: ['parcel.billed'] },
      targets: [new targets.SqsQueue(queue)],
    });
}

const ship = new lambda.Function(stack, 'Ship', {
  code: handlerCode(entry('ship.ts')),
  handler: 'index.handler',
  runtime: lambda.Runtime.NODEJS_24_X,
  timeout: Duration.seconds(30),
});
relaybox.grantProduce(ship, { maxConcurrency: 1, connections: 1 });
new CfnOutput(stack, 'ShipFunction', { value: ship.functionName });
