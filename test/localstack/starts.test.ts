import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EventBridgeClient, ListRulesCommand, PutEventsCommand } from '@aws-sdk/client-eventbridge';
import { ListSubscriptionsByTopicCommand, SNSClient } from '@aws-sdk/client-sns';
import { SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import {
  App,
  Duration,
  aws_events as events,
  aws_lambda as lambda,
  Stack,
  aws_sns as sns,
  aws_lambda_event_sources as sources,
  aws_sqs as sqs,
  aws_sns_subscriptions as subscriptions,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import { expect, inject, it } from 'vitest';
import { localArn, localClient } from '../../local/stand-ins/sqs.ts';
import { local } from '../support/local.ts';

const endpoint = inject('localstack');
const bridge = new EventBridgeClient(localClient(endpoint));

/** A bus feeds a function, a second bus and a topic. The topic feeds a function and a queue. */
async function start(stackName: string, { raw }: { readonly raw: boolean }) {
  const app = new App({ outdir: mkdtempSync(join(tmpdir(), 'app-')) });
  const stack = new Stack(app, stackName);
  const prints = (id: string, expression: string) =>
    new lambda.Function(stack, id, {
      runtime: lambda.Runtime.NODEJS_24_X,
      handler: 'index.main',
      code: lambda.Code.fromInline(`exports.main = async (event) => console.log('${id} got', ${expression})`),
      timeout: Duration.seconds(30),
    });
  const eventBus = new events.EventBus(stack, 'Bus', { eventBusName: stackName });
  const onward = new events.EventBus(stack, 'Onward');
  const topic = new sns.Topic(stack, 'Topic', { topicName: stackName });
  const queue = new sqs.Queue(stack, 'Work', { visibilityTimeout: Duration.seconds(raw ? 20 : 10) });
  const detail = events.RuleTargetInput.fromEventPath('$.detail');
  const eventPattern = { source: ['shop'] };
  new events.Rule(stack, 'Placed', {
    eventBus,
    eventPattern,
    targets: [new targets.SnsTopic(topic, { message: detail }), new targets.EventBus(onward)],
  });
  const ruled = new targets.LambdaFunction(prints('Ruled', 'JSON.stringify(event)'), { event: detail });
  new events.Rule(stack, 'Forwarded', { eventBus: onward, eventPattern, targets: [ruled] });
  topic.addSubscription(new subscriptions.SqsSubscription(queue, { rawMessageDelivery: raw }));
  prints('Subscriber', 'event.Records[0].Sns.Message').addEventSource(new sources.SnsEventSource(topic));
  prints('Worker', 'event.Records[0].body').addEventSource(
    new sources.SqsEventSource(queue, { batchSize: 1 }),
  );

  const flags = ['--no-watch', '--port', '0', '--json'];
  const run = local(['--localstack', endpoint, '--app', app.synth().directory, ...flags]);
  const [queueUrl] = Object.values<string>(JSON.parse((await run.says(/^\{"http".*\}$/m))[0]).queues);
  return { ...run, queueUrl };
}

it('starts again after it was killed, with changed settings and the messages that waited', async () => {
  const first = await start('Shop', { raw: false });
  first.child.kill('SIGKILL');
  await first.ended;
  const waited = new SendMessageCommand({ QueueUrl: first.queueUrl, MessageBody: 'waited' });
  await new SQSClient(localClient(endpoint)).send(waited);

  const { says, output, child, ended } = await start('Shop', { raw: true });
  const Entries = [{ EventBusName: 'Shop', Source: 'shop', DetailType: 'placed', Detail: '{"n":1}' }];
  await bridge.send(new PutEventsCommand({ Entries }));
  await says(/Worker got waited/);
  for (const id of ['Ruled', 'Subscriber', 'Worker']) await says(new RegExp(`${id} got \\{"n": ?1\\}`));
  child.kill('SIGINT');
  expect(await ended).toBe(0);
  expect(output.text.match(/ got /g)).toHaveLength(4);

  // The bus and the topic stay, and deliver nothing more.
  expect((await bridge.send(new ListRulesCommand({ EventBusName: 'Shop' }))).Rules).toEqual([]);
  const list = new ListSubscriptionsByTopicCommand({ TopicArn: localArn('sns', 'Shop') });
  expect((await new SNSClient(localClient(endpoint)).send(list)).Subscriptions).toEqual([]);
});

it('gives two apps separate queues, although their logical ids are equal', async () => {
  const both = await Promise.all(['Billing', 'Shipping'].map((name) => start(name, { raw: true })));
  expect(both[0]?.queueUrl).not.toBe(both[1]?.queueUrl);
});
