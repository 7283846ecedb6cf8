/** What the manual lists under "What one connection changes", and its advice. */
import knex, { type Knex } from 'knex';
import { afterAll, expect, test } from 'vitest';
import { asPool, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { watchWarnings } from '../support/warnings.ts';
import { db, settings } from './comparison.ts';

await db.pool.query(`
  CREATE SCHEMA shop;
  CREATE TABLE shop.accounts (balance int UNIQUE DEFERRABLE INITIALLY DEFERRED)`);
const own = knex({ client: 'pg', connection: db.url, searchPath: 'shop' });
afterAll(() => own.destroy());

const accounts = (on: Knex) => on('shop.accounts');
const now = async (on: Knex, clock: string) => (await on.raw(`SELECT ${clock}::text AS at`)).rows[0].at;

async function debit(on: Knex): Promise<void> {
  const { balance } = await accounts(on).forUpdate().first();
  await accounts(on).update({ balance: balance - 10 });
}

/** Each program, with its result or its error's code on a pool, and on `tx`. */
const DIFFERENCES: [string, (on: Knex) => PromiseLike<unknown>, unknown, unknown][] = [
  ['a caught error', (on) => on.raw('SELECT 1 / 0').catch(() => 'caught'), 'caught', 'RELAYBOX_TRANSACTION'],
  [
    "an open transaction's write",
    (on) =>
      on.transaction((inner) =>
        accounts(inner)
          .del()
          .then(() => accounts(on)),
      ),
    [{ balance: 100 }],
    [],
  ],
  [
    'a deferred constraint',
    (on) => on.transaction((inner) => accounts(inner).insert({ balance: 100 })).catch(() => 'caught'),
    'caught',
    '23505',
  ],
  ['now()', async (on) => new Set([await now(on, 'now()'), await now(on, 'now()')]).size, 2, 1],
  ['VACUUM', (on) => on.raw('VACUUM shop.accounts').then(() => 'done'), 'done', '25001'],
  [
    'CONCURRENTLY',
    (on) => on.raw('CREATE INDEX CONCURRENTLY ON shop.accounts (balance)').then(() => 'done'),
    'done',
    '25001',
  ],
  ['searchPath', (on) => on('accounts').pluck('balance'), [100], '42P01'],
  [
    'parallel locks',
    (on) => Promise.all([1, 2, 3].map(() => on.transaction(debit))).then(() => accounts(on).pluck('balance')),
    [70],
    'RELAYBOX_TRANSACTION',
  ],
];

function onTx(program: (on: Knex, tx) => PromiseLike<unknown>): Promise<unknown> {
  return withTransaction(
    async ({ tx }) =>
      await program(
        knex({ client: 'pg', version: '17', connectionPool: asPool(tx), searchPath: 'shop' }),
        tx,
      ),
    { settings },
  );
}

async function outcomeOf(run: () => PromiseLike<unknown>): Promise<unknown> {
  await db.pool.query('DELETE FROM shop.accounts; INSERT INTO shop.accounts VALUES (100)');
  return await run().then(undefined, ({ code }) => code);
}

test.each(DIFFERENCES)('%s differs as the manual says', async (_, program, expectedOnPool, expectedOnTx) => {
  watchWarnings();
  expect(await outcomeOf(() => program(own))).toEqual(expectedOnPool);
  expect(await outcomeOf(() => onTx(program))).toEqual(expectedOnTx);
});

test('its advice works', async () => {
  const read = await outcomeOf(() =>
    onTx(async (on, tx) => {
      await tx.query('SET LOCAL search_path = shop');
      tx.setTypeParser(23, BigInt);
      const before = await now(on, 'clock_timestamp()');
      return [await on('accounts').pluck('balance'), before < (await now(on, 'clock_timestamp()'))];
    }),
  );
  expect(read).toEqual([[100n], true]);
});
