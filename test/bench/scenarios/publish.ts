import { randomUUID } from 'node:crypto';
import { EventBridgeClient, PutEventsCommand } from '@aws-sdk/client-eventbridge';
import { SendMessageBatchCommand, SQSClient } from '@aws-sdk/client-sqs';
import { inParallel } from '../../../shared/core/parallel.ts';
import { relayDefaults } from '../../../shared/outbox/relay-options.ts';
import { batchEntry } from '../../../shared/publish/batch.ts';
import { clientConfiguration } from '../../../shared/publish/client.ts';
import { EventBridgePublisher } from '../../../shared/publish/eventbridge.ts';
import { SqsPublisher } from '../../../shared/publish/sqs.ts';
import { drainRate } from '../contenders/backlog.ts';
import { relay, runOnce } from '../contenders/relay.ts';
import { payload, perSecond, type Scenario, upTo } from '../scenario.ts';
import { startBroker } from '../stand-ins/broker.ts';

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

/** The relay with its default settings, beside the AWS SDK sending the same entries with as many calls in flight. */
export const scenario: Scenario = async (bench) => {
  const messages = bench.size(20_000);
  const answerMs = 10;
  for (const name of ['SQS', 'EventBridge'] as const) {
    const { publisher, call } = brokers[name](await startBroker(bench, { answerMs }));
    const ours = await relay(bench, 'keep', { run: (store) => runOnce(store, 'keep', publisher, {}) });
    const send = (count: number) =>
      perSecond(count, () => inParallel<number, unknown>(upTo(count / 10), relayDefaults.parallelism, call));
    await send(messages / 10);
    const to = `${name} (${answerMs} ms a call)`;
    const rates = await bench.compare(3, { relay: drainRate(ours, messages), sdk: () => send(messages) });
    bench.record('publishing', { [`Relay to ${to}`]: rates.relay, [`AWS SDK alone to ${to}`]: rates.sdk });
  }
};
