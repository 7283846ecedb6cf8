import pg from 'pg';
import { afterAll } from 'vitest';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { migrate } from '../../shared/engines/postgres/schema/migrate.ts';
import { neighbours } from './neighbours.ts';
import { startTestServer } from './test-server.ts';
import { until } from './until.ts';

export interface CountingServer {
  readonly url: string;
  readonly admin: pg.Pool;
  /** The pages of our tables and indexes that have been touched. End Relaybox's connections first. */
  buffersSoFar(): Promise<number>;
}

/**
 * Starts a migrated server for one test file, and stops it after the last test.
 * On the shared server, a vacuum or a transaction in another database would change the counts.
 */
export async function countingServer(): Promise<CountingServer> {
  // A vacuum cannot mark a page as visible to all until the commits on it have been flushed.
  const server = await startTestServer(['autovacuum=off', 'synchronous_commit=on']);
  const admin = new pg.Pool({ connectionString: server.url }).on('error', () => undefined);
  afterAll(() => admin.end().finally(() => server.stop()));
  await admin.query(neighbours);
  await migrate(admin, postgresNames());
  return { url: server.url, admin, buffersSoFar: () => buffersOf(admin) };
}

async function buffersOf(admin: pg.Pool): Promise<number> {
  // A session reports its counts when it ends.
  await until(
    () => admin.query("SELECT FROM pg_stat_activity WHERE application_name LIKE 'relaybox%'"),
    ({ rowCount }) => rowCount === 0,
  );
  await reportsHaveArrived(admin);
  const counts = await admin.query(
    'SELECT sum(heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read) AS buffers FROM pg_statio_user_tables',
  );
  return Number(counts.rows[0].buffers);
}

/** PostgreSQL 14 queues the reports for a separate process. A reset takes the same way, so it arrives after them. */
async function reportsHaveArrived(admin: pg.Pool): Promise<void> {
  const lastReset = async () =>
    (await admin.query('SELECT stats_reset::text FROM pg_stat_archiver')).rows[0].stats_reset;
  const before = await lastReset();
  await admin.query("SELECT pg_stat_reset_shared('archiver')");
  await until(lastReset, (time) => time !== before);
}
