import { sql as drizzleSql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { DataSource, EntitySchema } from 'typeorm';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { asPool, closeConnections, typeOrmManager } from '../../../shared/lambda/postgres/index.ts';
import { entries } from '../../support/entries.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';

const db = await createMigratedDatabase();
await db.pool.query(`CREATE TABLE orders (id text PRIMARY KEY); CREATE TABLE names (name text);
  INSERT INTO names VALUES ('app.tenant');
  CREATE FUNCTION place(text) RETURNS text LANGUAGE sql AS $$ INSERT INTO orders VALUES ($1) RETURNING id $$`);
beforeEach(() => db.pool.query('DELETE FROM orders; DELETE FROM outbox_messages'));
afterAll(() => closeConnections().then(db.drop));

const [{ run }] = entries(db.url);
const message = (payload: string) => ({ destination: 'orders', messageType: 'order.placed', payload });
const insert = (id: string) => `INSERT INTO orders VALUES ('${id}')`;

async function written(): Promise<string> {
  const { rows } = await db.pool.query(
    "SELECT id FROM orders UNION ALL SELECT payload::json #>> '{}' FROM outbox_messages ORDER BY 1",
  );
  return rows.map(({ id }) => id).join('');
}

/** Runs lines of `sender: SQL` in order and catches every error. Senders are `tx`, `pool`, `outbox`, or a client's name. */
async function script(lines: string): Promise<[committed: boolean, written: string]> {
  const committed = await run(async ({ tx, outbox }) => {
    const pool = asPool(tx);
    const senders = { tx, pool, outbox: { query: (id) => outbox.add(message(id)) } };
    for (const line of lines.split(' | ')) {
      const [name, text] = line.split(': ');
      senders[name] ??= await pool.connect();
      await senders[name].query(text.length === 1 && name !== 'outbox' ? insert(text) : text).catch(() => {});
    }
  });
  return [committed, await written()];
}

describe('overlapping transactions', () => {
  test.each([
    [
      'a read from outside',
      'A: BEGIN | A: a | pool: SELECT count(*) FROM orders | A: ROLLBACK | pool: b',
      'b',
    ],
    [
      'a transaction that has only read',
      'A: BEGIN | B: BEGIN | B: SELECT 1 | A: a | A: ROLLBACK | B: b | B: COMMIT',
      'b',
    ],
    ['writes that came earlier', 'A: BEGIN | A: a | B: BEGIN | B: b | A: COMMIT | B: ROLLBACK', 'a'],
    [
      'a savepoint of the handler around the pool',
      'tx: SAVEPOINT s | pool: a | pool: a | tx: ROLLBACK TO s | pool: b',
      'b',
    ],
    ['a transaction through pool.query', 'pool: BEGIN | pool: a | pool: ROLLBACK | pool: b', 'b'],
    ['a COMMIT after a caught error', 'A: BEGIN | A: a | A: a | A: COMMIT | A: ROLLBACK | tx: b', 'b'],
    [
      'savepoints in one text',
      `tx: SAVEPOINT "S"; ${insert('a')} | tx: ROLLBACK TO "S"; RELEASE "S"; ${insert('b')}`,
      'b',
    ],
    [
      'an add inside the inner of two',
      'A: BEGIN | A: a | B: BEGIN | outbox: b | B: ROLLBACK | A: COMMIT',
      'a',
    ],
  ])('commit when a rollback meets only %s', async (_, lines, kept) => {
    expect(await script(lines)).toEqual([true, kept]);
  });

  test.each([
    ['a write from outside', 'A: BEGIN | pool: a | A: ROLLBACK'],
    ['a write inside a SELECT', "A: BEGIN | pool: SELECT place('a') | A: ROLLBACK"],
    [
      'a lock of another transaction',
      'B: BEGIN | A: BEGIN | B: SELECT pg_advisory_xact_lock(1) | A: ROLLBACK | B: COMMIT',
    ],
    ['a transaction that has committed', 'A: BEGIN | B: BEGIN | B: b | B: COMMIT | A: ROLLBACK'],
    [
      'a write behind a named savepoint',
      'A: BEGIN | A: SAVEPOINT s | pool: a | A: ROLLBACK TO s | A: COMMIT',
    ],
    [
      'a savepoint of the same name',
      'A: BEGIN | B: BEGIN | A: SAVEPOINT s | A: a | B: SAVEPOINT s | A: ROLLBACK TO s | B: COMMIT | A: COMMIT',
    ],
    ['an add that either may have made', 'A: BEGIN | B: BEGIN | outbox: a | A: COMMIT | B: ROLLBACK'],
    [
      'such an add behind a savepoint',
      'A: BEGIN | B: BEGIN | A: SAVEPOINT s | outbox: a | A: ROLLBACK TO s | A: COMMIT | B: COMMIT',
    ],
    ["another transaction's error", 'A: BEGIN | A: SELECT 1 / 0 | pool: a | A: ROLLBACK'],
    ["another transaction's READ ONLY", 'A: BEGIN READ ONLY | B: BEGIN | B: b | B: ROLLBACK | A: COMMIT'],
    [
      'a setting that has no name in its text',
      "A: BEGIN | A: SELECT set_config(name, 'a', true) FROM names | A: COMMIT | pool: a",
    ],
  ])('commit nothing, even if the error is caught, when they meet %s', async (_, lines) => {
    expect(await script(`tx: z | ${lines}`)).toEqual([false, '']);
  });

  test('a loop may leave thousands of savepoints unreleased', async () => {
    const loop = Array.from({ length: 3_000 }, () => 'tx: SAVEPOINT row | tx: SELECT 1').join(' | ');
    expect(await script(`${loop} | tx: a | tx: ROLLBACK TO row | tx: b`)).toEqual([true, 'b']);
  });

  test('Drizzle on bare tx cannot roll back a transaction under a later one', async () => {
    const committed = await run(async ({ tx }) => {
      const orm = drizzle(tx);
      const [first, second] = [Promise.withResolvers(), Promise.withResolvers()];
      const declined = orm.transaction(async (inner) => {
        await inner.execute(drizzleSql.raw(insert('a')));
        first.resolve();
        await second.promise;
      });
      await first.promise;
      const accepted = orm.transaction(async (inner) => {
        await inner.execute(drizzleSql.raw(insert('b')));
        second.reject(new Error('Declined'));
        await Promise.allSettled([declined]);
      });
      await Promise.allSettled([declined, accepted]);
    });
    expect([committed, await written()]).toEqual([false, '']);
  });
});

describe("a nested transaction's settings", () => {
  const SEEN = `SELECT current_setting('app.tenant', true) AS tenant, current_user, session_user,
    current_setting('search_path') AS path, current_setting('statement_timeout') AS timeout,
    current_setting('TimeZone') AS zone, nullif(current_setting('request.jwt.claim.sub', true), '') AS sub`;

  test.each<[string, unknown[]?]>([
    ["SET LOCAL app.tenant = 'inner'"],
    ['SELECT set_config($1, $2, $3)', ['app.tenant', 'inner', 'true']],
    [
      'SELECT set_config(key, value, true) FROM json_each_text($1)',
      ['{"app.tenant":"b","role":"pg_monitor"}'],
    ],
    ["SELECT set_config('request.jwt.claim.' || key, value, true) FROM json_each_text($1)", ['{"sub":"b"}']],
    ["DO $$ BEGIN EXECUTE format('SET LOCAL app.tenant = %L', 'inner'); END $$"],
    ['-- as the user\nSET LOCAL "role" = pg_monitor'],
    ['/* a */ SET LOCAL SESSION AUTHORIZATION pg_monitor'],
    ["SET LOCAL search_path = public; SET LOCAL statement_timeout = '7s'; SET LOCAL TIME ZONE 'Asia/Tokyo'"],
  ])('end with it, and do not reach our own statements: %s', async (text, values) => {
    const seen = [];
    const committed = await run(async ({ tx, outbox }) => {
      const look = async () => seen.push((await tx.query(SEEN)).rows[0]);
      await tx.query(`SET LOCAL app.tenant = 'outer'; SET LOCAL search_path = "$user", "A, b", public`);
      await look();
      await tx.query('BEGIN');
      await tx.query(text, values);
      await outbox.add(message('a'));
      await look();
      await tx.query('COMMIT');
      await look();
    });
    expect([committed, await written()]).toEqual([true, 'a']);
    expect(seen[1]).not.toEqual(seen[0]);
    expect(seen[2]).toEqual(seen[0]);
  });

  test('outlive it if they are for the session, or if it is only a savepoint', async () => {
    let seen: unknown;
    await run(async ({ tx }) => {
      for (const text of [
        'BEGIN',
        "SET app.a = 'a'",
        'COMMIT',
        "SAVEPOINT s; SET LOCAL app.b = 'b'; RELEASE s",
      ])
        await tx.query(text);
      seen = (await tx.query("SELECT current_setting('app.a') || current_setting('app.b') AS both")).rows;
    });
    expect(seen).toEqual([{ both: 'ab' }]);
  });
});

describe('TypeORM', () => {
  const Order = new EntitySchema({ name: 'orders', columns: { id: { type: 'text', primary: true } } });
  const source = new DataSource({ type: 'postgres', entities: [Order] });

  test("locks a row until the handler's transaction ends", async () => {
    await db.pool.query(insert('a'));
    let free: unknown;
    const committed = await run(async ({ tx }) => {
      const orders = (await typeOrmManager(source, tx)).getRepository(Order);
      await orders.findOneOrFail({ where: { id: 'a' }, lock: { mode: 'pessimistic_write' } });
      await orders.createQueryBuilder().setLock('pessimistic_read').getOneOrFail();
      free = (await db.pool.query('SELECT FROM orders FOR UPDATE SKIP LOCKED')).rowCount;
    });
    expect([committed, free]).toEqual([true, 0]);
  });

  test('saves in parallel, goes on after a failed save, and keeps its query runner', async () => {
    const committed = await run(async ({ tx }) => {
      const manager = await typeOrmManager(source, tx);
      await Promise.all([...'ab'].map((id) => manager.save(Order, { id })));
      await expect(manager.save(Order, [{ id: 'c' }, { id: 'c' }])).rejects.toThrow();
      await manager.queryRunner.startTransaction();
      await manager.save(Order, { id: 'd' });
      await manager.queryRunner.rollbackTransaction();
    });
    expect([committed, await written()]).toEqual([true, 'ab']);
  });
});
