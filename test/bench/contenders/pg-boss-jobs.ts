import pg from 'pg';
import { PgBoss } from 'pg-boss';
import { logPosition, payload, upTo } from '../scenario.ts';
import { checkEffects, createEffects, type Numbered, statementPerMessage } from './effects.ts';
import { NO_BACKGROUND_WORK } from './pg-boss-options.ts';

/**
 * pg-boss does what `inbox.add` and its handler do: a job is sent in the order's transaction, fetched, and completed in
 * its effect's transaction. It never polls in vain. Returns the log's position before the first job.
 */
export async function pgBossJobs(connectionString: string, jobs: number): Promise<string> {
  const boss = new PgBoss({ connectionString, ...NO_BACKGROUND_WORK });
  const client = new pg.Client(connectionString);
  const db = { executeSql: (text: string, values?: unknown[]) => client.query(text, values) };
  await client.connect();
  try {
    await boss.start();
    await boss.createQueue('orders');
    await createEffects(client);
    await client.query('CREATE TABLE orders (n integer)');
    const start = await logPosition(client);
    for (const n of upTo(jobs)) {
      await client.query('BEGIN');
      await client.query('INSERT INTO orders VALUES ($1)', [n]);
      await boss.send('orders', { ...payload, n }, { db });
      await client.query('COMMIT');
      for (const { id, data } of await boss.fetch<Numbered>('orders')) {
        await client.query('BEGIN');
        await statementPerMessage(db.executeSql, [data.n]);
        await boss.complete('orders', id, null, { db });
        await client.query('COMMIT');
      }
    }
    await checkEffects(client, upTo(jobs));
    return start;
  } finally {
    await Promise.all([boss.stop({ graceful: false }), client.end()]);
  }
}
