import { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { DatabaseUnavailable, TransactionError } from '../../../../../shared/core/errors.ts';
import type { Login } from '../../../../../shared/engines/common/credentials.ts';
import {
  type ConnectOptions,
  connect,
  type PostgresDatabase,
} from '../../../../../shared/engines/postgres/driver/connections.ts';
import { execute } from '../../../../../shared/engines/postgres/driver/execute.ts';
import { stopClock } from '../../../../support/clock.ts';
import { createDatabase, type TestDatabase } from '../../../../support/database.ts';
import { errorWith } from '../../../../support/errors.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { type TcpProxy, tcpProxy } from '../../../../support/tcp-proxy.ts';
import { until } from '../../../../support/until.ts';

let db: TestDatabase;
const opened: PostgresDatabase[] = [];
const proxies: TcpProxy[] = [];

beforeAll(async () => {
  db = await createDatabase();
  await db.pool.query('CREATE TABLE things (name text)');
});

afterEach(async () => {
  await Promise.all(opened.splice(0).map((database) => database.end()));
  await Promise.all(proxies.splice(0).map((proxy) => proxy.close()));
});

afterAll(() => db.drop());

function open(options: ConnectOptions = {}, url = db.url): PostgresDatabase {
  const database = connect({ url }, { connectTimeoutMs: LONG_MS, ...options });
  opened.push(database);
  return database;
}

async function proxied(): Promise<TcpProxy> {
  const proxy = await tcpProxy(db.url);
  proxies.push(proxy);
  return proxy;
}

async function pid(database: PostgresDatabase): Promise<number> {
  const { rows } = await database.query('SELECT pg_backend_pid() AS pid');
  return Number(rows[0]?.['pid']);
}

async function count(name: string): Promise<number> {
  const { rows } = await db.pool.query('SELECT count(*)::int AS n FROM things WHERE name = $1', [name]);
  return rows[0].n;
}

const limits = { idleMs: LONG_MS, lockMs: LONG_MS, statementMs: LONG_MS };

test('a connection probes a silent server after 30 s', async () => {
  const setKeepAlive = vi.spyOn(Socket.prototype, 'setKeepAlive');
  onTestFinished(() => setKeepAlive.mockRestore());
  await pid(open());
  expect(setKeepAlive).toHaveBeenCalledWith(true, 30_000);
});

test('nothing is opened before the first use, and a connection is used again', async () => {
  const proxy = await proxied();
  const database = open({}, proxy.url);
  expect(proxy.connections()).toBe(0);
  expect(await pid(database)).toBe(await pid(database));
  expect(proxy.connections()).toBe(1);
});

test('outage-proof: an idle connection that the server closed is replaced silently', async () => {
  const database = open();
  const first = await pid(database);
  await db.pool.query('SELECT pg_terminate_backend($1)', [first]);
  await expect
    .poll(async () => (await db.pool.query('SELECT FROM pg_stat_activity WHERE pid = $1', [first])).rowCount)
    .toBe(0);
  expect(await pid(database)).not.toBe(first);
});

test('outage-proof: a connection is closed after a frozen minute, although no timer ran meanwhile', async () => {
  const database = open({ idleMs: 60_000 });
  const first = await pid(database);
  const now = Date.now();
  const clock = vi.spyOn(Date, 'now').mockReturnValue(now + 61_000);
  expect(await pid(database)).not.toBe(first);
  clock.mockRestore();
});

test('a clock that is set back keeps no stale connection', async () => {
  const database = open({ idleMs: 40 });
  const first = await pid(database);
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 3_600_000);
  await sleep(60);
  expect(await pid(database)).not.toBe(first);
  clock.mockRestore();
});

test('a connection is closed at its age', async () => {
  const database = open({ maxAgeMs: 30 });
  const first = await pid(database);
  await sleep(40);
  expect(await pid(database)).not.toBe(first);
});

test('outage-proof: a silently dead connection is detected before a statement is sent on it', async () => {
  const proxy = await proxied();
  const database = open({ trustedMs: 0 }, proxy.url);
  await pid(database);
  await sleep(5);
  proxy.silence();
  await database.query(`INSERT INTO public.things VALUES ('after silence')`);
  expect(await count('after silence')).toBe(1);
});

test('a statement whose answer got lost is not sent twice: it may have had its effect', async () => {
  const proxy = await proxied();
  const skip = stopClock();
  const database = open({ queryTimeoutMs: 200 }, proxy.url);
  await pid(database);
  proxy.silenceAfter('lost answer');
  const insert = database.query('INSERT INTO public.things VALUES ($1)', ['lost answer']);
  await until(() => count('lost answer'), Boolean);
  skip(200);
  await expect(insert).rejects.toThrow(DatabaseUnavailable);
  proxy.heal();
  await pid(database);
  expect(await count('lost answer')).toBe(1);
});

test('a statement that takes too long is given up, and its connection with it', async () => {
  let limitMs = 20_000;
  const database = open({ queryTimeoutMs: () => limitMs });
  const first = await pid(database);
  limitMs = 100;
  await expect(database.query('SELECT pg_sleep(10)')).rejects.toThrow(
    errorWith('RELAYBOX_DATABASE_UNAVAILABLE', '100 ms'),
  );
  limitMs = 20_000;
  expect(await pid(database)).not.toBe(first);
});

test("the timeout is computed per statement, so it can follow the invocation's deadline", async () => {
  let left = LONG_MS;
  const database = open({ queryTimeoutMs: () => left });
  await database.query('SELECT pg_sleep(0.05)');
  left = 20;
  await expect(database.query('SELECT pg_sleep(10)')).rejects.toThrow(/within 20 ms/);
});

test('an error of the statement keeps its code, and the connection', async () => {
  const database = open();
  const first = await pid(database);
  await expect(database.query('SELECT nonsense')).rejects.toMatchObject({ code: '42703' });
  expect(await pid(database)).toBe(first);
});

test('no more connections than allowed: the next one waits for a free one, and not for ever', async () => {
  const proxy = await proxied();
  const skip = stopClock();
  const database = open({ max: 2, connectTimeoutMs: 4_000 }, proxy.url);
  const all = await Promise.all([1, 2, 3, 4, 5].map(() => pid(database)));
  expect(new Set(all).size).toBeLessThanOrEqual(2);
  expect(proxy.connections()).toBe(2);

  const held = await Promise.all([database.connect(), database.connect()]);
  const waiting = pid(database);
  skip(4_000);
  await expect(waiting).rejects.toThrow(errorWith('RELAYBOX_DATABASE_UNAVAILABLE', /pool size 2.*4000 ms/));
  const next = pid(database);
  held[0]?.release(true);
  expect(await next).toBeGreaterThan(0);
  held[1]?.release();
});

test.each([0, -5])(
  'a transaction has its limits on the server, and they end with it (%i)',
  async (lockMs) => {
    const database = open({ max: 1 });
    const transaction = await database.begin({ idleMs: 12_344.2, lockMs, statementMs: 20_000 });
    const show = async (name: string) => (await transaction.tx.query(`SHOW ${name}`)).rows[0][name];
    expect(await show('idle_in_transaction_session_timeout')).toBe('12500ms');
    expect(await show('statement_timeout')).toBe('20s');
    // Zero would switch it off.
    expect(await show('lock_timeout')).toBe('1ms');
    expect(await show('transaction_isolation')).toBe('read committed');
    await transaction.commit();
    const { rows } = await database.query('SHOW idle_in_transaction_session_timeout');
    expect(rows[0]).toEqual({ idle_in_transaction_session_timeout: '0' });
  },
);

test('atomic: what commits is there, what rolls back is not, and the connection serves the next one', async () => {
  const database = open({ max: 1 });
  const committed = await database.begin(limits);
  await committed.tx.query(`INSERT INTO public.things VALUES ('committed')`);
  await committed.commit();
  const rolledBack = await database.begin(limits);
  await rolledBack.tx.query(`INSERT INTO public.things VALUES ('rolled back')`);
  await rolledBack.rollback();
  expect([await count('committed'), await count('rolled back')]).toEqual([1, 0]);
  await expect(committed.commit()).rejects.toThrow(TransactionError);
});

test('a COMMIT that turns into a ROLLBACK rejects, even if the earlier error was caught', async () => {
  const transaction = await open().begin(limits);
  await transaction.tx.query(`INSERT INTO public.things VALUES ('half done')`);
  await transaction.tx.query('SELECT nonsense').catch(() => undefined);
  await expect(transaction.commit()).rejects.toThrow(
    errorWith('RELAYBOX_TRANSACTION', /rolled back.*COMMIT/),
  );
  expect(await count('half done')).toBe(0);
});

test('a transaction that was ended inside of it rejects at its commit', async () => {
  const transaction = await open().begin(limits);
  await transaction.tx.query('COMMIT');
  await expect(transaction.commit()).rejects.toThrow(TransactionError);
});

test("a COMMIT whose answer is lost rejects: its outcome isn't known", async () => {
  const proxy = await proxied();
  const transaction = await open({}, proxy.url).begin(limits);
  await transaction.tx.query(`INSERT INTO public.things VALUES ('who knows')`);
  proxy.silenceAfter('COMMIT');
  const commit = transaction.commit();
  await until(() => count('who knows'), Boolean);
  await transaction.destroy();
  await expect(commit).rejects.toThrow(errorWith('RELAYBOX_DATABASE_UNAVAILABLE', /COMMIT.*unknown/));
  expect(await count('who knows')).toBe(1);
});

test('crash-proof: a destroyed transaction lets its locks go at once, in the middle of a statement', async () => {
  const database = open();
  await db.pool.query(`INSERT INTO public.things VALUES ('locked')`);
  const transaction = await database.begin(limits);
  await transaction.tx.query(`UPDATE things SET name = 'taken' WHERE name = 'locked'`);
  const running = transaction.tx.query('SELECT pg_sleep(0.2)').catch((error: Error) => error.message);
  await transaction.destroy();
  await transaction.rollback();
  expect(await running).toMatch(/terminated/);
  await db.pool.query(`UPDATE things SET name = 'free' WHERE name = 'locked'`);
  expect([await count('taken'), await count('free')]).toEqual([0, 1]);
});

test("destroying an ended transaction does not disturb the connection's next user", async () => {
  const database = open({ max: 1 });
  const transaction = await database.begin(limits);
  await transaction.commit();
  const first = await pid(database);
  await transaction.destroy();
  expect(await pid(database)).toBe(first);
});

test('outage-proof: a transaction begins on another connection where the first one is dead', async () => {
  const database = open();
  const first = await pid(database);
  await db.pool.query('SELECT pg_terminate_backend($1)', [first]);
  const transaction = await database.begin(limits);
  await transaction.tx.query('SELECT 1');
  await transaction.rollback();
});

test('a connection with an open transaction is never returned to the pool', async () => {
  const database = open({ max: 1 });
  const first = await pid(database);
  const client = await database.connect();
  await client.query(`BEGIN; INSERT INTO public.things VALUES ('left open')`);
  client.release();
  expect(await pid(database)).not.toBe(first);
  expect(await count('left open')).toBe(0);
});

test('outage-proof: a connection to a standby is replaced, and the error says so if the new one is a standby too', async () => {
  const standby = await createDatabase({ default_transaction_read_only: 'on' });
  const database = open({}, standby.url);
  await expect(database.begin(limits)).rejects.toThrow(/read-only/);
  await expect(database.query('CREATE TABLE public.t ()')).rejects.toMatchObject({ code: '25006' });
  const name = new URL(standby.url).pathname.slice(1);
  await database.query('SELECT 1');
  await db.pool.query(`ALTER DATABASE ${name} RESET default_transaction_read_only`);
  await database.query('CREATE TABLE public.written_after_failover ()');
  await database.end();
  await standby.drop();
});

test('a login that is refused is followed by the next one: a rotation is under way', async () => {
  const user = new URL(db.url).username;
  const asked: string[] = [];
  const login = (name: string, password: string) => async (): Promise<Login> => {
    asked.push(name);
    return { user, password };
  };
  const right = decodeURIComponent(new URL(db.url).password);
  const logins = () => [
    login('cached', 'old-secret'),
    login('current', 'old-secret'),
    async () => undefined,
    login('pending', right),
    login('never', right),
  ];
  const proxy = await proxied();
  expect(await pid(open({ logins }, proxy.url))).toBeGreaterThan(0);
  expect(asked).toEqual(['cached', 'current', 'pending']);
  // The same password isn't tried twice.
  expect(proxy.connections()).toBe(2);
});

test('no error shows a password', async () => {
  const url = new URL(db.url);
  url.password = 'hunter2-secret';
  const wrong = await pid(open({}, url.href)).catch((error: Error) => error);
  expect(wrong).toMatchObject({ code: '28P01' });
  url.port = '1';
  const down = await pid(open({}, url.href)).catch((error: Error) => error);
  expect(down).toBeInstanceOf(DatabaseUnavailable);
  expect((down as Error).message).toMatch(/ECONNREFUSED/);
  for (const error of [wrong, down]) {
    expect(JSON.stringify(error, Object.getOwnPropertyNames(error))).not.toContain('hunter2');
  }
});

test('behind a proxy nothing is sent at startup that pins or refuses the connection', async () => {
  const url = new URL(db.url);
  const host = {
    host: url.hostname,
    port: Number(url.port),
    database: url.pathname.slice(1),
    user: url.username,
    credentials: { password: async () => decodeURIComponent(url.password) },
  };
  for (const [proxy, name] of [
    [true, ''],
    [false, 'relaybox'],
  ] as const) {
    const database = connect({ ...host, proxy });
    opened.push(database);
    const { rows } = await database.query('SHOW application_name');
    expect(rows[0]).toEqual({ application_name: name });
  }
});

test('a database without TLS is refused where TLS was asked for', async () => {
  const url = new URL(db.url);
  url.searchParams.set('sslmode', 'verify-full');
  await expect(pid(open({}, url.href))).rejects.toThrow(/SSL/);
});

test('outage-proof: when every pooled connection has died silently, the retry opens a new one', async () => {
  const proxy = await proxied();
  const database = open({ max: 3, trustedMs: 0 }, proxy.url);
  await Promise.all([1, 2, 3].map(() => pid(database)));
  await sleep(5);
  proxy.silence();
  await (await database.begin(limits)).rollback();
  await Promise.all([1, 2, 3].map(() => pid(database)));
  expect(proxy.connections()).toBe(6);
});

test("type parsers set on pg apply to the application's statements and not to ours", async ({
  onTestFinished,
}) => {
  for (const type of [16, 23, 114, 2950, 2951]) {
    const original = pg.types.getTypeParser(type);
    pg.types.setTypeParser(type, () => 'theirs');
    onTestFinished(() => pg.types.setTypeParser(type, original));
  }
  const id = crypto.randomUUID();
  const text = `SELECT true AS yes, 1 AS one, '[]'::json AS list, $1::uuid AS id, ARRAY[$1::uuid, NULL] AS ids`;
  const ours = [{ yes: true, one: 1, list: [], id, ids: [id, null] }];
  const database = open();
  expect((await database.query(text, [id])).rows).toEqual(ours);
  const transaction = await database.begin(limits);
  expect((await transaction.executor.query(text, [id])).rows).toEqual(ours);
  expect((await transaction.tx.query(text, [id])).rows).toMatchObject([{ yes: 'theirs', id: 'theirs' }]);
  await transaction.rollback();
});

test("our search path ends with each statement, and the application's SQL keeps its own", async () => {
  const database = open({ max: 1 });
  const text = 'SHOW search_path';
  for (const script of [false, true])
    expect((await execute(database, { text, script })).rows).toEqual([
      { search_path: 'pg_catalog, pg_temp' },
    ]);
  const theirs = [{ search_path: '"$user", public' }];
  expect((await database.query(text)).rows).toEqual(theirs);
  expect((await database.query(`SELECT 1; ${text}`)).rows).toEqual(theirs);
  const transaction = await database.begin(limits);
  expect((await transaction.tx.query(text)).rows).toEqual(theirs);
  await transaction.rollback();
});

test('withClient lends a connection, and closes it if the work throws or leaves a transaction open', async () => {
  const database = open({ max: 1 });
  const session = () =>
    database.withClient(async (client) => (await client.query('SELECT pg_backend_pid() AS pid')).rows[0].pid);
  const first = await session();
  expect(await session()).toBe(first);
  await expect(database.withClient(() => Promise.reject(new RangeError()))).rejects.toThrow(RangeError);
  const second = await session();
  await database.withClient((client) => client.query('BEGIN'));
  expect(new Set([first, second, await session()]).size).toBe(3);
});
