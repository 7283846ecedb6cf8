import pg from 'pg';
import type { Numbered } from '../../contenders/effects.ts';
import { login } from './login.ts';
import { wake } from './wake.ts';

/** graphile-worker joins a transaction through its SQL function, so a producer loads none of its code. */
export async function handler({ n }: Numbered): Promise<void> {
  const client = new pg.Client(await login());
  await client.connect();
  await client.query('BEGIN');
  await client.query('INSERT INTO effects (n) VALUES ($1)', [n]);
  await client.query("SELECT graphile_worker.add_job('orders', $1)", [{ n }]);
  await client.query('COMMIT');
  await wake();
}
