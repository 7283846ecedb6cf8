import { fileURLToPath } from 'node:url';
import { CfnOutput, Duration } from 'aws-cdk-lib';
import * as events from 'aws-cdk-lib/aws-events';
import * as targets from 'aws-cdk-lib/aws-events-targets';
import type * as kms from 'aws-cdk-lib/aws-kms';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import { RetentionDays } from 'aws-cdk-lib/aws-logs';
import { Construct } from 'constructs';
import { defined } from '../../shared/core/input.ts';
import type { Relaybox } from '../constructs/relaybox.ts';
import { createFunction } from '../constructs/worker.ts';

/** You create these yourself, from examples/orders/tables.sql. */
export const EXAMPLE_TABLES = ['orders', 'invoices', 'emails'];

export interface OrdersExampleProps {
  readonly relaybox: Relaybox;
  readonly engine: 'postgres' | 'sqlserver';
  /** The service's own source: the example receives its own events. */
  readonly source: string;
  /** The bus behind the destination `events`. */
  readonly bus: events.IEventBus;
  readonly logEncryptionKey: kms.IKey | undefined;
}

/** One function places an order, an inbox handler writes its invoice, and a queue consumer writes its email. */
export class OrdersExample extends Construct {
  constructor(
    scope: Construct,
    id: string,
    { relaybox, engine, source, bus, logEncryptionKey }: OrdersExampleProps,
  ) {
    super(scope, id);
    const inbox = relaybox.ingests.find((each) => each.source === source && each.consumer === '');
    if (inbox === undefined) throw new Error(`The example needs an inbox whose source is ${source}.`);
    const code = (file: string) => ({
      entry: fileURLToPath(new URL(`../../examples/orders/${file}.ts`, import.meta.url)),
      bundling: { conditions: [engine] },
    });

    const logs = defined({ retention: RetentionDays.ONE_MONTH, encryptionKey: logEncryptionKey });
    const placeOrder = createFunction(this, 'PlaceOrder', {
      ...code('place-order'),
      common: { network: relaybox.network, logs, tracing: true },
      role: 'producer',
      description: 'Relaybox example: writes an order and its event',
      timeout: Duration.seconds(30),
    });
    relaybox.grantProduce(placeOrder, { maxConcurrency: 10, connections: 1 });
    relaybox.monitoring?.addFunction({ name: 'PlaceOrder', function: placeOrder });
    const url = placeOrder.addFunctionUrl({ authType: lambda.FunctionUrlAuthType.AWS_IAM });

    relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', ...code('invoice-on-order-placed') });
    const emails = relaybox.addConsumer('Email', {
      consumer: 'emails',
      source,
      ...code('email-on-order-placed'),
    });
    new events.Rule(this, 'OrderPlaced', {
      eventBus: bus,
      eventPattern: { detailType: ['order.placed'] },
      targets: [new targets.SqsQueue(inbox.queue), new targets.SqsQueue(emails.queue)],
    });

    new CfnOutput(this, 'PlaceOrderFunction', { value: placeOrder.functionName });
    new CfnOutput(this, 'PlaceOrderUrl', { value: url.url });
    new CfnOutput(this, 'InboxQueueUrl', { value: inbox.queue.queueUrl });
  }
}
