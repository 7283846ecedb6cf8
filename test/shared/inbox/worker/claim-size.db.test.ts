import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const ingest = (length: number) => db.inbox.ingest(Array.from({ length }, () => inboxRow()));

test.each([
  { handlerMs: 1, sizes: [1, 4, 2, 0] },
  { handlerMs: 3_000, sizes: [1, 3, 3, 0] },
  { handlerMs: 20_000, sizes: [1, 1, 1, 1, 1, 1, 1, 0] },
])(
  'a claim takes what starts within ten seconds, at $handlerMs ms a message',
  async ({ handlerMs, sizes }) => {
    await ingest(7);
    const skip = stopClock();
    const claim = vi.fn(db.inbox.claim);
    const handle = handlingOn(db).handlerOf({ ...db.inbox, claim });
    await handle(() => skip(handlerMs), {
      parallelism: 1,
      deadline: Deadline.in(900_000),
    });
    expect(claim.mock.settledResults.map(({ value }) => value.messages.length)).toEqual(sizes);
  },
);

test('a message behind the bookmark of a busy lane is claimed within a second, or as soon as nothing else is due', async () => {
  await ingest(1_002);
  const skip = stopClock();
  const claim = async (limit: number) =>
    (await db.inbox.claim(claimRequest({ limit, leaseMs: 600_000 }))).messages;
  const [first, second] = [await claim(1), await claim(1)];
  const claimedAgain = async () => (await claim(1))[0]?.rowId;
  for (let n = 0; n < 10; n++) await claim(100);
  await db.inbox.release(first);
  expect(await claimedAgain()).toBe(first[0]?.rowId);

  await ingest(10);
  for (let n = 0; n < 5; n++) await claim(1);
  await db.inbox.release(second);
  expect(await claimedAgain(), 'the bookmark is in use').not.toBe(second[0]?.rowId);
  skip(1_000);
  expect(await claimedAgain()).toBe(second[0]?.rowId);
});

test('a handler that hangs uses an attempt, even after a slow claim', async () => {
  await ingest(1);
  const skip = stopClock();
  const claim = vi
    .fn(db.inbox.claim)
    .mockImplementationOnce((request) => db.inbox.claim(request).finally(() => skip(16_000)));
  const handle = handlingOn(db).handlerOf({ ...db.inbox, claim });
  const endless = () => {
    skip(4_000);
    return hang();
  };
  expect(await handle(endless, { maxRetries: 0 })).toMatchObject({
    failed: 1,
    released: 0,
  });
});
