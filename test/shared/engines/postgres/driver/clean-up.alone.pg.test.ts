/** `transaction.endings.slow.pg.test.ts` tries every kind of state with every ending. */
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  closeConnections,
  inboxHandler,
  type PostgresTx,
  withTransaction,
} from '../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { chainProxy } from '../../../../support/chain.ts';
import { stopClock } from '../../../../support/clock.ts';
import { urlAs } from '../../../../support/database.ts';
import { entries } from '../../../../support/entries.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { advisoryLocks, failUnderLock } from '../../../../support/session-locks.ts';

const db = await createMigratedDatabase();
await db.pool.query(`CREATE TABLE effects (n int);
  CREATE FUNCTION leave(n int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    PERFORM set_config('app.tenant', n::text, false);
    CREATE TEMP TABLE IF NOT EXISTS staging (n int);
    PERFORM pg_advisory_lock(n);
  END $$`);
beforeEach(() =>
  db.pool.query('DELETE FROM effects; DELETE FROM inbox_messages').then(() => void stopClock()),
);
afterEach(() => closeConnections());
afterAll(() => db.drop());

const optionsAt = (url: string) => ({ settings: readSettings({ RELAYBOX_DATABASE_URL: url }) });
const effects = async () => (await db.pool.query('SELECT n FROM effects ORDER BY n')).rows.map(({ n }) => n);

/** Notes what it finds on its connection, and leaves something there. It fails if `n` is a multiple of three. */
async function work(tx: PostgresTx, n: number, found: string[]): Promise<void> {
  const { rows } = await tx.query(`SELECT concat(current_setting('app.tenant', true), to_regclass('staging'),
    (SELECT string_agg(locktype, '') FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())) AS state`);
  found.push(rows[0].state);
  await tx.query('SELECT leave($1)', [n]);
  await tx.query('INSERT INTO effects VALUES ($1)', [n]);
  if (n % 3 === 0) throw new Error('as asked');
}

/** Runs the jobs 1 to 8 one after another, and answers what each has found. */
async function runBacklog(url: string): Promise<string[]> {
  const jobs = [1, 2, 3, 4, 5, 6, 7, 8].map((n) => ({
    source: 'a',
    id: `${n}`,
    messageType: 'job',
    payload: n,
  }));
  await withTransaction(({ inbox }) => inbox.add(jobs), optionsAt(db.url));
  const found: string[] = [];
  const options = { ...optionsAt(url), messageType: 'job', parallelism: 1, maxRetries: 0 };
  const handler = inboxHandler(options, ({ payload }, { tx }) => work(tx, payload as number, found));
  expect(await handler({})).toMatchObject({ handled: 6, failed: 2 });
  expect(await effects()).toEqual([1, 2, 4, 5, 7, 8]);
  return found;
}

describe.each(entries(db.url))('$name', ({ run }) => {
  test.each<[string, boolean, (tx: PostgresTx) => Promise<unknown>]>([
    ['commits', true, (tx) => tx.query('SELECT leave(1)')],
    ['fails', false, (tx) => failUnderLock(tx, 'SELECT leave(1)')],
    ['catches its error', false, (tx) => failUnderLock(tx).catch(() => undefined)],
  ])('holds no advisory lock after work that %s', async (_, commits, locking) => {
    expect(await run(({ tx }) => locking(tx))).toBe(commits);
    expect(await advisoryLocks(db.pool)).toBe(0);
  });

  test("keeps a sequence's cached numbers after a commit and after a rollback", async () => {
    await db.pool.query('CREATE TABLE orders (id integer GENERATED ALWAYS AS IDENTITY (CACHE 1000))');
    onTestFinished(async () => void (await db.pool.query('DROP TABLE orders')));
    const insert = 'INSERT INTO orders DEFAULT VALUES';
    for (const text of [insert, insert, `${insert}; SELECT 1 / 0`, insert])
      await run(({ tx }) => tx.query(text));
    const { rows } = await db.pool.query('SELECT id FROM orders ORDER BY id');
    expect(rows.map(({ id }) => id)).toEqual([1, 2, 4]);
  });
});

test('a job that was begun ahead inherits nothing, and its rollback brings nothing back', async () => {
  const proxy = await chainProxy(db.url);
  expect(await runBacklog(proxy.url)).toEqual(Array(8).fill(''));
  expect(proxy.chained()).toBeGreaterThan(0);
});

test("a job that was begun ahead goes on with a sequence's cached numbers", async () => {
  await db.pool.query(
    "CREATE SEQUENCE numbers CACHE 1000; ALTER TABLE effects ADD id int DEFAULT nextval('numbers')",
  );
  onTestFinished(
    async () => void (await db.pool.query('ALTER TABLE effects DROP id; DROP SEQUENCE numbers')),
  );
  const proxy = await chainProxy(db.url);
  await runBacklog(proxy.url);
  // Each of the worker's two connections draws one block of numbers.
  expect((await db.pool.query('SELECT id FROM effects WHERE id > 2000')).rows).toEqual([]);
  expect(proxy.chained()).toBeGreaterThan(0);
});

test('the clean-up takes no round trip of its own, and keeps prepared statements', async () => {
  const proxy = await chainProxy(db.url);
  const options = optionsAt(proxy.url);
  const prepared = { name: 'count', text: "SELECT FROM pg_prepared_statements WHERE name = 'count'" };
  await withTransaction(({ tx }) => tx.query(prepared), options);
  proxy.requests.length = 0;
  expect(await withTransaction(({ tx }) => tx.query(prepared), options)).toMatchObject({ rowCount: 1 });
  await expect(withTransaction(({ tx }) => tx.query('SELECT 1/0'), options)).rejects.toThrow('by zero');
  expect(proxy.requests).toHaveLength(6);
});

test('a pooler that only rolls an abandoned transaction back gets a session without the changed setting', async () => {
  const proxy = await chainProxy(db.url);
  const set = "SET app.tenant = 'acme'";
  await withTransaction(({ tx }) => tx.query(set), optionsAt(`${proxy.url}?pgbouncer=true`));
  const [ending] = String(proxy.requests.at(-1)).match(/COMMIT;[^\0]*/) ?? [];

  const session = await db.pool.connect();
  onTestFinished(() => session.release(true));
  for (const text of ['BEGIN', set, String(ending)]) await session.query(text);
  expect(session.getTransactionStatus()).toBe('T');
  await session.query('ROLLBACK');
  expect((await session.query('SHOW app.tenant')).rows).toEqual([{ 'app.tenant': '' }]);
});

test('if the clean-up fails, each outcome stands, nothing is inherited, and a warning names the cause', async () => {
  const role = `limited_${randomUUID().slice(0, 8)}`;
  await db.pool.query(`CREATE ROLE ${role} LOGIN PASSWORD 'p';
    GRANT ALL ON ALL TABLES IN SCHEMA public TO ${role}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO ${role};
    REVOKE EXECUTE ON FUNCTION pg_advisory_unlock_all() FROM PUBLIC`);
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(async () => {
    warn.mockRestore();
    await db.pool.query(`GRANT EXECUTE ON FUNCTION pg_advisory_unlock_all() TO PUBLIC;
      DROP OWNED BY ${role}; DROP ROLE ${role}`);
  });
  const url = urlAs(db.url, role, 'p');

  const found = await runBacklog(url);
  await withTransaction(({ tx }) => work(tx, 10, found), optionsAt(url));
  await expect(withTransaction(({ tx }) => work(tx, 12, found), optionsAt(url))).rejects.toThrow('as asked');
  await withTransaction(({ tx }) => work(tx, 13, found), optionsAt(url));

  expect(found).toEqual(Array(11).fill(''));
  expect((await effects()).slice(6)).toEqual([10, 13]);
  expect(warn.mock.calls.map(([text]) => text)).toEqual([
    expect.stringMatching(
      /refused to clean a connection.*permission denied for function pg_advisory_unlock_all/,
    ),
  ]);
});
