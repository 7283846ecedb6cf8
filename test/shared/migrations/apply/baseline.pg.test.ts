import { describe, expect, test } from 'vitest';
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

describe("another tool's history", () => {
  const [ORDERS, UPDATE] = Object.values(SHOP);
  const [A, B] = ['20260101090000_a', '20260301090000_b'];
  const PRISMA = { [`${A}/migration.sql`]: ORDERS, [`${B}/migration.sql`]: UPDATE };
  const FLYWAY = { 'V1__a.sql': ORDERS, 'V1_10__b.sql': UPDATE };
  const all = (files: object) => ({ baseline: Object.keys(files).at(-1) });
  const prisma = (...names: string[]) => `CREATE TABLE _prisma_migrations AS
    SELECT migration_name, to_timestamp(n) AS finished_at, NULL::timestamptz AS rolled_back_at
    FROM unnest('{${names}}'::text[]) WITH ORDINALITY AS run (migration_name, n);`;
  const prismaWith = (change: string) =>
    `${prisma(A, B)} UPDATE _prisma_migrations SET ${change} WHERE migration_name = '${B}'`;
  /** Each row is a type, a version and a script. */
  const flyway = (...rows: string[]) => `CREATE TABLE flyway_schema_history AS
    SELECT installed_rank, part[1] AS type, part[2] AS version, part[3] AS script, part[4] IS NULL AS success
    FROM unnest('{${rows}}'::text[]) WITH ORDINALITY AS run (line, installed_rank), string_to_array(line, ' ') AS part;`;
  const [V1, V2, V3] = ['SQL 1 V1__a.sql', 'SQL 1.10 V1_10__b.sql', 'SQL 2 V2__c.sql'];

  test.each([
    ['Prisma is behind', PRISMA, prisma(A), `lacks ${B}`],
    ["Prisma's last file failed", PRISMA, prismaWith('finished_at = NULL'), `lacks ${B}`],
    ['Prisma rolled it back', PRISMA, prismaWith('rolled_back_at = now()'), `lacks ${B}`],
    ['Prisma is ahead', PRISMA, prisma(A, B, '20260401090000_c'), 'lists 20260401'],
    ['Prisma is ahead by a merged file', PRISMA, prisma(A, B, '20260201090000_c'), 'lists 20260201'],
    ['Flyway is behind', FLYWAY, flyway(V1), 'lacks V1_10'],
    ["Flyway's last file failed", FLYWAY, flyway(V1, `${V2} failed`), 'lacks V1_10'],
    ['Flyway undid it', FLYWAY, flyway(V1, V2, 'UNDO_SQL 1.10 U1_10__b.sql'), 'lacks V1_10'],
    ['Flyway is ahead', FLYWAY, flyway(V1, V2, V3), 'lists V2__c'],
    ['Flyway is ahead, after its own baseline', FLYWAY, flyway('BASELINE 1 x', V2, V3), 'lists V2__c'],
  ])('refuses a baseline if %s, until the history is renamed', async (_, files, history, problem) => {
    const db = await stage(TABLES + history);
    const error = await db.fail(files, all(files));
    expect(error).toContain(problem);
    await db.obey(error);
    expect(await db.deploy(files, all(files))).toEqual([]);
  });

  test.each([
    ['Prisma ran the files in another order', PRISMA, prisma(B, A)],
    ['Prisma has squashed them', { '0_all/migration.sql': TABLES }, prisma(A, B, '0_all')],
    ['Flyway began at its own baseline', FLYWAY, flyway('BASELINE 1.9 x', V2)],
    ['Flyway knows a version by another name', FLYWAY, flyway('SQL 001.0 V001_0__old.sql', V2)],
    ['Flyway has deleted a later file', FLYWAY, flyway(V1, V2, V3, 'DELETE 2 V2__c.sql')],
    ["it is another service's", FLYWAY, flyway('SQL 1 V1__other.sql')],
    ['the table has other columns', PRISMA, 'CREATE TABLE _prisma_migrations ()'],
  ])('accepts a baseline if %s', async (_, files, history) => {
    const db = await stage(TABLES + history);
    expect(await db.deploy(files, all(files))).toEqual([]);
  });

  test("is taken from the schema of the files' tables, although a neighbour's begins with the same name", async () => {
    const db = await stage(
      `${flyway(V1)} CREATE SCHEMA billing; SET search_path = billing; ${TABLES} ${flyway(V1, V2)}`,
    );
    await db.sql(`ALTER DATABASE ${db.name} SET search_path = billing, public`);
    expect(await db.deploy(FLYWAY, all(FLYWAY))).toEqual([]);
  });

  test("keeps a merged file from running twice, if the tool had run it before the baseline's", async () => {
    const db = await stage(TABLES + prisma(A, '20260201090000_c', B));
    await db.deploy(PRISMA, all(PRISMA));
    const merged = { ...PRISMA, '20260201090000_c/migration.sql': 'DELETE FROM orders' };
    await db.obey(await db.fail(merged));
    expect(await db.deploy(merged)).toEqual([]);
    expect(await db.value(CENTS)).toBe('500');
  });

  test('is ignored if the login cannot read it, and once Relaybox has a record', async () => {
    const db = await stage(TABLES + prisma(A));
    const login = await db.login('GRANT CREATE ON SCHEMA public TO $role');
    expect(await db.deploy(PRISMA, { ...all(PRISMA), ...login })).toEqual([]);
    expect(await db.deploy(PRISMA, { ...all(PRISMA), id: 'Tables2' })).toEqual([]);
  });

  test('accepts only the file that sorts last today, and names it', async () => {
    const db = await stage(TABLES + prisma(A, B, '20260625_c'));
    const files = { ...PRISMA, '20260625_c/migration.sql': 'DELETE FROM orders' };
    const byNumber = { baseline: `${B}/migration.sql` };
    expect(await db.fail(files, byNumber)).toContain("baseline: '20260625_c/migration.sql'");
    expect(await db.warnings(files, { baseline: '20260625_c/migration.sql' })).toEqual([]);
    expect(await db.deploy(files)).toEqual([]);
  });

  test("does not let a baseline skip a journal's last file", async () => {
    const db = await stage(TABLES);
    const entries = ['010_orders', '020_cents', '015'].map((tag) => ({ tag }));
    const files = { ...SHOP, '015.sql': NOTE, 'meta/_journal.json': JSON.stringify({ entries }) };
    expect(await db.fail(files, { baseline })).toContain('is not the last');
  });
});
