import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import type { ClaimedInboxMessage, FullInboxStore } from '../../../../shared/inbox/store/store.ts';
import { engine } from '../../../support/engine/engine.ts';
import { failedColumns } from '../../../support/engine/operations.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear('inbox', 'keys', 'inboxLanes'));

const keyed = (id: string) => inboxRow({ externalMessageId: id, partitionKey: id.slice(0, 1) });
const idsOf = (messages: readonly ClaimedInboxMessage[]) => messages.map((one) => one.externalMessageId);

async function lockKeyA() {
  const lock = await db.hold('keys', { partition_key: 'a' });
  onTestFinished(lock.release);
  return lock;
}

async function claimed(store: FullInboxStore, request = claimRequest()): Promise<string[]> {
  return idsOf((await store.claim(request)).messages);
}

test('outcomes are written although a key stays locked, and the key follows once it is free', async () => {
  const store = db.instance().inbox;
  await store.ingest(['a1', 'a2', 'b1', 'b2'].map(keyed));
  const { messages } = await store.claim(claimRequest());
  const lock = await lockKeyA();

  const failures = messages.map((message) => ({ message, reason: 'no', retryInSeconds: undefined }));
  const { ended } = await store.markFailed(failures, { onFailedKey: 'skip' });
  const skipping = claimRequest({ onFailedKey: 'skip' });
  expect(ended).toHaveLength(2);
  expect(await claimed(store, skipping)).toEqual(['b2']);
  expect(await store.secondsToNextDue(skipping)).toBeLessThanOrEqual(1);

  await lock.release();
  expect(await claimed(store, skipping)).toEqual(['a2']);
  expect(await store.secondsToNextDue(skipping)).toBeGreaterThan(1);
});

test('a key that a process still owes at its end keeps its order, and costs no attempt', async () => {
  const [ending, next] = [db.instance().inbox, db.instance().inbox];
  await ending.ingest(['a1', 'a2'].map(keyed));
  const { messages } = await ending.claim(claimRequest());
  const lock = await lockKeyA();
  await ending.release(messages);
  await lock.release();
  expect(await claimed(next)).toEqual([]);

  await db.expireInboxLeases();
  expect(await next.claim(claimRequest())).toMatchObject({
    messages: [{ externalMessageId: 'a1', attempt: 1 }],
    alone: false,
  });
});

test('a claim takes other keys while a changed onFailedKey waits for a lock', async () => {
  const store = db.instance().inbox;
  await store.ingest(['a1', 'a2', 'b1'].map(keyed));
  await db.update('inbox', failedColumns({ blocks_key: true }), { external_message_id: 'a1' });
  await db.update('keys', { blocked: true }, { partition_key: 'a' });
  const skipping = claimRequest({ onFailedKey: 'skip' });
  const lock = await lockKeyA();
  expect(await claimed(store, skipping)).toEqual(['b1']);

  await lock.release();
  await expect.poll(() => claimed(store, skipping)).toEqual(['a2']);
});
