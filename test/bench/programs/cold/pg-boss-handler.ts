import type { Numbered } from '../../contenders/effects.ts';
import { connectBoss } from './pg-boss.ts';

export async function handler(): Promise<void> {
  const { client, boss } = await connectBoss();
  for (const { id, data } of await boss.fetch<Numbered>('orders')) {
    await client.query('BEGIN');
    await client.query('INSERT INTO effects (n) VALUES ($1)', [data.n]);
    await boss.complete('orders', id);
    await client.query('COMMIT');
  }
}
