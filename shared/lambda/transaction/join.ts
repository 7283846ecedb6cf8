/**
 * The deprecated `nested: 'join'`. It finds its transaction through the async context, and a limiter starts one caller's
 * task in another's context. The folder `join/` keeps that from losing writes, as far as anything can.
 */
import { TransactionError } from '../../core/errors.ts';
import { warnInHandler } from '../../message/warn-in-handler.ts';
import { JoinedCalls } from './join/joined-calls.ts';
import type { Joinable } from './joinable.ts';
import { type Call, inside } from './surrounding.ts';

const DEPRECATED =
  "The option nested: 'join' of withTransaction is deprecated. Let shared code take the transaction's tools ({ tx, outbox }) as an argument instead. A handler that joins runs one transaction at a time. Writes can still be lost or repeated behind a limiter or a callback that loses the async context, behind a limiter that several handlers share, and among concurrent withTransaction calls in one server process. See docs/producing.md#the-deprecated-nested-join";

const TOO_LATE =
  "withTransaction was called with nested: 'join' after the code around it had thrown an error, so nothing was written. Await all parallel work before you throw";

/**
 * Runs `work` in the transaction around it. Returns undefined if there is none, and throws `TransactionError` if it
 * cannot be joined.
 *
 * @param around the calls on the same database that have led here, innermost first
 */
export function join<Tx>(
  around: readonly Call<Tx>[],
  work: (transaction: Joinable<Tx>) => unknown,
): Promise<unknown> | undefined {
  warnInHandler(DEPRECATED);
  const parent = around.find(({ state }) => state !== 'returned');
  if (!parent) {
    around[0]?.transaction.origin.oneAtATime?.noteStrayJoin();
    return undefined;
  }
  const { transaction } = parent;
  transaction.origin.oneAtATime?.admit(transaction.scope);
  if (parent.state === 'threw') throw new TransactionError(TOO_LATE);
  transaction.joined ??= new JoinedCalls(transaction.scope, transaction.origin.timeLimit);
  return transaction.joined.run(parent, () => inside(transaction, () => work(transaction)));
}
