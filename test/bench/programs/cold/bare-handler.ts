import pg from 'pg';
import type { Numbered } from '../../contenders/effects.ts';
import { login } from './login.ts';

/** The least that any function does: it logs in and writes its row. */
export async function handler({ n }: Numbered): Promise<void> {
  const client = new pg.Client(await login());
  await client.connect();
  await client.query('INSERT INTO effects (n) VALUES ($1)', [n]);
}
