import pg from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startPostgres } from '../../../../shared/testing/postgres.ts';
import { CENTS, NOTE, SHOP, stage } from '../../../support/stage.ts';
import { tcpProxy } from '../../../support/tcp-proxy.ts';

const ADD_ONE = 'UPDATE orders SET cents = cents + 1;\n';
const HERE = 'FROM pg_stat_activity WHERE datname = current_database()';
const END_WATCHER = `SELECT pg_terminate_backend(pid) FROM pg_locks
  WHERE locktype = 'advisory' AND pid IN (SELECT pid ${HERE} AND pid <> pg_backend_pid());`;
const catching = (what: string) => `$$ BEGIN ${NOTE} EXCEPTION WHEN ${what} THEN NULL; END $$`;
const SWALLOWS = `DO ${catching('OTHERS')};`;
const next = (sql: string) => ({ ...SHOP, '030.sql': sql });

/** Other tests' changes of the catalog can make a session run a transaction of its own, which looks like a commit. */
async function onOwnServer() {
  const server = await startPostgres({ durable: false });
  const pool = new pg.Pool({ connectionString: server.url }).on('error', () => undefined);
  return { url: server.url, pool, drop: () => pool.end().then(() => server.stop()) };
}

async function shop(create?: typeof onOwnServer) {
  const db = await stage('', create);
  await db.deploy(SHOP);
  /** Resolves once a statement has waited this long for a lock, without a break. */
  const waits = (seconds = 0, type = '%') =>
    expect
      .poll(() =>
        db.value(`SELECT count(*) FROM pg_locks WHERE pid IN (SELECT pid ${HERE}) AND locktype LIKE '${type}'
          AND waitstart < clock_timestamp() - interval '${seconds} s'`),
      )
      .toBe('1');
  /** Sends a request that queues behind the migration, and ends the reader once it has its answer. */
  async function passRequest(release: () => Promise<void>) {
    await waits(0, 'relation');
    await db.value(CENTS);
    await release();
  }
  return { ...db, waits, passRequest };
}

describe('beside a reader, requests pass, and the file runs whole and once', () => {
  test.each([
    ['switches the limit off', `SET lock_timeout = 0; PREPARE p AS SELECT; ${NOTE}`],
    ['switches it off in a block', `DO $$ BEGIN SET lock_timeout = 0; ${NOTE} END $$`],
    ['catches every error', SWALLOWS],
    ['ends the watching session', END_WATCHER + SWALLOWS],
    ['also catches a cancel', `DO ${catching('query_canceled OR OTHERS')}`],
    [
      'catches every error in a deferred trigger',
      `CREATE TABLE t (); CREATE PROCEDURE p() LANGUAGE plpgsql AS ${catching('OTHERS')};
       CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN CALL p(); RETURN NULL; END $$;
       CREATE CONSTRAINT TRIGGER t AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f();
       INSERT INTO t DEFAULT VALUES`,
    ],
  ])('if it %s', async (_, sql) => {
    const db = await shop();
    const release = await db.hold('SELECT FROM orders');
    await Promise.all([db.deploy(next(ADD_ONE + sql)), db.passRequest(release)]);
    expect(await db.value('TABLE orders')).toBe('1,501,');
  });

  test('if its login may not cancel', async () => {
    const db = await shop();
    const login = await db.login(`REVOKE EXECUTE ON FUNCTION pg_cancel_backend FROM PUBLIC;
      ALTER TABLE orders OWNER TO $role; GRANT ALL ON relaybox_migrations TO $role`);
    const release = await db.hold('SELECT FROM orders');
    await Promise.all([db.deploy(next(ADD_ONE + SWALLOWS), login), db.passRequest(release)]);
    expect(await db.value('TABLE orders')).toBe('1,501,');
  });

  test("if the function stands still, and the file catches the server's own limit", async () => {
    const db = await shop();
    const release = await db.hold('SELECT FROM orders');
    const deployment = db.deploy(next(ADD_ONE + SWALLOWS));
    await db.waits();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_500);
    await release();
    await deployment;
    expect(await db.value('TABLE orders')).toBe('1,501,');
  });
});

test.each(['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'])(
  'at %s, a file sees the row that its LOCK waited for in a later try',
  async (level) => {
    const db = await shop();
    const request = await db.pool.connect();
    onTestFinished(() => request.release(true));
    await request.query('BEGIN; INSERT INTO orders VALUES (2, 700)');
    const copy = `BEGIN ISOLATION LEVEL ${level};
      /* Keep writers out. */ LOCK TABLE orders;
      CREATE TABLE wider AS SELECT id::bigint FROM orders; DROP TABLE orders; ALTER TABLE wider RENAME TO orders;
      COMMIT;`;
    async function commitInNextTry() {
      await db.waits();
      await request.query('COMMIT');
    }
    await Promise.all([db.deploy(next(copy)), db.passRequest(commitInNextTry)]);
    expect(await db.value('TABLE orders ORDER BY id')).toBe('1 2');
  },
);

test("a parallel worker's wait is not caught either", async () => {
  const db = await shop();
  const release = await db.hold('LOCK orders');
  const sql = `CREATE FUNCTION total() RETURNS int PARALLEL SAFE LANGUAGE plpgsql AS 'BEGIN RETURN (${CENTS}); END';
    SELECT set_config(name, 'on', true) FROM pg_settings WHERE name IN ('force_parallel_mode', 'debug_parallel_query');
    DO $$ BEGIN CREATE TABLE seen AS SELECT total(); EXCEPTION WHEN OTHERS THEN NULL; END $$`;
  const deployment = db.deploy(next(sql));
  await db.waits();
  await expect.poll(() => db.value(`SELECT count(*) ${HERE} AND wait_event_type = 'Lock'`)).toBe('0');
  await release();
  await deployment;
  expect(await db.value('TABLE seen')).toBe('500');
});

test('a block that does not commit gives up its wait for a row, and with it its table', async () => {
  const db = await shop();
  await db.sql('CREATE TABLE busy AS SELECT 1 AS n');
  const release = await db.hold('SELECT FROM busy FOR UPDATE');
  const block = `DO $$ BEGIN ${NOTE} CREATE TEMP TABLE t () ON COMMIT DROP; /* COMMIT; */ DELETE FROM busy; END $$`;
  const deployment = db.deploy(next(block));
  await db.waits();
  expect(await db.value('TABLE orders')).toBe('1,500');
  await release();
  await deployment;
});

describe('a block that commits', () => {
  const batches =
    '$$ BEGIN FOR n IN 1..2 LOOP UPDATE orders SET cents = cents + 1 WHERE id = n; COMMIT; END LOOP; END $$';

  test.each([
    ['after its first commit', 2, `DO ${batches}`],
    ['before its first commit', 1, `DO ${batches}`],
    ['in a procedure', 1, `CREATE PROCEDURE p() LANGUAGE plpgsql AS ${batches}; COMMIT; CALL p()`],
  ])('waits for a row without a limit %s, and runs once', async (_, id, sql) => {
    const db = await shop();
    await db.sql('INSERT INTO orders VALUES (2, 500)');
    const release = await db.hold(`SELECT FROM orders WHERE id = ${id} FOR UPDATE`);
    await Promise.all([db.deploy(next(sql)), db.waits(3.5).then(release)]);
    expect(await db.value(CENTS)).toBe('501 501');
  });

  test.each([
    ['our limit', ''],
    ["the file's limit", "SET lock_timeout = '50ms'; COMMIT;"],
  ])('is not repeated after %s for a table, also for a login that acts as another role', async (_, start) => {
    const db = await shop();
    const owner = await db.login(
      'ALTER TABLE orders OWNER TO $role; GRANT ALL ON relaybox_migrations TO $role',
    );
    const login = await db.login(`GRANT ${owner.role} TO $role; ALTER ROLE $role SET role = ${owner.role}`);
    const release = await db.hold('SELECT FROM orders');
    const error = await db.fail(next(`${start} DO $$ BEGIN ${ADD_ONE} COMMIT; ${NOTE} END $$`), login);
    await release();
    expect(error).toMatch(/lock timeout.*safe to repeat.*will start over/);
    expect(await db.value('TABLE orders')).toBe('1,501');
  });

  test('is not repeated if it catches the cancel, and commits only at its end', async () => {
    const db = await shop();
    await db.sql('CREATE SEQUENCE tries');
    const release = await db.hold('SELECT FROM orders');
    const block = `DO $$ BEGIN IF nextval('tries') = 1 THEN COMMIT; END IF; ${ADD_ONE}
      BEGIN ${NOTE} EXCEPTION WHEN query_canceled THEN NULL; END; END $$`;
    expect(await db.fail(next(block))).toContain('not tried again');
    await release();
    expect(await db.value('TABLE orders')).toBe('1,501');
  });

  test('is tried again if it has not committed yet', async () => {
    const db = await shop(onOwnServer);
    await db.sql('CREATE SEQUENCE tries');
    const release = await db.hold('SELECT FROM orders');
    // The first try only shows that the block needs to run outside a transaction.
    const block = `DO $$ BEGIN ${ADD_ONE} IF nextval('tries') > 1 THEN ${NOTE} END IF; COMMIT; END $$`;
    await Promise.all([db.deploy(next(block)), db.passRequest(release)]);
    expect(await db.value('TABLE orders')).toBe('1,501,');
  });
});

describe.each([
  ['catches every error', ADD_ONE + SWALLOWS],
  ['commits', `DO $$ BEGIN COMMIT; ${ADD_ONE} ${NOTE} END $$`],
])('a block that %s holds up no request, and is not recorded', (_, sql) => {
  test('if the watching session is silent', async () => {
    const db = await shop();
    const proxy = await tcpProxy(db.url);
    onTestFinished(() => proxy.close());
    proxy.silenceAfter('waitstart');
    const release = await db.hold('SELECT FROM orders');
    await db.fail(next(sql), proxy);
    expect(await db.value('TABLE orders')).toBe('1,500');
    await release();
    await db.deploy(next(sql));
    expect(await db.value('TABLE orders')).toBe('1,501,');
  });
});

describe("a file's own limit", () => {
  test.each([
    `SET lock_timeout = '1min'; ${NOTE}`,
    `DO $$ BEGIN SET LOCAL lock_timeout TO '1 min'; ${NOTE} END $$`,
    `DO $$ DECLARE n text = '1min'; BEGIN PERFORM set_config('lock_timeout', n, true); ${NOTE} END $$`,
    `CREATE FUNCTION f() RETURNS void SET lock_timeout = '1.5min' LANGUAGE sql AS '${NOTE}'; SELECT f()`,
    `CREATE PROCEDURE p() LANGUAGE plpgsql AS $$ BEGIN COMMIT; SET lock_timeout = 60000; ${NOTE} END $$; COMMIT; CALL p()`,
    `CREATE FUNCTION "Deep"() RETURNS void SET lock_timeout = '1min' LANGUAGE sql AS '${NOTE}'; CREATE TABLE t ();
     CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM "Deep"(); RETURN NULL; END';
     CREATE TRIGGER t AFTER INSERT ON t EXECUTE FUNCTION f(); INSERT INTO t DEFAULT VALUES`,
    `CREATE FUNCTION f() RETURNS trigger SET lock_timeout = '1min' LANGUAGE plpgsql AS 'BEGIN ${NOTE} RETURN NULL; END';
     CREATE TABLE t (); CREATE CONSTRAINT TRIGGER t AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f();
     INSERT INTO t DEFAULT VALUES`,
  ])('lets it wait longer: %s', async (sql) => {
    const db = await shop();
    const release = await db.hold('SELECT FROM orders');
    await Promise.all([db.deploy(next(sql)), db.waits(3.5).then(release)]);
    expect(await db.value('TABLE orders')).toBe('1,500,');
  });

  test('can be caught, as in psql', async () => {
    const db = await shop();
    const release = await db.hold('SELECT FROM orders');
    await db.deploy(next(`SET lock_timeout = '50ms'; ${SWALLOWS} ${ADD_ONE}`));
    await release();
    expect(await db.value('TABLE orders')).toBe('1,501');
  });
});

test.each([
  ['', '3001ms'],
  ['SET lock_timeout = 0;', '3001ms'],
  ['-- transaction:false\nSET lock_timeout TO 0;', '3001ms'],
  ["SELECT set_config('lock_timeout', '0', true);", '3001ms'],
  ['RESET ALL;', '3001ms'],
  ['CREATE INDEX CONCURRENTLY ON orders (cents);', '3001ms'],
  ["SET lock_timeout = '5s'; COMMIT;", '5s'],
  ["SET lock_timeout = '5s'; CREATE INDEX CONCURRENTLY ON orders (cents);", '5s'],
])("the server's own limit after %j is %s", async (start, limit) => {
  const db = await stage();
  await db.sql(`ALTER DATABASE ${db.name} SET lock_timeout = '1h'`);
  await db.deploy(next(`${start} CREATE TABLE seen AS SELECT current_setting('lock_timeout')`));
  expect(await db.value('TABLE seen')).toBe(limit);
});

test('files run on a server that hides its catalogs, with a warning', async () => {
  const db = await stage('REVOKE SELECT ON pg_locks, pg_shdepend, pg_proc FROM PUBLIC');
  const login = await db.login('GRANT CREATE ON SCHEMA public TO $role');
  const block = 'DO $$ BEGIN COMMIT; PERFORM pg_sleep(0.6); CREATE TABLE t AS SELECT 1; END $$';
  const [warning] = await db.warnings({ '1.sql': block }, login);
  expect(warning.message).toContain('pg_locks');
  expect(await db.value('TABLE t')).toBe('1');
});
