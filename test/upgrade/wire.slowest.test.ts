import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, describe, expect, inject, test } from 'vitest';
import { type LocalQueue, startSqs } from '../../local/stand-ins/sqs.ts';
import type { Message, OutgoingMessage } from '../../shared/message/message.ts';
import { type DestinationTarget, makeDestinations } from '../../shared/publish/destinations.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { eventBridgeEvent } from '../../shared/testing/index.ts';
import { entriesOf } from '../releases/entries.ts';
import { receiveRecords, subscribedTopic, useLocalCredentials } from '../support/topics.ts';

useLocalCredentials();
const sqs = await startSqs();
afterAll(() => sqs.stop());

/** The SQS emulator refuses an emoji, which AWS takes. It does not see one that comes through a topic. */
const fieldsWith = (text: string) => ({
  id: randomUUID(),
  messageType: `order.${text}`,
  correlationId: `request ${text}`,
  partitionKey: `the "${text}" shop`,
  headers: {
    tenant: text,
    [text]: '',
    baggage: 'a="1"',
    traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`,
  },
  payload: { text },
});
type Fields = ReturnType<typeof fieldsWith>;

async function publish(fields: Fields, target: DestinationTarget, queue: LocalQueue) {
  const endpoints = { sqs: sqs.endpoint, sns: sqs.endpoint };
  const publisher = (await makeDestinations({ target }, { source: 'shop', endpoints })).get(
    'target',
  ) as Publisher;
  const message: OutgoingMessage = { ...fields, payload: JSON.stringify(fields.payload), replay: 0 };
  await publisher.send([publisher.prepare(message).entry], new AbortController());
  return { Records: await receiveRecords(sqs, queue) };
}

describe.each(inject('builds').slice(-1))(
  'the receivers of $version read today’s default format whole',
  async ({ folder }) => {
    const entries = new Map(entriesOf(folder).map(({ specifier, module }) => [specifier, module]));
    const load = (specifier: string) => import(join(folder, `dist/${entries.get(specifier)}.js`));
    const { memoryInbox } = await load('relaybox/store-suite');
    const { createIngest, inboxHandler, sqsConsumer } = await load('relaybox/lambda');

    async function expectWhole(event: object, fields: Fields): Promise<void> {
      const { store } = await memoryInbox();
      const seen: Message[] = [];
      const handle = (message: Message) => void seen.push(message);
      await createIngest({ store, source: 'shop' })(event);
      await inboxHandler({ store, messageType: fields.messageType }, handle)({});
      await sqsConsumer({ store, consumer: 'email' }, handle)(event);
      const whole = expect.objectContaining({ ...fields, source: 'shop' });
      expect(seen).toEqual([whole, whole]);
    }

    test('from a queue', async () => {
      const [fields, queue] = [fieldsWith('雪'), await sqs.createQueue(randomUUID())];
      await expectWhole(await publish(fields, { type: 'sqs', url: queue.url, fifo: false }, queue), fields);
    });

    test.each([true, false])('from a topic, with emoji (raw delivery: %s)', async (raw) => {
      const [fields, { topicArn, queue }] = [fieldsWith('雪🙂'), await subscribedTopic(sqs, { raw })];
      const event = await publish(fields, { type: 'sns', topicArn, fifo: false }, queue);
      expect(JSON.stringify(event)).toContain('ud83d');
      await expectWhole(event, fields);
    });

    test('from a bus', async () => {
      const fields = fieldsWith('雪🙂');
      await expectWhole(eventBridgeEvent({ ...fields, source: 'shop' }), fields);
    });
  },
);
