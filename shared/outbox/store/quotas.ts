import { type DriverRow, isTrue } from '../../core/values.ts';
import type { LaneLease } from './store.ts';

/** The most rows that a bucket may offer to one read. */
export interface Quota {
  readonly bucket: number;
  readonly quota: number;
}

/**
 * Shares a read's limit among the leased buckets. The first read shares evenly, so it touches many keys. Later reads
 * favour the buckets that filled their quota, so one busy bucket can still fill a batch. A wrong guess only makes a
 * batch smaller.
 */
export class Quotas {
  /** The buckets that offered less than their quota. */
  readonly #short = new WeakMap<LaneLease, Set<number>>();

  share(lease: LaneLease, limit: number): readonly Quota[] {
    const short = this.#short.get(lease) ?? new Set();
    const even = shareOf(limit, lease.buckets.length);
    const larger = shareOf(limit, Math.max(1, lease.buckets.length - short.size));
    return lease.buckets.map((bucket) => ({ bucket, quota: short.has(bucket) ? even : larger }));
  }

  /** Notes what a read returned. Returns whether it stopped at the limit or at a quota. */
  learn(lease: LaneLease, quotas: readonly Quota[], rows: readonly DriverRow[], limit: number): boolean {
    const short = this.#short.get(lease) ?? new Set();
    const offered = Map.groupBy(rows, (row) => row['bucket']);
    for (const { bucket, quota } of quotas) {
      if ((offered.get(bucket)?.length ?? 0) >= quota) short.delete(bucket);
      else if (rows.length < limit) short.add(bucket);
    }
    this.#short.set(lease, short);
    return rows.length >= limit || short.size < quotas.length;
  }
}

/**
 * Drops the rows that could pass an unread row of their key. A quota applies to new rows and to due retries separately.
 * So a read can return a retry, although the quota cut off earlier rows of its key that were replayed or requeued.
 * Such a retry stays due, and a later read returns it behind those rows.
 */
export function withoutOvertakers(
  rows: readonly DriverRow[],
  quotas: readonly Quota[],
): readonly DriverRow[] {
  const room = new Map<unknown, number>(quotas.map(({ bucket, quota }) => [bucket, quota]));
  return rows.filter(({ bucket, blocked }) => {
    const left = room.get(bucket) ?? 0;
    room.set(bucket, left - 1);
    // `blocked` is null if the key has no retry. A row that is blocked gets parked.
    return left > 0 || blocked === null || isTrue(blocked);
  });
}

/** 1.5 times an even share. The read keeps the oldest rows on offer, so no bucket falls behind the others. */
function shareOf(limit: number, buckets: number): number {
  return Math.min(limit, Math.ceil((1.5 * limit) / buckets));
}
