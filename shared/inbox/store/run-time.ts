/**
 * How long a handler ran. The mark stores it, so it costs no round trip. It travels with the transaction, and so also
 * passes through a store that wraps one of ours.
 */
import type { Transaction } from '../../transaction/transaction.ts';

const starts = new WeakMap<Transaction<unknown>, number>();

export function noteHandlerStart(transaction: Transaction<unknown>): void {
  starts.set(transaction, performance.now());
}

/** Null if no handler ran in the transaction. */
export function runMsOf(transaction: Transaction<unknown>): number | null {
  const start = starts.get(transaction);
  return start === undefined ? null : Math.round(performance.now() - start);
}
