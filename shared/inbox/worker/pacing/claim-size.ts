/** How many messages a claim takes. */
import type { Slots } from '../../attempt/slots.ts';
import { needsOwnTransaction } from '../../store/keys.ts';
import type { ClaimedInboxMessage } from '../../store/store.ts';
import type { LaneSettings } from '../options.ts';
import type { Durations } from './durations.ts';

/**
 * A claim takes only as many messages as can start within this time. If the function dies, every claimed message
 * loses an attempt and must wait for its lease to expire.
 */
const START_WITHIN_MS = 10_000;
/** The same if other types share the slots, because they wait until all of a claim has started. */
const SHARED_WITHIN_MS = 1_000;
/** The same among tenants, because one that comes later waits until all of a claim has started. */
const TENANTS_WITHIN_MS = 100;
/**
 * A claim takes at most this many tasks for each transaction that has ended in this invocation. Fast messages end first, so
 * an early average is too low, and would lead to a claim that is too large.
 */
const GROWTH = 4;
/** A claim runs while all slots are still busy only if its tasks would start within this time. */
const QUICK_MS = 1_000;
/** No claim is sent while this many tasks wait for each slot. */
export const MAX_WAITING_PER_SLOT = 2;

type Policy = Pick<LaneSettings<unknown, unknown>, 'batchSize' | 'batched' | 'onLeaseLost' | 'rate'>;

/** What the size of a claim depends on, besides the type's options. */
export interface Capacity {
  readonly slots: Pick<Slots, 'size' | 'free' | 'waiting'>;
  readonly durations: Pick<Durations, 'averageMs' | 'seen'>;
  /** Other types use the same slots. */
  readonly shared: boolean;
  /** The type has had a message with a tenant. */
  readonly hasTenants?: boolean | undefined;
  /** For how long the claimed messages could still start. */
  readonly leftMs: number;
}

/**
 * The most messages that the next claim may take: those that can start soon, and at first only one task per slot.
 * @param singly a batch handler's messages are expected to run one by one
 */
export function claimSize(policy: Policy, capacity: Capacity, singly: boolean): number {
  const { batchSize, batched, onLeaseLost } = policy;
  const { free, size, waiting } = capacity.slots;
  // With `onLeaseLost: 'fail'`, a crash makes every claimed message Failed. So claim only what starts immediately.
  if (onLeaseLost === 'fail') return Math.min(batchSize, free);
  const tasks = soon(policy, capacity);
  // If batches are quick, also claim one for each busy slot, so that it finds its next batch ready.
  if (batched && !singly) return batchSize * Math.max(free, Math.min(size, tasks));
  // An early claim takes fewer, so that a crash catches no more leases.
  const early = Math.max(0, waiting + 1 - size);
  return Math.min(
    batched ? batchSize * size : batchSize - early,
    Math.max(capacity.shared ? free : size, tasks),
  );
}

/**
 * Returns the messages of a batch handler's claim that cannot start soon, and should be released. The claim was
 * sized for full batches, but may hold many messages that each need their own transaction, as after a requeue.
 */
export function surplusOf(
  messages: readonly ClaimedInboxMessage[],
  policy: Policy,
  capacity: Capacity,
): ClaimedInboxMessage[] {
  if (!policy.batched) return [];
  return messages.filter(needsOwnTransaction).slice(Math.max(capacity.slots.size, soon(policy, capacity)));
}

/**
 * Quick tasks take about as long as a claim, so their slots would be idle during it. The next claim is therefore sent
 * once fewer than this many tasks wait for a slot. With 0, it needs a free slot.
 */
export function claimsAheadBy(policy: Policy, capacity: Capacity): number {
  const { batchSize, batched, onLeaseLost, rate } = policy;
  const { size } = capacity.slots;
  if (rate || onLeaseLost === 'fail') return 0;
  const quick = startable(capacity, QUICK_MS);
  if (batched) return quick >= 2 * size ? 1 : 0;
  // Another type's task could hold a slot for long, and the claimed messages would wait although other workers are idle.
  if (capacity.shared) return 0;
  // A small `batchSize` asks that no message is leased before it can start.
  if (batchSize <= size || quick < batchSize + size) return 0;
  // A large claim takes longer than a task. It should be back before the last tasks commit, so that their chain goes on.
  return batchSize >= 10 * size ? MAX_WAITING_PER_SLOT * size : size;
}

/**
 * Returns how many tasks can start soon. With a `rate`, "soon" is a quarter of its window and at most a second,
 * because each claimed message reserves a start that other workers then cannot use.
 */
function soon({ rate }: Policy, capacity: Capacity): number {
  if (rate) return startable(capacity, Math.min(1, rate.perSeconds / 4) * 1000);
  return startable(capacity, capacity.shared ? SHARED_WITHIN_MS : START_WITHIN_MS);
}

/** How many tasks the slots would start within `withinMs`, and before the time is up. */
function startable({ slots, durations, leftMs, hasTenants }: Capacity, withinMs: number): number {
  const ms = Math.min(withinMs, leftMs, hasTenants ? TENANTS_WITHIN_MS : Infinity);
  const inTime = (slots.size * ms) / Math.max(durations.averageMs, 0.001);
  return Math.min(Math.floor(inTime), durations.seen * GROWTH);
}
