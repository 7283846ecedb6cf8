import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { EventBridgeClient, PutEventsCommand } from '@aws-sdk/client-eventbridge';
import { SendMessageBatchCommand, SQSClient } from '@aws-sdk/client-sqs';
import { inParallel } from '../../../shared/core/parallel.ts';
import { batchEntry } from '../../../shared/publish/batch.ts';
import { clientConfiguration } from '../../../shared/publish/client.ts';
import { EventBridgePublisher } from '../../../shared/publish/eventbridge.ts';
import { SqsPublisher } from '../../../shared/publish/sqs.ts';
import { drainRate } from '../contenders/backlog.ts';
import { relay, runOnce } from '../contenders/relay.ts';
import { payload, perSecond, ratio, type Scenario } from '../scenario.ts';

const account = { region: 'eu-central-1', credentials: { accessKeyId: 'bench', secretAccessKey: 'bench' } };
const ten = Array.from({ length: 10 }, () => ({
  id: randomUUID(),
  messageType: 'order.placed',
  payload: JSON.stringify(payload),
  headers: {},
  correlationId: null,
  partitionKey: null,
  replay: 0,
}));

/** For each broker: the relay's publisher, and one call of the bare SDK with the same entries. */
const brokers = {
  SQS(endpoint: string) {
    const url = `${endpoint}/000000000000/orders`;
    const client = new SQSClient({ ...clientConfiguration({ endpoint }), ...account });
    const publisher = new SqsPublisher({ client, url, fifo: false, source: 'bench' });
    const Entries = ten.map((message, n) => ({
      ...batchEntry(publisher.prepare(message).entry, n),
      MessageBody: message.payload,
    }));
    const bare = new SQSClient({ endpoint, ...account });
    return { publisher, call: () => bare.send(new SendMessageBatchCommand({ QueueUrl: url, Entries })) };
  },
  EventBridge(endpoint: string) {
    const client = new EventBridgeClient({ ...clientConfiguration({ endpoint }), ...account });
    const publisher = new EventBridgePublisher({ client, bus: 'events', source: 'bench' });
    const Entries = ten.map((message) => ({
      EventBusName: 'events',
      Source: 'bench',
      DetailType: message.messageType,
      Detail: publisher.prepare(message).entry.detail,
    }));
    const bare = new EventBridgeClient({ endpoint, ...account });
    return { publisher, call: () => bare.send(new PutEventsCommand({ Entries })) };
  },
};

/** The relay with its default settings, beside the AWS SDK sending the same entries with ten calls in flight. */
export const scenario: Scenario = async (bench) => {
  const messages = bench.size({ smoke: 200, quick: 8_000, full: 30_000 });
  for (const [name, ms, goal] of [
    ['SQS', 10, 0.85],
    ['EventBridge', 10, 0.85],
    ['SQS', 0, 0.8],
  ] as const) {
    const server = new Worker(new URL('../contenders/broker.ts', import.meta.url), { workerData: ms });
    bench.defer(() => server.terminate());
    const { publisher, call } = brokers[name]((await once(server, 'message'))[0]);
    const title = `${name} that answers ${ms > 0 ? `in ${ms} ms` : 'at once'}`;
    const ours = await relay(bench, 'keep', { run: (store) => runOnce(store, 'keep', publisher, {}) });
    const rates = await bench.compare(
      { title: `Publishing to ${title}`, unit: 'messages/s' },
      {
        Relaybox: drainRate(ours, messages),
        'The SDK alone': () =>
          perSecond(messages, () => inParallel<unknown, unknown>(Array(messages / 10), 10, call)),
      },
    );
    bench.goal(
      `The relay's publishing rate to ${name} (${ms} ms of added latency), compared with the SDK alone`,
      ratio(rates.Relaybox, rates['The SDK alone']),
      'at least',
      goal,
    );
  }
};
