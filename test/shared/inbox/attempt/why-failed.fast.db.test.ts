import { afterAll, beforeEach, expect, test } from 'vitest';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(async () => {
  await db.clear();
  await db.inbox.ingest([inboxRow()]);
});

const { handlerOf, write } = handlingOn(db);
const handle = handlerOf(db.inbox);

test('a handler that runs out of time behind a lock is told of the lock, and uses an attempt', async () => {
  await db.insert('effects', { id: 'shared' });
  const held = await db.hold('effects');
  const skip = stopClock();
  const run = handle(async (_, { tx }) => {
    await tx.query(`DELETE FROM ${db.tables.effects}`, []);
  });
  await until(db.waiting, (sessions) => sessions > 0);
  skip(20_000);
  await run.finally(held.release);
  expect(await db.rows('inbox')).toMatchObject([
    {
      retry_count: 1,
      last_error: expect.stringMatching(/^Timed out: .*still running, perhaps behind a lock/),
    },
  ]);
});

test('a handler that runs out of time in its own code is told to be faster', async () => {
  const skip = stopClock();
  await handle(async (message, tools) => {
    await write(message, tools);
    skip(20_000);
    await hang();
  });
  expect(await db.rows('inbox')).toMatchObject([
    { last_error: expect.stringContaining('Make the handler faster') },
  ]);
});

test("the stack of what a handler throws on its signal is not read, which would decode the bundle's source map", async () => {
  const skip = stopClock();
  let reads = 0;
  const error = Object.defineProperty(new Error('Aborted'), 'stack', { get: () => String(++reads) });
  await handle(async (_, { signal }) => {
    while (!signal.aborted) skip(100);
    throw error;
  });
  expect(await db.rows('inbox')).toMatchObject([{ last_error: expect.stringMatching(/^Timed out/) }]);
  expect(reads).toBe(0);
});
