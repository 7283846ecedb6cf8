import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { pgBossJobs } from '../contenders/pg-boss-jobs.ts';
import { inThread } from '../everyday/thread.ts';
import type { Bench, Scenario } from '../scenario.ts';

/** Carries messages one at a time, and closes its connections. Returns the log's position before the first. */
type Carry = (url: string, messages: number) => Promise<string>;

/** What a message makes the database write and read. These are counts, so a busy machine changes nothing. */
export const scenario: Scenario = async (bench) => {
  const messages = bench.size(300);
  await withoutAutovacuum(bench);
  const measure = async (name: string, carry: Carry) => {
    const plain = await countsOf(await bench.database(), carry, messages, false);
    const held = await countsOf(await bench.database(), carry, messages, true);
    bench.burden({ name, ...plain, heldBuffers: held.buffers });
    return plain;
  };
  const route = (name: 'inboxHandler' | 'sqsConsumer' | 'inbox.add') =>
    measure(`\`${name}\``, (url, count) => inThread('oneByOne', url, name, count));
  await route('inboxHandler');
  await route('sqsConsumer');
  const [ours, theirs] = [await route('inbox.add'), await measure('pg-boss', pgBossJobs)];
  bench.limit('Buffers for one job, against pg-boss', ours.buffers / theirs.buffers, 'at most', 0.6);
};

/** A vacuum would add its own log and buffers to one contender or another. */
async function withoutAutovacuum(bench: Bench): Promise<void> {
  const admin = new pg.Client(await bench.database({ empty: true }));
  await admin.connect();
  const alter = async (change: string) => {
    await admin.query(`ALTER SYSTEM ${change}`);
    await admin.query('SELECT pg_reload_conf()');
  };
  bench.defer(() => alter('RESET autovacuum').finally(() => admin.end()));
  await alter('SET autovacuum = off');
}

async function countsOf(url: string, carry: Carry, messages: number, snapshot: boolean) {
  const meter = new pg.Client(url);
  await meter.connect();
  try {
    await meter.query('CREATE EXTENSION pg_walinspect');
    // Without a slot, a checkpoint could remove the log before it is read.
    await meter.query("SELECT pg_create_physical_replication_slot('meter', true, temporary => true)");
    const before = await buffersSoFar(meter);
    if (snapshot) await meter.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
    const start = await carry(url, messages);
    if (snapshot) await meter.query('COMMIT');
    const buffers = (await buffersSoFar(meter)) - before;
    const { bytes, commits } = await logSince(meter, start);
    return { walBytes: bytes / messages, commits: commits / messages, buffers: buffers / messages };
  } finally {
    await meter.end();
  }
}

/** A session reports its counts when it ends, so this waits until the meter is alone. */
async function buffersSoFar(meter: pg.Client): Promise<number> {
  const others =
    'SELECT FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()';
  while ((await meter.query(others)).rowCount) await sleep(20);
  const { rows } = await meter.query(`
    SELECT sum(heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0))::float8 AS buffers
    FROM pg_statio_user_tables`);
  return rows[0].buffers;
}

/** Images of whole pages are left out, because they depend on when the last checkpoint was. */
async function logSince(meter: pg.Client, start: string): Promise<{ bytes: number; commits: number }> {
  await meter.query('CHECKPOINT');
  const { rows } = await meter.query(
    `SELECT sum(record_length - fpi_length)::float8 AS bytes, count(*) FILTER (WHERE record_type = 'COMMIT')::int AS commits
     FROM pg_get_wal_records_info($1, pg_current_wal_flush_lsn()) WHERE resource_manager NOT IN ('XLOG', 'Standby')`,
    [start],
  );
  return rows[0];
}
