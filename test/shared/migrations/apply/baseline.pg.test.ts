import { expect, test } from 'vitest';
import { migrate, postgresNames } from '../../../../shared/engines/postgres/index.ts';
import { CENTS, NOTE, SHOP, stage } from '../../../support/stage.ts';

const TABLES = Object.values(SHOP).join('');
const baseline = '020_cents.sql';
const listing = (...names: string[]) =>
  `${TABLES} CREATE TABLE pgmigrations AS SELECT unnest('{${names}}'::text[]) AS name`;

test('tables without a record are refused, and a baseline runs only the R__ files', async () => {
  const db = await stage(listing('010_orders', '020_cents', '020_cents.down'));
  const files = { ...SHOP, 'R__v.sql': 'CREATE OR REPLACE VIEW v AS TABLE orders' };
  expect(await db.fail(files)).toMatch(/public\.orders.*baseline: '020_cents\.sql'/);
  expect(await db.deploy(files, { baseline })).toEqual(['R__v.sql']);
  expect(await db.deploy({ ...files, '030.sql': NOTE }, { baseline: '030.sql' })).toEqual(['030.sql']);
  expect(await db.value(CENTS)).toBe('500');
});

test.each([
  ['names an earlier file', TABLES, { '030.sql': NOTE }, /is not the last/],
  ['meets a stage that lacks a table', TABLES, { '015.sql': 'CREATE TABLE "Parcels" ()' }, /lacks .*Parcels/],
  ['meets a stage that is behind', listing('010_orders'), {}, /pgmigrations lacks 020_cents/],
  ['meets a stage that is ahead', listing('010_orders', '020_cents', '030_x'), {}, /lists 030_x/],
])('a baseline that %s records nothing', async (_, before, more, problem) => {
  const db = await stage(before);
  expect(await db.fail({ ...SHOP, ...more }, { baseline })).toMatch(problem);
  expect(await db.value("SELECT to_regclass('relaybox_migrations')")).toBe('');
});

test("a baseline misses no table that the files remove, and ignores another service's pgmigrations", async () => {
  const passing = `CREATE TABLE a (); CREATE TABLE b (); DROP TABLE IF EXISTS a, public.b;
    CREATE TABLE c (); ALTER TABLE c RENAME TO d; CREATE TEMP TABLE e (); -- CREATE TABLE f ();
    CREATE SCHEMA s; CREATE TABLE s.g (); DROP SCHEMA s CASCADE; CREATE TABLE ${'h'.repeat(70)} ();
    CREATE TABLE i (n int) PARTITION BY LIST (n); CREATE TABLE j PARTITION OF i DEFAULT;
    DO $$ BEGIN IF false THEN CREATE TABLE k (); END IF; EXECUTE 'DROP TABLE i'; END $$;`;
  const db = await stage(passing + listing('999_other'));
  expect(await db.deploy({ '001.sql': passing, ...SHOP }, { baseline })).toEqual([]);
});

test.each([
  'SET search_path = shop; DROP TABLE IF EXISTS orders; CREATE TABLE orders ()',
  "SELECT set_config('search_path', 'shop, public', false); DROP TABLE orders; CREATE TABLE orders ()",
  'DO $$ BEGIN DROP TABLE shop.orders; CREATE TABLE "shop" . /* */ ORDERS (); END $$',
  'CREATE TABLE shop.next (); DROP TABLE shop.orders; ALTER TABLE shop.next RENAME TO orders',
])("a table outside the login's path is safe, also with 'none', from: %s", async (sql) => {
  const db = await stage('CREATE SCHEMA shop; CREATE TABLE shop.orders AS SELECT 1');
  for (const baseline of [undefined, 'none'])
    expect(await db.fail({ '1.sql': sql }, { baseline })).toContain('shop.orders');
});

test("'none' runs files that only use another service's table", async () => {
  const db = await stage(TABLES);
  const files = {
    '1.sql': 'CREATE SCHEMA shipping; CREATE TABLE shipping.orders (id int REFERENCES public.orders)',
  };
  expect(await db.fail(files)).toContain("baseline: 'none'");
  expect(await db.deploy(files, { baseline: 'none' })).toEqual(['1.sql']);
});

test("Relaybox's tables and an extension's do not count", async () => {
  const db = await stage('CREATE TABLE units (); ALTER EXTENSION plpgsql ADD TABLE units');
  for (const schema of ['public', 'other']) await migrate(db.pool, postgresNames({ schema }));
  const files = { '1.sql': 'SELECT FROM outbox_messages, other.inbox_messages, units' };
  expect(await db.deploy(files)).toEqual(['1.sql']);
});

test('a baseline also holds for files that name no table', async () => {
  const db = await stage(`${TABLES} CREATE VIEW prices AS TABLE orders`);
  expect(await db.deploy({ '1.sql': 'UPDATE prices SET cents = 0' }, { baseline: '1.sql' })).toEqual([]);
});
