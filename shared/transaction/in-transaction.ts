import type { SqlExecutor } from '../core/executor.ts';
import type { Transaction, TransactionLimits } from './transaction.ts';

/** Runs Relaybox's own statements in a transaction. It commits if the work returns, and rolls back if it throws. */
export async function inTransaction<T>(
  database: { begin(limits: TransactionLimits): Promise<Transaction<unknown>> },
  limits: TransactionLimits,
  work: (executor: SqlExecutor) => Promise<T>,
): Promise<T> {
  const transaction = await database.begin({ ...limits, internal: true });
  try {
    const answer = await work(transaction.executor);
    await transaction.commit();
    return answer;
  } catch (error) {
    await transaction.rollback();
    throw error;
  }
}
