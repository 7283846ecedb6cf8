import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { afterAll } from 'vitest';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { migrate } from '../../shared/engines/postgres/schema/migrate.ts';
import { neighbours } from './neighbours.ts';
import { startTestServer } from './test-server.ts';
import { until } from './until.ts';

interface Session {
  query(text: string): Promise<unknown>;
}

export interface CountingServer {
  readonly url: string;
  readonly admin: pg.Pool;
  /** The pages of our tables and indexes that have been touched. End Relaybox's connections first, or name those that stay. */
  buffersSoFar(open?: readonly Session[]): Promise<number>;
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
  return { url: server.url, admin, buffersSoFar: (open) => buffersOf(admin, open) };
}

async function buffersOf(admin: pg.Pool, open?: readonly Session[]): Promise<number> {
  await (open ? askForReports(admin, open) : sessionsHaveEnded(admin));
  await reportsHaveArrived(admin);
  const counts = await admin.query(
    'SELECT sum(heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read) AS buffers FROM pg_statio_user_tables',
  );
  return Number(counts.rows[0].buffers);
}

/** A session reports its counts when it ends. */
async function sessionsHaveEnded(admin: pg.Pool): Promise<void> {
  await until(
    () => admin.query("SELECT FROM pg_stat_activity WHERE application_name LIKE 'relaybox%'"),
    ({ rowCount }) => rowCount === 0,
  );
}

/** PostgreSQL 14 cannot be asked. There, a session reports after a statement if its last report is 500 ms old. */
async function askForReports(admin: pg.Pool, sessions: readonly Session[]): Promise<void> {
  const { rowCount: canAsk } = await admin.query(
    "SELECT FROM pg_proc WHERE proname = 'pg_stat_force_next_flush'",
  );
  if (!canAsk) await sleep(550);
  for (const session of sessions)
    await session.query(canAsk ? 'SELECT pg_stat_force_next_flush()' : 'SELECT 1');
}

/** PostgreSQL 14 queues the reports for a separate process. A reset takes the same way, so it arrives after them. */
async function reportsHaveArrived(admin: pg.Pool): Promise<void> {
  const lastReset = async () =>
    (await admin.query('SELECT stats_reset::text FROM pg_stat_archiver')).rows[0].stats_reset;
  const before = await lastReset();
  await admin.query("SELECT pg_stat_reset_shared('archiver')");
  await until(lastReset, (time) => time !== before);
}
