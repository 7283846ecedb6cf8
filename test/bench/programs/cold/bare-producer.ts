import pg from 'pg';
import type { Numbered } from '../../contenders/effects.ts';
import { login } from './login.ts';
import { wake } from './wake.ts';

/** The least that a producer does: it commits its row and sends a message. */
export async function handler({ n }: Numbered): Promise<void> {
  const client = new pg.Client(await login());
  await client.connect();
  await client.query('BEGIN');
  await client.query('INSERT INTO effects (n) VALUES ($1)', [n]);
  await client.query('COMMIT');
  await wake();
}
