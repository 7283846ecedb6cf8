import { setImmediate as tick } from 'node:timers/promises';
import pg from 'pg';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { asPool, closeConnections, type PostgresTx } from '../../../../../shared/lambda/postgres/index.ts';
import { entries } from '../../../../support/entries.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const db = await createMigratedDatabase();
await db.pool.query('CREATE TABLE orders (id text PRIMARY KEY)');
beforeEach(() => db.pool.query('DELETE FROM orders; DELETE FROM outbox_messages'));
afterEach(() => vi.restoreAllMocks());
afterAll(() => closeConnections().then(db.drop));

const message = (payload: string) => ({ destination: 'orders', messageType: 'order.placed', payload });
const insert = (tx: PostgresTx, id: string) => tx.query('INSERT INTO orders VALUES ($1)', [id]);

async function written(): Promise<string> {
  const { rows } = await db.pool.query(
    "SELECT id FROM orders UNION ALL SELECT payload::json #>> '{}' FROM outbox_messages ORDER BY 1",
  );
  return rows.map(({ id }) => id).join('');
}

async function nested(tx: PostgresTx, id: string, end: string) {
  await tx.query('BEGIN');
  await insert(tx, id);
  await tx.query(end);
}

/** Opens two transactions as an ORM does, each on a client from the pool. */
async function beginTwo(tx: PostgresTx) {
  const clients = { a: await asPool(tx).connect(), b: await asPool(tx).connect() };
  for (const [id, client] of Object.entries(clients)) await nested(client, id, 'SELECT 1');
  return clients;
}

describe.each(entries(db.url))('the transaction of $name', ({ run }) => {
  test('sends parallel adds and queries to the driver one at a time', async () => {
    let overlaps = 0;
    const committed = await run(async ({ tx, outbox }) => {
      await insert(tx, 'a');
      const { query } = pg.Client.prototype;
      const spy = vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (
        this: { readyForQuery: boolean },
        ...args: unknown[]
      ) {
        if (!this.readyForQuery) overlaps++;
        return Reflect.apply(query, this, args);
      });
      await Promise.all([outbox.add(message('b')), insert(tx, 'c'), outbox.add(message('d'))]);
      spy.mockRestore();
    });
    expect([committed, overlaps, await written()]).toEqual([true, 0, 'abcd']);
  });

  // The test runner fails on an unhandled rejection.
  test('rolls back after a forgotten await, and the process lives', async () => {
    const committed = await run(async ({ outbox }) => {
      for (const id of 'abc') void outbox.add(message(id));
    });
    await tick();
    expect([committed, await written()]).toEqual([false, '']);
  });

  test('runs no queued statement after the handler has thrown', async () => {
    let late: Promise<unknown> | undefined;
    await run(async ({ tx }) => {
      await insert(tx, 'a');
      late = Promise.allSettled([...'bcdef'].map((id) => insert(tx, id)));
      throw new Error('No stock');
    });
    await late;
    expect(await written()).toBe('');
  });

  test('keeps or undoes each nested transaction', async () => {
    await run(async ({ tx }) => {
      await tx.query('/* outer */ START TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE;');
      await nested(tx, 'a', 'END');
      await nested(tx, 'b', 'ROLLBACK WORK');
      await tx.query('COMMIT');
      await Promise.all([nested(tx, 'c', 'COMMIT'), nested(tx, 'd', 'COMMIT')]);
      await nested(tx, 'e', 'ABORT');
      await tx.query('BEGIN READ ONLY');
      await tx.query('COMMIT');
      await insert(tx, 'f');
    });
    expect(await written()).toBe('acdf');
  });

  test.each([
    ['a', 'ROLLBACK', 'b', 'COMMIT', ''],
    ['a', 'COMMIT', 'b', 'ROLLBACK', 'a'],
    ['a', 'COMMIT', 'b', 'COMMIT', 'ab'],
    ['b', 'ROLLBACK', 'a', 'COMMIT', 'a'],
  ] as const)(
    'never undoes the wrong transaction: %s %s, then %s %s',
    async (one, first, other, second, kept) => {
      const committed = await run(async ({ tx }) => {
        const clients = await beginTwo(tx);
        await Promise.allSettled([clients[one].query(first), clients[other].query(second)]);
      });
      expect([committed, await written()]).toEqual([kept !== '', kept]);
    },
  );

  test.each<[string, (tx: PostgresTx) => Promise<unknown>]>([
    ['is left open', (tx) => nested(tx, 'a', 'SELECT 1')],
    [
      'asks for another isolation level',
      (tx) => tx.query('BEGIN ISOLATION LEVEL SERIALIZABLE').then(() => tx.query('COMMIT')),
    ],
    [
      'rolls back beside another',
      (tx) => Promise.allSettled([nested(tx, 'a', 'ROLLBACK'), nested(tx, 'b', 'COMMIT')]),
    ],
    [
      'rolls back beside a plain statement',
      (tx) => Promise.allSettled([nested(tx, 'a', 'ROLLBACK'), insert(tx, 'b')]),
    ],
  ])('commits nothing if a nested transaction %s', async (_, work) => {
    expect(await run(({ tx }) => insert(tx, 'z').then(() => work(tx)))).toBe(false);
    expect(await written()).toBe('');
  });

  test.each(['COMMIT', 'ROLLBACK'])('commits nothing after a caught %s without a BEGIN', async (end) => {
    const work = (tx: PostgresTx) => insert(tx, 'a').then(() => tx.query(end).catch(() => undefined));
    expect([await run(({ tx }) => work(tx)), await written()]).toEqual([false, '']);
  });

  test("commits after a caught ROLLBACK that follows a nested transaction's COMMIT", async () => {
    const work = (tx: PostgresTx) =>
      nested(tx, 'a', 'COMMIT').finally(() => tx.query('ROLLBACK').catch(() => undefined));
    expect([await run(({ tx }) => work(tx)), await written()]).toEqual([true, 'a']);
  });

  test('commits nothing after a query object with a COMMIT', async () => {
    const query = new pg.Query("INSERT INTO orders VALUES ('a'); COMMIT");
    let refusal: unknown;
    const committed = await run(async ({ tx }) => {
      refusal = await new Promise((resolve) => tx.query(query).on('error', resolve).on('end', resolve));
    });
    expect([committed, await written(), String(refusal)]).toEqual([
      false,
      '',
      expect.stringContaining('COMMIT was refused'),
    ]);
  });
});
