import { randomUUID } from 'node:crypto';
import { trace } from '@opentelemetry/api';
import { TracerProvider } from '@opentelemetry/sdk-trace';
import pg from 'pg';
import { afterAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { execute } from '../../../../../shared/engines/postgres/driver/execute.ts';
import { isWrapped } from '../../../../../shared/engines/postgres/driver/internals.ts';
import { chainProxy, upToCommit } from '../../../../support/chain.ts';
import { stopClock } from '../../../../support/clock.ts';
import { createEmptyDatabase, urlAs } from '../../../../support/database.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { until } from '../../../../support/until.ts';

const db = await createEmptyDatabase();
const role = `single_${randomUUID().slice(0, 8)}`;
await db.pool.query(`CREATE TABLE effects (n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
  CREATE ROLE ${role} LOGIN PASSWORD 'p' CONNECTION LIMIT 1; GRANT ALL ON effects TO ${role}`);
afterAll(async () => {
  await db.pool.query(`DROP OWNED BY ${role}; DROP ROLE ${role}`);
  await db.drop();
});
beforeEach(() => db.pool.query('TRUNCATE effects'));

const LIMITS = { idleMs: LONG_MS, lockMs: LONG_MS, statementMs: LONG_MS };
const effects = async () => (await db.pool.query('SELECT n FROM effects ORDER BY n')).rows.map(({ n }) => n);
const sessions = (state: string) =>
  db.pool
    .query(
      "SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'relaybox' AND state LIKE $1",
      [state],
    )
    .then(({ rowCount }) => rowCount);
const openTransactions = () => sessions('idle in transaction%');
const noSession = async (state: string) =>
  void (await until(
    () => sessions(state),
    (count) => count === 0,
  ));

/** A pool whose jobs belong to one claim, with more of them waiting. The clock moves only by `skip`. */
async function worker({ url = db.url, query = '', max = 2 } = {}) {
  const skip = stopClock();
  skip(1);
  // This runs last, once the proxy has closed.
  onTestFinished(() => noSession('%'));
  const proxy = await chainProxy(url);
  const database = connect({ url: proxy.url + query }, { max });
  onTestFinished(() => database.end());
  const backlog = { claimedAt: performance.now(), waitingTasks: () => 9, nextLimits: () => LIMITS };
  const begin = (limits = {}) => database.begin({ ...LIMITS, backlog: { ...backlog }, ...limits });
  type Begun = Awaited<ReturnType<typeof begin>>;
  async function finish(transaction: Begun, n: number): Promise<void> {
    const mark = {
      text: 'INSERT INTO public.effects VALUES ($1)',
      values: [n],
      writes: true,
      withCommit: true,
    };
    await execute(transaction.executor, mark);
    await transaction.commit();
  }
  let jobs = 0;
  const job = async (limits = {}) => await finish(await begin(limits), ++jobs);
  /** True if the next transaction needs no BEGIN of its own. */
  async function isBegun(limits = {}): Promise<boolean> {
    const before = proxy.requests.length;
    const transaction = await begin(limits);
    const sent = proxy.requests.length > before;
    await transaction.rollback();
    return !sent;
  }
  return { database, proxy, backlog, skip, begin, finish, job, isBegun };
}

test('the next job gets a transaction of its own, with its limits, and with no round trip', async () => {
  const { proxy, begin, job } = await worker();
  await job();
  const before = proxy.requests.length;
  const next = await begin();
  expect(proxy.requests).toHaveLength(before);
  // This fails once a transaction has its snapshot.
  await next.tx.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
  await next.tx.query('INSERT INTO effects VALUES (2)');
  const { rows } = await next.tx.query(`SELECT current_setting('lock_timeout') AS lock,
    current_setting('statement_timeout') AS statement, current_setting('idle_in_transaction_session_timeout') AS idle`);
  expect(rows).toEqual([{ lock: '2min', statement: '2min', idle: '2min' }]);
  await next.rollback();
  expect(await effects()).toEqual([1]);
});

test("a job that has committed can neither send to the next one's transaction nor end it", async () => {
  const { begin, finish } = await worker();
  const first = await begin();
  await finish(first, 1);
  const second = await begin();
  await expect(first.executor.query('INSERT INTO effects VALUES (9)', [])).rejects.toThrow('already ended');
  await first.rollback();
  await first.destroy();
  await finish(second, 2);
  expect(await effects()).toEqual([1, 2]);
});

test("the rollback of a BEGIN that no job took brings back nothing of the last job's session", async () => {
  const { database, proxy, begin, finish } = await worker({ max: 1 });
  const first = await begin();
  await first.tx.query("SET work_mem = '77kB'; CREATE TEMP TABLE staging (n int)");
  await finish(first, 1);
  const { rows } = await database.query(
    "SELECT current_setting('work_mem') = '77kB' AS set, to_regclass('staging')",
  );
  expect([proxy.chained(), proxy.rollbacks(), rows]).toEqual([1, 1, [{ set: false, to_regclass: null }]]);
});

describe('no BEGIN is sent ahead', () => {
  test('for more jobs than are waiting', async () => {
    const { proxy, backlog, begin, finish } = await worker({ max: 3 });
    backlog.waitingTasks = () => 1;
    const [first, second, third] = [await begin(), await begin(), await begin()];
    await Promise.all([finish(first, 1), finish(second, 2)]);
    await finish(third, 3);
    expect(proxy.chained()).toBe(1);
  });

  test('through a pooler', async () => {
    const { proxy, job } = await worker({ query: '?pgbouncer=true' });
    await job();
    expect(proxy.chained()).toBe(0);
  });

  test('if a tracer has wrapped client.query', async () => {
    const { proxy, job } = await worker();
    const spy = vi.spyOn(pg.Client.prototype, 'query');
    onTestFinished(() => spy.mockRestore());
    await job();
    expect(proxy.chained()).toBe(0);
  });

  test('if an OpenTelemetry SDK is registered', async () => {
    const { proxy, job } = await worker();
    trace.setGlobalTracerProvider(new TracerProvider());
    onTestFinished(() => trace.disable());
    await job();
    expect(proxy.chained()).toBe(0);
  });

  test('on a connection whose prepared statements are out of date', async () => {
    const { proxy, begin, finish } = await worker();
    const first = await begin();
    const prepared = { name: 'all', text: 'SELECT * FROM changing' };
    await first.tx.query('CREATE TEMP TABLE changing (a int)');
    await first.tx.query(prepared);
    await first.tx.query('ALTER TABLE changing ADD b int; SAVEPOINT here');
    await expect(first.tx.query(prepared)).rejects.toThrow('cached plan');
    await first.tx.query('ROLLBACK TO here');
    await finish(first, 1);
    expect(proxy.chained()).toBe(0);
  });

  test('once the connection has been out of its pool for a second', async () => {
    const { proxy, skip, begin, finish, job } = await worker();
    await job();
    const second = await begin();
    skip(1_001);
    await finish(second, 9);
    expect([proxy.chained(), await openTransactions()]).toEqual([1, 0]);
    await job();
    expect(proxy.chained()).toBe(2);
  });

  test('while a statement waits for a connection', async () => {
    const { database, proxy, begin, finish } = await worker({ max: 1 });
    const first = await begin();
    const waiting = database.query('SELECT 1');
    await finish(first, 1);
    await waiting;
    expect(proxy.chained()).toBe(0);
  });

  test('after more were wasted than used, until the next claim', async () => {
    const { proxy, backlog, skip, job } = await worker();
    await job();
    skip(101);
    await job();
    await job();
    expect(proxy.chained()).toBe(1);
    backlog.claimedAt = performance.now();
    await job();
    expect(proxy.chained()).toBe(2);
  });
});

test('one wasted BEGIN does not stop a chain that has saved round trips', async () => {
  const { proxy, job } = await worker();
  await job();
  await job();
  await job({ lockMs: 60_000 });
  expect(proxy.chained()).toBe(3);
});

describe('a job sends its own BEGIN', () => {
  test('unless nothing speaks against the one that was sent ahead', async () => {
    const { skip, job, isBegun } = await worker();
    await job();
    skip(99);
    expect(await isBegun()).toBe(true);
  });

  test('if its message was claimed after that was sent', async () => {
    const { backlog, skip, job, isBegun } = await worker();
    await job();
    skip(1);
    backlog.claimedAt = performance.now();
    expect(await isBegun()).toBe(false);
  });

  test('if that was sent over 100 ms ago, although a blocked loop has let no timer fire', async () => {
    const { job, isBegun } = await worker();
    await job();
    vi.setSystemTime(Date.now() + 101);
    expect(await isBegun()).toBe(false);
  });

  test.each([{ idleMs: 60_000 }, { lockMs: 60_000 }, { statementMs: 60_000 }, { backlog: undefined }])(
    'if it asks for %o',
    async (limits) => {
      const { job, isBegun } = await worker();
      await job();
      expect(await isBegun(limits)).toBe(false);
      expect(await openTransactions()).toBe(0);
    },
  );

  test('if the server has become read-only', async () => {
    const { begin, finish } = await worker();
    const first = await begin();
    await first.tx.query("SELECT set_config('default_transaction_read_only', 'on', false)");
    await finish(first, 1);
    await finish(await begin(), 2);
    expect(await effects()).toEqual([1, 2]);
  });

  test('if the server has ended the session since', async () => {
    const { begin, finish } = await worker();
    const first = await begin();
    const ended = new Promise((resolve) => first.tx.once('end', resolve));
    await finish(first, 1);
    await db.pool.query('SELECT pg_terminate_backend($1)', [Object(first.tx).processID]);
    await ended;
    await finish(await begin(), 2);
    expect(await effects()).toEqual([1, 2]);
  });

  test("on the same connection, if that is the server's last", async () => {
    const { proxy, job } = await worker({ url: urlAs(db.url, role, 'p') });
    await job();
    await job({ lockMs: 60_000 });
    expect(await effects()).toEqual([1, 2]);
    expect(proxy.requests.filter((request) => request.includes(role))).toHaveLength(1);
  });
});

describe('a confirmed COMMIT stands', () => {
  test.each(['BEGIN', 'lock_timeout', 'SHOW'])('if the %s behind it fails', async (word) => {
    const { proxy, job, isBegun } = await worker();
    proxy.spoil = (request) => void request.write('x', request.indexOf(word));
    await job();
    expect([proxy.chained(), await isBegun(), await effects()]).toEqual([1, false, [1]]);
  });

  test('if the rest of the answer never comes', async () => {
    const { proxy, skip, job, begin, finish } = await worker();
    Object.assign(proxy, { shorten: upToCommit, afterwards: 'silence' });
    await job();
    proxy.shorten = undefined;
    const next = begin();
    skip(2_000);
    await finish(await next, 2);
    expect(await effects()).toEqual([1, 2]);
  });
});

test('a COMMIT that fails begins nothing, and does not end the chain', async () => {
  const { backlog, begin, finish, job, isBegun } = await worker();
  backlog.waitingTasks = () => 1;
  const first = await begin();
  await first.tx.query('INSERT INTO effects VALUES (7)');
  await expect(finish(first, 7)).rejects.toThrow('duplicate key');
  await first.rollback();
  expect(await openTransactions()).toBe(0);
  await job();
  expect([await isBegun(), await effects()]).toEqual([true, [1]]);
});

describe('a transaction that no job takes is rolled back', () => {
  const rolledBack = () => noSession('idle in transaction%');

  test('after 100 ms', async () => {
    const { skip, job } = await worker();
    await job();
    expect(await openTransactions()).toBe(1);
    skip(100);
    await rolledBack();
  });

  test('at once after a slow COMMIT, with no negative timeout for Node to warn of', async () => {
    const { proxy, skip, job } = await worker();
    const timeouts = vi.spyOn(globalThis, 'setTimeout');
    onTestFinished(() => timeouts.mockRestore());
    proxy.spoil = () => skip(150);
    await job();
    skip(0);
    await rolledBack();
    expect(timeouts.mock.calls.filter(([, ms = 0]) => ms < 0)).toEqual([]);
  });

  test('when a statement begins to wait for a connection', async () => {
    const { database, job } = await worker({ max: 1 });
    await job();
    await database.query('INSERT INTO effects VALUES (2)');
    expect(await effects()).toEqual([1, 2]);
  });

  test('if a statement began to wait during the COMMIT', async () => {
    const { database, proxy, job } = await worker({ max: 1 });
    const waited = new Promise((resolve) => {
      proxy.spoil = () => resolve(database.query('INSERT INTO effects VALUES (2)'));
    });
    await job();
    await waited;
    expect(await effects()).toEqual([1, 2]);
  });

  test('when the pool is closed', async () => {
    const { database, job } = await worker();
    await job();
    await database.end();
    await rolledBack();
  });
});

test("pg's own query method counts as unwrapped, and no replacement does", () => {
  class Traced extends pg.Client {
    override query(...given) {
      return super.query(...given);
    }
  }
  const withQuery = (query) => Object.assign(new pg.Client(), { query });
  const { query } = pg.Client.prototype;
  expect(isWrapped(new pg.Client())).toBe(false);
  const replaced = [new Traced(), withQuery(new Proxy(query, {})), withQuery(query.bind(undefined))];
  expect(replaced.map(isWrapped)).toEqual([true, true, true]);
});
