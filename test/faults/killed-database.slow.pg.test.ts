/** A server with `synchronous_commit = off` crashes just after a function has acknowledged its records. */
import pg from 'pg';
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest';
import { migrate, postgresNames } from '../../shared/engines/postgres/index.ts';
import { closeConnections, createIngest, sqsConsumer } from '../../shared/lambda/postgres/index.ts';
import { sqsEvent } from '../../shared/testing/events.ts';
import { startPostgres } from '../../shared/testing/postgres.ts';
import { settingsAt } from '../support/engine/tour.ts';

// Autovacuum and the background writer could flush the log by chance.
const server = await startPostgres({
  durable: false,
  settings: ['autovacuum=off', 'bgwriter_lru_maxpages=0'],
});
const pool = new pg.Pool({ connectionString: server.url, maxUses: 1 }).on('error', () => undefined);
afterEach(() => closeConnections());
afterAll(() => pool.end().finally(server.stop));
await migrate(pool, postgresNames());
await pool.query('CREATE TABLE effects (id text); CREATE TABLE unflushed ()');

const PATIENCE = { timeout: 40_000 };

async function walWriter(): Promise<number> {
  const { rows } = await pool.query("SELECT pid FROM pg_stat_activity WHERE wait_event = 'WalWriterMain'");
  if (rows.length === 0) throw new Error('The WAL writer is not at rest');
  return rows[0].pid;
}

/**
 * Freezes the process that writes early commits to the disk, so that the machine's speed does not matter, and kills it
 * after the work. PostgreSQL then ends every session, discards its memory, and restarts from what is on the disk.
 */
async function crashAfter(work: () => Promise<void>): Promise<void> {
  await pool.query('TRUNCATE inbox_messages, inbox_keys, effects');
  await pool.query('CHECKPOINT');
  const writer = await vi.waitFor(freezeWalWriter, PATIENCE);
  try {
    await work();
    await pool.query('INSERT INTO unflushed DEFAULT VALUES');
  } finally {
    process.kill(writer, 'SIGKILL');
  }
  await vi.waitFor(async () => expect(await walWriter()).not.toBe(writer), PATIENCE);
  expect(await count('unflushed'), "the crash undoes the application's own commit").toBe(0);
}

async function freezeWalWriter(): Promise<number> {
  const writer = await walWriter();
  process.kill(writer, 'SIGSTOP');
  // If it woke just before the signal, it may hold a lock that every commit needs.
  return await walWriter().catch((error: unknown) => {
    process.kill(writer, 'SIGCONT');
    throw error;
  });
}

async function count(table: string): Promise<number | null> {
  return (await pool.query(`SELECT FROM ${table}`)).rowCount;
}

const tenRecords = (fields: { partitionKey?: string } = {}) =>
  sqsEvent(Array.from({ length: 10 }, () => ({ messageType: 'order.placed', payload: {}, ...fields })));

describe.each([
  ['on a direct connection', ''],
  ['with the settings for a pooler', '?pgbouncer=true'],
])('%s, a crash loses nothing', (_, query) => {
  const settings = settingsAt(server.url + query);

  test.each([{}, { partitionKey: 'k' }])('that ingest has acknowledged: %j', async (fields) => {
    const ingest = createIngest({ settings });
    await crashAfter(async () => expect(await ingest(tenRecords(fields))).toEqual({ batchItemFailures: [] }));
    expect(await count('inbox_messages')).toBe(10);
  });

  test('that sqsConsumer has acknowledged', async () => {
    const consumer = sqsConsumer({ settings }, ({ id }, { tx }) =>
      tx.query('INSERT INTO effects VALUES ($1)', [id]),
    );
    await crashAfter(async () => expect(await consumer(tenRecords())).toEqual({ batchItemFailures: [] }));
    expect(await count('effects')).toBe(10);
  });
});
