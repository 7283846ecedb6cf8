import { expect, test } from 'vitest';
import { claimSize, claimsAheadBy } from '../../../../../shared/inbox/worker/pacing/claim-size.ts';

const quickJobs = (waiting: number) => ({
  slots: { size: 4, free: 0, waiting },
  durations: { averageMs: 5, seen: 1_000 },
  shared: false,
  leftMs: 30_000,
});

test('a large claim is sent earlier than a small one', () => {
  expect([4, 10, 50].map((batchSize) => claimsAheadBy({ batchSize }, quickJobs(0)))).toEqual([0, 4, 8]);
});

test('an early claim leaves no more messages leased than a late one', () => {
  const leased = (waiting: number) => waiting + claimSize({ batchSize: 50 }, quickJobs(waiting), false);
  expect([0, 3, 4, 7].map(leased)).toEqual([50, 53, 53, 53]);
});
