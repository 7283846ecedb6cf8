import { hasSubscribers } from 'node:diagnostics_channel';
import v8 from 'node:v8';
import pg from 'pg';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { Rejected } from '../../../../shared/index.ts';
import {
  inboxBatchHandler,
  inboxHandler,
  sqsConsumer,
  withTransaction,
} from '../../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../../shared/testing/index.ts';
import { Session } from '../../../../shared/testing/outside-writes/session.ts';
import { startRdsLike } from '../../../support/rds-like.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const INSERT = 'INSERT INTO ledger VALUES (1)';

async function open(url = inject('postgresUrl'), poolOptions = {}, options = {}) {
  const box = await testRelaybox({ url, ...options, migrations: 'CREATE TABLE ledger (n int)' });
  const pool = new pg.Pool({ connectionString: box.url, max: 1, ...poolOptions }).on('error', () => {});
  onTestFinished(() => pool.end().then(() => box.close()));
  async function handle(messageType, work = () => pool.query(INSERT)) {
    const handler = inboxHandler({ messageType }, async (_, tools) => void (await work(tools)));
    expect(await box.deliver(handler, messageType, {})).toMatchObject({ outcome: 'processed' });
  }
  return { box, pool, handle, rows: async () => (await box.query('TABLE ledger')).length };
}

test("a write in each kind of handler rejects the box's call, every time", async () => {
  const { box, pool, rows } = await open();
  const write = async () => void (await pool.query(INSERT));
  const handlers = {
    single: inboxHandler({ messageType: 'single' }, write),
    batch: inboxBatchHandler({ messageType: 'batch' }, write),
    consumed: sqsConsumer({ consumer: 'mail' }, write),
    failed: inboxHandler({ messageType: 'failed', onFailed: write }, () =>
      Promise.reject(new Rejected('no')),
    ),
  };
  for (const _ of [1, 2]) {
    for (const [type, handler] of Object.entries(handlers))
      await expect(box.deliver(handler, type, {})).rejects.toThrow(`While handling "${type}"`);
  }
  expect(await rows()).toBe(8);
});

test('runUntilIdle rejects too, even if the handler then fails', async () => {
  const { box, pool } = await open();
  const job = { source: 'shop', id: '1', messageType: 'job', payload: {} };
  await withTransaction(({ inbox }) => inbox.add(job), { context: box.context() });
  const handler = inboxHandler({ messageType: 'job' }, () => pool.query(INSERT).then(() => expect.fail()));
  await expect(box.runUntilIdle({ handlers: [handler] })).rejects.toThrow('acceptOutsideWrites: ["job"]');
});

test.each(['added', 'received', 'failed', 'runUntilIdle', 'reset', 'close'])(
  "a producer's write rejects the next %s of its own box",
  async (method) => {
    const [{ box, pool }, other] = [await open(), await open()];
    await withTransaction(async () => void (await pool.query(INSERT)), { context: box.context() });
    await other.box[method]();
    await expect(box[method]()).rejects.toThrow('Inside withTransaction');
  },
);

test('a test can accept the writes of one type', async () => {
  const warnings = watchWarnings();
  const { handle, rows } = await open(undefined, {}, { acceptOutsideWrites: ['cached'] });
  await handle('cached');
  expect([await rows(), warnings()]).toEqual([1, []]);
  await expect(handle('charged')).rejects.toThrow('outside tx');
});

test('right code passes', async () => {
  const warnings = watchWarnings();
  const [{ box, pool, handle }, other] = [await open(), await open()];
  async function send(...texts) {
    const client = await pool.connect();
    for (const text of texts) await client.query(text).catch(() => {});
    client.release();
  }
  await handle('tx', ({ tx }) => tx.query(INSERT));
  await handle('read', () => send("SELECT 'INSERT 0 1' FROM ledger FOR UPDATE"));
  await handle('no-row', () => send('DELETE FROM ledger WHERE false'));
  await handle('rollback', () => send('BEGIN', INSERT, 'ROLLBACK'));
  await handle('savepoint', () => send('BEGIN', 'SAVEPOINT a', INSERT, 'ROLLBACK TO a', 'COMMIT'));
  await handle('error', () => send('BEGIN', INSERT, 'SELECT 1/0', 'COMMIT', `${INSERT}; SELECT 1/0`));
  await handle('other-database', () => other.pool.query(INSERT));
  await handle('box', () => box.query(INSERT));
  await handle('separate', () => withTransaction(() => send(INSERT), { nested: 'separate' }));

  const running = Promise.withResolvers();
  const byTheTest = running.promise.then(() => send(INSERT));
  await handle('meanwhile', () => {
    running.resolve();
    return byTheTest;
  });
  expect(warnings()).toEqual([]);
});

test('it goes on until the last box closes', async () => {
  const first = await testRelaybox({ url: inject('postgresUrl') });
  const { box, handle } = await open();
  await first.close();
  await first.close();
  await expect(handle('second-box')).rejects.toThrow('outside tx');
  await box.close();
  expect(hasSubscribers('net.client.socket')).toBe(false);
});

test('it works under fake timers', async () => {
  const { pool, handle } = await open();
  const handled = handle('fake-timers', () => {
    vi.useFakeTimers();
    return pool.query(INSERT).finally(() => vi.useRealTimers());
  });
  await expect(handled).rejects.toThrow('outside tx');
});

test('a large result arrives whole, and the write after it is seen', async () => {
  const { pool, handle } = await open();
  const handled = handle('large', async () => {
    const { rows } = await pool.query("SELECT repeat('Z', n * n) AS text FROM generate_series(0, 300) n");
    expect(rows.every(({ text }, n) => text === 'Z'.repeat(n * n))).toBe(true);
    await pool.query(INSERT);
  });
  await expect(handled).rejects.toThrow('outside tx');
});

test.each([
  ['a runtime without promise hooks', () => vi.spyOn(v8, 'promiseHooks', 'get').mockReturnValue(undefined)],
  [
    'an error in the watcher',
    () => vi.spyOn(Session.prototype, 'receive').mockImplementation(() => expect.fail()),
  ],
])('%s costs only the report', async (_, damage) => {
  const warnings = watchWarnings();
  const spy = damage();
  onTestFinished(() => spy.mockRestore());
  const { handle, rows } = await open();
  await handle('unwatched');
  expect([await rows(), warnings()]).toEqual([1, []]);
});

test('a pool with TLS works unwatched', async () => {
  const warnings = watchWarnings();
  const { admin, port, ca, stop } = await startRdsLike();
  onTestFinished(stop);
  const url = `postgres://${admin.user}:${admin.password}@127.0.0.1:${port}/postgres`;
  const { pool, handle, rows } = await open(url, { ssl: { ca } });
  await handle('tls', () => pool.query('INSERT INTO ledger SELECT 1 FROM pg_stat_ssl WHERE ssl'));
  expect([await rows(), warnings()]).toEqual([1, []]);
});

test('a call that makes very many promises is no longer followed, but the next call is', async () => {
  const { pool, handle } = await open();
  await handle('report', async () => {
    for (let n = 0; n < 100_000; n++) await Promise.resolve();
    await pool.query(INSERT);
  });
  await expect(handle('report')).rejects.toThrow('outside tx');
});
