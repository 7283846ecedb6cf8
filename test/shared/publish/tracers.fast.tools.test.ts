/** A middleware makes the changes here. The suite `tracers` runs the vendors' own libraries. */
import type { PutEventsCommandInput } from '@aws-sdk/client-eventbridge';
import type { PublishBatchCommandInput } from '@aws-sdk/client-sns';
import type { SendMessageBatchCommandInput, SQSClient } from '@aws-sdk/client-sqs';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { startEventBridge } from '../../../local/stand-ins/eventbridge.ts';
import { startSqs } from '../../../local/stand-ins/sqs.ts';
import { memberText } from '../../../shared/message/envelope/json.ts';
import { readRecord } from '../../../shared/message/envelope/read.ts';
import type { Format } from '../../../shared/message/limits.ts';
import { EventBridgePublisher, eventBridgeClient } from '../../../shared/publish/eventbridge.ts';
import { SnsPublisher, snsClient } from '../../../shared/publish/sns.ts';
import { SqsPublisher, sqsClient } from '../../../shared/publish/sqs.ts';
import { claimedMessage } from '../../support/messages.ts';
import { receiveRecords, subscribedTopic, useLocalCredentials } from '../../support/topics.ts';

useLocalCredentials();
const sqs = await startSqs();
afterAll(() => sqs.stop());

const headers = { traceparent: `00-${'a'.repeat(32)}-${'a'.repeat(16)}-01`, 'sentry-trace': 'producer' };
const message = claimedMessage({ payload: '{"id":9007199254740993}', headers });

function traced<Client extends { middlewareStack: object; destroy(): void }, Input>(
  client: Client,
  change: (input: Input) => void,
): Client {
  onTestFinished(() => client.destroy());
  (client.middlewareStack as SQSClient['middlewareStack']).add((next) => (args) => {
    const input = structuredClone(args.input);
    change(input as Input);
    return next({ ...args, input });
  });
  return client;
}

function inject(input: SendMessageBatchCommandInput & PublishBatchCommandInput): void {
  const relay = { DataType: 'String', StringValue: 'relay' };
  for (const entry of input.Entries ?? input.PublishBatchRequestEntries ?? []) {
    entry.MessageAttributes = {
      ...entry.MessageAttributes,
      traceparent: relay,
      'sentry-trace': relay,
      added: relay,
    };
  }
}

/** The detail as it was prepared, and as a rule got it. */
async function throughBus(format: Format, change: (detail: string) => string) {
  const event = Promise.withResolvers<string>();
  const deliver = async (text: string) => event.resolve(text);
  const rules = [{ bus: 'events', name: 'all', pattern: { source: ['shop'] }, deliver }];
  const bridge = await startEventBridge({ buses: ['events'], rules });
  onTestFinished(() => bridge.stop());
  const client = traced(eventBridgeClient(bridge), ({ Entries = [] }: PutEventsCommandInput) => {
    for (const entry of Entries) entry.Detail = change(entry.Detail ?? '');
  });
  const publisher = new EventBridgePublisher({ client, bus: 'events', source: 'shop', format });
  const { entry } = publisher.prepare(message);
  await publisher.send([entry], new AbortController());
  return { prepared: entry.detail, arrived: memberText(await event.promise, 'detail') };
}

describe.each(['relaybox', 'plain'] as const)('in the format %s', (format) => {
  test.each(['queue', 'topic'])(
    "a %s gets a message's own attributes, and those that a tracer adds",
    async (kind) => {
      const { topicArn, queue } = await subscribedTopic(sqs, { raw: true });
      const options = { fifo: false, source: 'shop', format };
      const publisher =
        kind === 'queue'
          ? new SqsPublisher({ ...options, client: traced(sqsClient(sqs), inject), url: queue.url })
          : new SnsPublisher({ ...options, client: traced(snsClient(sqs), inject), topicArn });
      await publisher.send([publisher.prepare(message).entry], new AbortController());
      const records = await receiveRecords(sqs, queue);
      expect(records.map((record) => readRecord(record))).toMatchObject([{ message: { headers } }]);
      expect(records).toMatchObject([{ messageAttributes: { added: { stringValue: 'relay' } } }]);
    },
  );

  test('a detail that a tracer rewrites keeps its digits', async () => {
    const { prepared, arrived } = await throughBus(format, (detail) => JSON.stringify(JSON.parse(detail)));
    expect(arrived).toBe(prepared);
  });

  test("a tracer's member stays only if it is outside the payload", async () => {
    const append = (detail: string) => `${detail.slice(0, -1)},"_datadog":{}}`;
    const { prepared, arrived } = await throughBus(format, append);
    expect(arrived).toBe(format === 'plain' ? prepared : append(prepared));
  });
});
