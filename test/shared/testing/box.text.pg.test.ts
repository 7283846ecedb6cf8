import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { defineMessages, type Message, textPayload } from '../../../shared/index.ts';
import { inboxHandler, sqsConsumer, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import {
  eventBridgeEvent,
  snsEvent,
  sqsEvent,
  testMessage,
  testRelaybox,
} from '../../../shared/testing/index.ts';

const messages = defineMessages({ placed: { destination: 'erp', schema: z.string() } });
const box = await testRelaybox({ url: inject('postgresUrl'), messages });
afterAll(() => box.close());

const [csv, json] = ['7;"a b"\r\n', '{ "total": 1.10 }'];
const placed = (text: string) => ({ messageType: 'placed' as const, payload: textPayload(text) });
const seen: unknown[] = [];
const handle = ({ payload }: Message) => void seen.push(payload);
const handler = inboxHandler({ placed: { raw: true, handle } }, { messages });
const consumer = sqsConsumer({ messages, consumer: 'email', raw: true }, handle);

beforeEach(async () => {
  seen.length = 0;
  await box.reset();
});

test('runUntilIdle passes text on unchanged, and the lists parse only what is JSON', async () => {
  await withTransaction(({ outbox }) => outbox.add([csv, json].map(placed)), {
    messages,
    context: box.context(),
  });
  await box.runUntilIdle({ handlers: [handler], consumers: [consumer] });
  expect(seen.sort()).toEqual([csv, csv, json, json]);
  const listed = [{ payload: csv }, { payload: { total: 1.1 } }];
  expect(await box.added()).toMatchObject(listed);
  expect(await box.received()).toMatchObject(listed);
});

test('deliver takes text for a handler and for a consumer', async () => {
  for (const target of [handler, consumer])
    expect(await box.deliver(target, 'placed', textPayload(csv))).toMatchObject({
      outcome: 'processed',
      payload: csv,
    });
  expect(seen).toEqual([csv, csv]);
});

test('testMessage gives a handler the string, and each kind of event carries it as text', async () => {
  expect(testMessage(placed(csv)).payload).toBe(csv);
  for (const event of [sqsEvent, snsEvent, eventBridgeEvent]) {
    await consumer(event([placed(json), { ...testMessage(placed(csv)), attempt: 2 }]), box.context());
    expect(seen.splice(0).sort()).toEqual([csv, json]);
  }
});

test.each(['order-17', '17'])('a handler that parses the text %s is told to set raw', async (text) => {
  const parsing = inboxHandler({ messages, messageType: 'placed' }, handle);
  await box.deliver(parsing, 'placed', textPayload(text));
  expect(await box.failed()).toMatchObject([{ reason: expect.stringContaining('raw: true') }]);
});
