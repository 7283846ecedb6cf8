import pg from 'pg';
import { onTestFinished } from 'vitest';
import { asAdmin } from './server.ts';

/** So many transactions come and go that an open one lags behind. */
export const OTHER_TRANSACTIONS = `DO $$ BEGIN
  FOR n IN 1..600 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP;
END $$`;

/** Begins a transaction that writes to a table of its own, as a long job does. It stays open until the test ends. */
export async function beginLongWriter(url: string): Promise<void> {
  const writer = new pg.Client(url);
  await writer.connect();
  onTestFinished(() => writer.end());
  await writer.query('BEGIN; CREATE TEMP TABLE draft (n int)');
  await asAdmin(url, (admin) => admin.query(OTHER_TRANSACTIONS));
}
