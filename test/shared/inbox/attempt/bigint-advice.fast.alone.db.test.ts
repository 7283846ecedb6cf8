/** A handler without a schema gets a large integer as a bigint. TypeORM and axios copy a payload, and then throw on it. */
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { Rejected } from '../../../../shared/core/errors.ts';
import { inboxBatchHandlerFor } from '../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { textPayload } from '../../../../shared/message/text-payload.ts';
import { sqsEvent } from '../../../../shared/testing/events.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { settingsAt } from '../../../support/engine/tour.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterEach(() => closeConnections());
afterAll(() => db.drop());

const ID = '820982911946154508';
const ORDER = `{"order":{"id":${ID}}}`;
const THROWN = 'TypeError: Do not know how to serialize a BigInt';
const messageType = 'order.placed';
const settings = settingsAt(db.url);
const once = { messageType, settings, maxRetries: 0 };

const storeCopy = ({ payload }, { tx }) => db.effects.write(tx, JSON.stringify(structuredClone(payload)));

async function storedReason(payload: string, handler: (event: object) => Promise<unknown>): Promise<string> {
  await db.inbox.ingest([inboxRow({ payload })]);
  await handler({});
  const [row] = await db.rows('inbox', { state: 3 });
  return String(row?.last_error);
}

async function loggedReasons(invoke: () => Promise<unknown>): Promise<string[]> {
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await invoke();
  const lines = write.mock.calls.map(([line]) => String(line)).filter((line) => line.startsWith('{"level"'));
  return lines.flatMap((line) => JSON.parse(line).reason ?? []);
}

/** Each handles one payload, and answers the reason of its failure. */
const ENTRIES = {
  inboxHandler: (payload, handle, options = {}) =>
    storedReason(payload, inboxHandlerFor(lambdaEngine)({ ...once, ...options }, handle)),
  inboxBatchHandler: (payload, handle, options = {}) =>
    storedReason(
      payload,
      inboxBatchHandlerFor(lambdaEngine)({ ...once, ...options }, ([first], tools) => handle(first, tools)),
    ),
  async sqsConsumer(payload, handle, options = {}) {
    const consumer = sqsConsumerFor(lambdaEngine)({ settings, ...options }, handle);
    const event = sqsEvent({ messageType, payload: textPayload(payload) });
    const [reason] = await loggedReasons(() => consumer(event));
    return String(reason);
  },
};

describe.each(Object.entries(ENTRIES))('%s', (_, reasonOf) => {
  test('names the field and an option, with which the handler stores every digit', async () => {
    const reason = await reasonOf(ORDER, storeCopy);
    expect(reason).toMatch(new RegExp(`^${THROWN}\\. .* payload\\.order\\.id\\b`));
    expect(await db.effects.all()).toEqual([]);

    const [, largeIntegers] = reason.match(/largeIntegers: '(\w+)'/) ?? [];
    await reasonOf(ORDER, storeCopy, { largeIntegers });
    expect(await db.effects.all()).toEqual([`{"order":{"id":"${ID}"}}`]);
  });

  test('quotes no value, and no key that may be data', async () => {
    const reason = await reasonOf(`{"users":{"ada@example.com":[${ID}]}}`, storeCopy);
    expect(reason).toContain('payload.users.*[0]');
    expect(reason).not.toMatch(/ada|8209/);
  });
});

test('a long reason keeps the advice, and a long list gives only its first fields', async () => {
  const fail = () => Promise.reject(new Error(`${THROWN} ${'and so on '.repeat(1000)}`));
  const reason = await ENTRIES.inboxHandler(`[${Array(500).fill(ID)}]`, fail);
  expect(reason).toMatch(/payload\[0\], payload\[1\], payload\[2\][^[]*largeIntegers/);
});

test.each([
  ['has no large integer', '{"id":1}', {}],
  ['has a large integer that stays a number', '{"id":1500000000000000000}', {}],
  ['is raw', ORDER, { raw: true }],
  ['has a schema', ORDER, { schema: z.unknown() }],
  ['is read with largeIntegers', ORDER, { largeIntegers: 'string' }],
])("the handler's own bigint gets no advice if the payload %s", async (_, payload, options) => {
  expect(await ENTRIES.inboxHandler(payload, () => void JSON.stringify(1n), options)).toBe(THROWN);
});

test("another error, and the handler's own Rejected, keep their reasons", async () => {
  expect(await ENTRIES.inboxHandler(ORDER, () => Promise.reject(new Error('busy')))).toBe('Error: busy');
  await db.clear();
  expect(await ENTRIES.inboxHandler(ORDER, () => Promise.reject(new Rejected(THROWN)))).toMatch(/BigInt$/);
});

test("a hook's own bigint gets no advice if the payload is not JSON", async () => {
  const onFailed = () => void JSON.stringify(1n);
  const handler = inboxHandlerFor(lambdaEngine)({ ...once, onFailed }, storeCopy);
  await db.inbox.ingest([inboxRow({ payload: '<html>' })]);
  expect(await loggedReasons(() => handler({}))).toContain(THROWN);
});
