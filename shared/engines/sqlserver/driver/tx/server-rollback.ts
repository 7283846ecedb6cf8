import type sql from 'mssql';
import { wasAborted } from '../internals.ts';

/**
 * Awaits the rollback of a nested transaction. It fails if the server has rolled the whole transaction back, as for a
 * deadlock. That error would replace the one that the caller is about to throw. The commit is refused all the same.
 */
export async function unlessAborted(tx: sql.Transaction, rollback: Promise<unknown>): Promise<void> {
  try {
    await rollback;
  } catch (error) {
    if (!wasAborted(tx)) throw error;
  }
}
