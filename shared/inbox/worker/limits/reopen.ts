import { limitsOf } from '../../../transaction/transaction.ts';
import type { InvocationState } from '../invocation-state.ts';
import type { InvocationOptions } from '../options.ts';

type Options = Pick<InvocationOptions<unknown>, 'store' | 'keepLeased'>;

const TRIAL_MS = 30_000;

/**
 * Opens the slots that got no connection, as a new invocation would. Renewals of leases need a connection beside the
 * slots, so an invocation that renews opens only as many as leave it one. Never rejects.
 */
export async function reopenSlots(
  { slots, allowsClaims }: InvocationState,
  { store, keepLeased }: Options,
): Promise<void> {
  const { closed, free } = slots;
  if (closed === 0 || !allowsClaims) return;
  const lacking = keepLeased ? await countRefused(store, closed + free + 1) : 0;
  slots.reopen(closed - lacking);
}

/** Asks for this many connections at once. Each is kept until all have answered, so that none counts twice. */
async function countRefused(store: Options['store'], wanted: number): Promise<number> {
  const begin = async () => await store.begin(limitsOf(TRIAL_MS));
  const tries = await Promise.allSettled(Array.from({ length: wanted }, begin));
  const begun = tries.filter((each) => each.status === 'fulfilled');
  await Promise.allSettled(begun.map(({ value }) => value.rollback()));
  return wanted - begun.length;
}
