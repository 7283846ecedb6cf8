import { afterAll, beforeEach, expect, test } from 'vitest';
import { RetryAfter, Throttled } from '../../../../shared/core/errors.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const lane = { consumer: '', messageType: 'order.placed' };
const ids = (count: number) => Array.from({ length: count }, (_, n) => `m${n}`);
const ingest = (names: readonly string[], keyOf = (_name: string): string | null => null) =>
  db.inbox.ingest(names.map((name) => inboxRow({ externalMessageId: name, partitionKey: keyOf(name) })));
const makeDue = async () => {
  await db.update('inbox', { next_attempt_at_utc: null }, {});
  await db.update('keys', { next_attempt_at_utc: null }, {});
};

/** One run of a batch handler. Returns the batches that it got. */
async function batchesOf(handle: (names: string[]) => unknown, options = {}): Promise<string[][]> {
  const batches: string[][] = [];
  const handler = (messages) => {
    batches.push(messages.map(({ id }) => id));
    return handle(messages.map(({ id }) => id));
  };
  await handlingOn(db).handlerOf(db.inbox)(handler, { batched: true, parallelism: 1, ...options });
  return batches;
}

const throwing =
  (error: Error, ...bad: string[]) =>
  (names: string[]) => {
    if (bad.length === 0 || names.some((name) => bad.includes(name))) throw error;
  };

test.each([
  ['without keys', () => null],
  ['with a key each', (name: string) => name],
])('after two messages in a row ask to wait, the rest of a batch %s waits uncharged', async (_, keyOf) => {
  await ingest(ids(16), keyOf);
  const batches = await batchesOf(throwing(new RetryAfter(600)));
  expect(batches.map(({ length }) => length)).toEqual([16, 8, 4, 2, 1, 1]);
  expect(await db.count('inbox', { state: 0, retry_count: 0 })).toBe(14);
  expect(await db.inbox.secondsToNextDue(lane)).toBeCloseTo(600, -2);
  await makeDue();
  expect((await batchesOf(() => undefined)).toSorted()).toEqual(
    ids(16)
      .toSorted()
      .map((id) => [id]),
  );
});

test('messages that ask to wait fail alone if others pass between them', async () => {
  await ingest(ids(8));
  await batchesOf(throwing(new RetryAfter(600), 'm0', 'm2', 'm5'));
  expect(await db.count('inbox', { state: 2 })).toBe(5);
});

test('each message of a half counts against the rate', async () => {
  await ingest(ids(8));
  const batches = await batchesOf(throwing(new Error('HTTP 500')), { rate: { max: 15, perSeconds: 600 } });
  expect(batches.map(({ length }) => length)).toEqual([8, 4, 2, 1]);
  expect(await db.count('inbox', { state: 0, retry_count: 0 })).toBe(7);
});

test('a bad message fails alone although its batch uses up the whole rate', async () => {
  await ingest(ids(8));
  const options = { rate: { max: 8, perSeconds: 600 }, maxRetries: 0 };
  expect(await batchesOf(throwing(new Error('bug'), 'm3'), options)).toEqual([ids(8)]);
  expect(await db.count('inbox', { state: 0, retry_count: 0 })).toBe(8);
  await db.update('inboxLanes', { start_log: null }, {});
  await batchesOf(throwing(new Error('bug'), 'm3'), options);
  expect([await db.count('inbox', { state: 2 }), await db.count('inbox', { state: 3 })]).toEqual([7, 1]);
});

test('a message that has failed before stays out of batches after a Throttled', async () => {
  await ingest(['bad']);
  await batchesOf(throwing(new RetryAfter(600)));
  await makeDue();
  await batchesOf(throwing(new Throttled(600)));
  await operatingOn(db).ask({ command: 'resume', messageType: lane.messageType, takeOver: true });
  await ingest(ids(3));
  expect(await batchesOf(() => undefined)).toEqual([['bad'], ids(3)]);
});
