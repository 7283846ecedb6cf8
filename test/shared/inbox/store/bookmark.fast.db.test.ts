import { afterAll, beforeEach, expect, test } from 'vitest';
import { stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const ingest = (length: number) => db.inbox.ingest(Array.from({ length }, () => inboxRow()));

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
