/** The server can roll the whole transaction back, as it does for a deadlock. That ends each nested transaction too. */
import type sql from 'mssql';
import type { TransactionScope } from '../../../../transaction/scope.ts';
import { wasAborted } from '../internals.ts';
import type { SqlServerTransaction } from '../transaction.ts';

/** Calls `work` with the real transaction. */
export type Use = <T>(work: (real: SqlServerTransaction) => T) => Promise<Awaited<T>>;

/** Returns the scope's `use`. From its first call on, a rollback by the server is reported to `onRollback`. */
export function watchedUse(scope: TransactionScope<SqlServerTransaction>, onRollback: () => void): Use {
  let watching = false;
  function noteRollback(aborted: boolean): void {
    if (!aborted) return;
    // Nothing is left open. The commit fails all the same, and its error names the cause.
    scope.unfinished = undefined;
    onRollback();
  }
  return (work) =>
    scope.use(({ tx }) => {
      if (!watching) tx.once('rollback', noteRollback);
      watching = true;
      return work(tx);
    });
}

/** Rolls a nested transaction back, unless the server has. A refusal would replace the error that its caller is about to throw. */
export async function unlessAborted(tx: sql.Transaction, rollBack: () => Promise<unknown>): Promise<void> {
  if (wasAborted(tx)) return;
  try {
    await rollBack();
  } catch (error) {
    // It may have waited behind the statement that failed.
    if (!wasAborted(tx)) throw error;
  }
}
