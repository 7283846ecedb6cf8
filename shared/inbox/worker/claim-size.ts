/** How many messages a claim takes. */
import type { Slots } from '../attempt/slots.ts';
import { needsOwnTransaction } from '../store/keys.ts';
import type { ClaimedInboxMessage } from '../store/store.ts';
import type { Durations } from './durations.ts';
import type { HandleSettings } from './options.ts';

/** If the function dies, every claimed message loses an attempt and waits out its lease. So claim little. */
const START_WITHIN_MS = 10_000;
/** Fast messages end first, so an early average is too low. Claim at most this many jobs per transaction that has ended. */
const GROWTH = 4;
/** Batches are claimed ahead only if they would start within this time. */
const QUICK_MS = 1_000;

type Policy = Pick<HandleSettings<unknown, unknown>, 'batchSize' | 'batched' | 'onLeaseLost' | 'rate'>;

/** What the size of a claim depends on, besides the type's options. */
export interface Capacity {
  readonly slots: Pick<Slots, 'size' | 'free'>;
  readonly durations: Pick<Durations, 'averageMs' | 'seen'>;
  /** How long the claimed messages could be worked on. */
  readonly leftMs: number;
}

/**
 * The most messages that the next claim may take: those that can start soon, and at first only one job per slot.
 * @param singly a batch handler's messages are expected to run one by one
 */
export function claimSize(policy: Policy, capacity: Capacity, singly: boolean): number {
  const { batchSize, batched, onLeaseLost } = policy;
  const { free, size } = capacity.slots;
  // Under `fail`, a death fails every claimed message, so claim only what starts immediately.
  if (onLeaseLost === 'fail') return Math.min(batchSize, free);
  const jobs = soon(policy, capacity);
  // Quick batches are claimed for the busy slots too, so that those find their next ones ready.
  if (batched && !singly) return batchSize * Math.max(free, Math.min(size, jobs));
  return Math.min(batchSize * (batched ? size : 1), Math.max(size, jobs));
}

/** A claim for batches may bring messages that each need a job, as after a requeue. Returns those that cannot start soon. */
export function surplusOf(
  messages: readonly ClaimedInboxMessage[],
  policy: Policy,
  capacity: Capacity,
): ClaimedInboxMessage[] {
  if (!policy.batched) return [];
  return messages.filter(needsOwnTransaction).slice(Math.max(capacity.slots.size, soon(policy, capacity)));
}

/** A quick batch takes about as long as its claim. True if the next claim should therefore run beside the batches. */
export function claimsAhead({ batched, rate }: Policy, capacity: Capacity): boolean {
  return batched === true && !rate && startable(capacity, QUICK_MS) >= 2 * capacity.slots.size;
}

/** Other workers cannot use the starts that we reserve. So a rate looks ahead for a quarter of its window, and a second at most. */
function soon({ rate }: Policy, capacity: Capacity): number {
  return startable(capacity, rate ? Math.min(1, rate.perSeconds / 4) * 1000 : START_WITHIN_MS);
}

/** How many jobs the slots would start within `withinMs`, and before the time is up. */
function startable({ slots, durations, leftMs }: Capacity, withinMs: number): number {
  const inTime = (slots.size * Math.min(withinMs, leftMs)) / Math.max(durations.averageMs, 0.001);
  return Math.min(Math.floor(inTime), durations.seen * GROWTH);
}
