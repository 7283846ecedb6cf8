import type { Sql, TestTx } from './engine/test-engine.ts';

/**
 * Sends a text whose COMMIT `tx` cannot see in time, so that only the server's answer shows it. PostgreSQL then reads
 * a backslash in a string differently than Relaybox does. On SQL Server, the COMMIT seems to have its own BEGIN.
 */
export async function sendUnseen(db, tx: TestTx, text: Sql): Promise<unknown> {
  await db.sqlWithin(tx, { postgres: OLD_STRINGS, sqlserver: 'SELECT 1 AS n' });
  return await db.sqlWithin(tx, {
    postgres: unseen(text.postgres),
    sqlserver: `IF 1 = 0 BEGIN TRANSACTION; ${text.sqlserver}`,
  });
}

export const OLD_STRINGS = 'SET LOCAL standard_conforming_strings = off';

/** After `OLD_STRINGS`, the server runs the text. To Relaybox, it is inside a string. */
export const unseen = (text: string) => `SELECT '\\''; ${text}; --'`;
