import type { Numbered } from '../../contenders/effects.ts';
import { connectBoss } from './pg-boss.ts';
import { wake } from './wake.ts';

export async function handler({ n }: Numbered): Promise<void> {
  const { client, boss } = await connectBoss();
  await client.query('BEGIN');
  await client.query('INSERT INTO effects (n) VALUES ($1)', [n]);
  await boss.send('orders', { n });
  await client.query('COMMIT');
  await wake();
}
