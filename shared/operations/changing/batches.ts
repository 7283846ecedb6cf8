/** Splits a change into transactions: by the leases of buckets in the outbox, and into small batches in the inbox. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { LaneLease } from '../../outbox/store/store.ts';
import type { InboxChanges, OutboxLeases, Rows } from '../port/port.ts';
import type { Row } from '../port/rows.ts';
import { OUT_OF_TIME, type WaitLimit } from '../port/wait-limit.ts';

/** How long a command leases a bucket: enough for one transaction, but short in case the command is killed. */
const LEASE_MS = 15_000;
/** How often to try for a bucket's lease. A busy relay frees its buckets for only a few milliseconds at a time. */
const POLL_MS = 25;
const INBOX_BATCH = 200;

export const LOCKED =
  'The message is locked, or its state has just changed. Check the message and try again.';
const BEHIND_LOCKED = 'Another message of its key is locked, and must change first. Try again.';

/**
 * Runs `work` on batches of inbox rows, in their order. A batch that runs into a lock is retried row by row, so that
 * one locked row holds up no more than its key.
 * @returns the rows that it did not get to, each with the reason
 */
export async function changeInbox(
  inbox: InboxChanges,
  rows: readonly Row[],
  waitLimit: WaitLimit,
  isOrdered: (row: Row) => boolean,
  work: (rows: readonly Row[]) => Promise<void>,
): Promise<Map<Row, string>> {
  const left = new Map<Row, string>();
  const stoppedKeys = new Set<string | null>();
  const batches = inBatches(rows);
  for (let batch = batches.shift(); batch; batch = batches.shift()) {
    for (const row of batch) if (stoppedKeys.has(keyOf(row))) left.set(row, BEHIND_LOCKED);
    const free = batch.filter((row) => !left.has(row));
    const [first, second] = free;
    if (first === undefined) continue;
    try {
      await work(free);
    } catch (error) {
      if (!inbox.isLockTrouble(error)) throw error;
      if (second) batches.unshift(...free.map((row) => [row]));
      else left.set(first, LOCKED);
      if (!second && isOrdered(first)) stoppedKeys.add(keyOf(first));
    }
    if (waitLimit.isOver) break;
  }
  for (const row of batches.flat()) left.set(row, OUT_OF_TIME);
  return left;
}

/** The keys of an inbox batch are locked together, and handlers wait for them. So the batches are small. */
export function inBatches<Item>(items: readonly Item[]): Item[][] {
  return Array.from({ length: Math.ceil(items.length / INBOX_BATCH) }, (_, at) =>
    items.slice(at * INBOX_BATCH, (at + 1) * INBOX_BATCH),
  );
}

/**
 * Runs `work` on outbox rows (`destination`, `bucket`) as their buckets come free. The lease keeps a relay's settle
 * from undoing the change.
 * @returns the rows whose buckets stayed busy for the whole wait
 */
export async function underLeases(
  leases: OutboxLeases,
  rows: readonly Row[],
  waitLimit: WaitLimit,
  work: (lease: LaneLease, rows: readonly Row[]) => Promise<void>,
): Rows {
  const until = waitLimit.forBuckets();
  const left = new Set(rows);
  for (;;) {
    for (const [destination, lane] of Map.groupBy(left, (row) => row.text('destination'))) {
      const buckets = [...new Set(lane.map((row) => row.number('bucket')))];
      const lease = await leases.lease({ destination, limit: buckets.length, leaseMs: LEASE_MS, buckets });
      if (lease === undefined) continue;
      const leased = lane.filter((row) => lease.buckets.includes(row.number('bucket')));
      await work(lease, leased).finally(() => leases.release(lease));
      for (const row of leased) left.delete(row);
    }
    if (left.size === 0 || until.remainingMs() <= 0 || waitLimit.isOver) return [...left];
    await sleep(POLL_MS);
  }
}

export function keyOf(row: Row): string | null {
  return row.textOrNull('partition_key');
}
