import { readFileSync } from 'node:fs';
import pg from 'pg';
import { describe, expect, test } from 'vitest';
import { SHOP, stage } from '../../../support/stage.ts';

const REFUNDS = { ...SHOP, '030.sql': 'SELECT; COMMIT; CREATE TABLE refunds (id serial)' };
const ALTERED = { ...REFUNDS, '040.sql': 'ALTER TABLE refunds ADD note text' };
const OWNERS =
  "SELECT DISTINCT schemaname, tableowner FROM pg_tables WHERE schemaname !~ '^(pg|information)_'";

async function alternatingUsers(forFirst = 'GRANT CREATE ON SCHEMA public TO $role', forClone = '') {
  const db = await stage();
  const first = await db.login(forFirst);
  const clone = await db.login(`GRANT ${first.role} TO $role; ${forClone}`, `${first.role}_clone`);
  return { db, first, clone };
}

test("what the clone deploys belongs to the first user, also beside the clone's own requests", async () => {
  const { db, first, clone } = await alternatingUsers();
  const request = new pg.Client(clone.url);
  await request.connect();
  await request.query('CREATE TEMP TABLE cart (); SELECT lo_create(0)');
  expect(await db.warnings(REFUNDS, clone).finally(() => request.end())).toEqual([]);
  expect(await db.value(OWNERS)).toBe(`public,${first.role}`);
  expect(await db.deploy(ALTERED, first)).toEqual(['040.sql']);
});

test('a clone that owns a table can still change it, and both users are warned until the fix has run', async () => {
  const { db, first, clone } = await alternatingUsers();
  await db.deploy(REFUNDS, first);
  await db.sql(`ALTER TABLE refunds OWNER TO ${clone.role}`);
  const warnings = await db.warnings(ALTERED, first);
  expect(await db.warnings(ALTERED, clone)).toEqual(warnings);
  expect(await db.value('SELECT count(note) FROM refunds')).toBe('0');
  await db.deploy({ '1.sql': warnings[0].fix }, { ...clone, id: 'Repair1' });
  expect(await db.warnings(ALTERED, clone)).toEqual([]);
  expect(await db.value(OWNERS)).toBe(`public,${first.role}`);
});

test.each([
  ['has another default schema', 'GRANT CREATE ON SCHEMA public TO $role; CREATE SCHEMA AUTHORIZATION $role'],
  ['may not create tables', 'REVOKE CREATE ON SCHEMA public FROM PUBLIC'],
])('the clone stays itself, with a warning, if the first user %s', async (_, setup) => {
  const { db, clone } = await alternatingUsers(setup, 'GRANT CREATE ON SCHEMA public TO $role');
  expect(await db.warnings(REFUNDS, clone)).toHaveLength(1);
  expect(await db.value(OWNERS)).toBe(`public,${clone.role}`);
});

test("the manual's cure for a function of your own gives old and new tables to the first user, and can be undone", async () => {
  const { db, first, clone } = await alternatingUsers();
  const page = readFileSync('docs/migrations.md', 'utf8');
  const [, cure, undo] = /```sql(\nREASSIGN.*?)```.*undo that, run `(.*?)`/s.exec(page);
  async function asClone(sql: string) {
    const client = new pg.Client(clone.url);
    await client.connect();
    return await client.query(sql.replaceAll('app', first.role)).finally(() => client.end());
  }
  for (const sql of ['CREATE TABLE a ()', cure, 'CREATE TABLE b ()', undo]) await asClone(sql);
  expect(await db.value(OWNERS)).toBe(`public,${first.role}`);
  expect((await asClone('SELECT current_user')).rows).toEqual([{ current_user: clone.role }]);
});

test.each([
  ['resets its role', 'RESET ROLE; CREATE TABLE t ()', 'ALTER TABLE t ADD n int'],
  ["needs the clone's own rights", 'CREATE TABLE t (); REASSIGN OWNED BY SESSION_USER TO $first', 'TABLE t'],
  ["creates the first user's own schema", 'CREATE SCHEMA $first', 'CREATE TABLE t (); TABLE public.t'],
])('the clone deploys a folder whose first file %s', async (_, one, two) => {
  const { db, first, clone } = await alternatingUsers();
  await db.sql(`GRANT CREATE ON DATABASE ${db.name} TO ${first.role}`);
  expect(await db.deploy({ '1.sql': one.replace('$first', first.role), '2.sql': two }, clone)).toHaveLength(
    2,
  );
});

describe('if the first user has a search path', () => {
  const SCHEMAS = 'GRANT CREATE ON SCHEMA public TO $role; CREATE SCHEMA shop AUTHORIZATION $role';
  const WITH_PATH = `${SCHEMAS}; ALTER ROLE $role SET search_path = shop`;
  const SCHEMA_OF_REFUNDS = "SELECT schemaname FROM pg_tables WHERE tablename = 'refunds'";

  test.each([
    ['for all databases', '', 'shop'],
    [
      'for this database',
      'ALTER ROLE $role SET search_path = public; ALTER ROLE $role IN DATABASE $db SET search_path = shop',
      'shop',
    ],
    [
      "that names the user's schema",
      'CREATE SCHEMA AUTHORIZATION $role; ALTER ROLE $role SET search_path = $role',
      '$role',
    ],
    [
      'that depends on the role',
      'CREATE SCHEMA AUTHORIZATION $role; ALTER ROLE $role SET search_path = "$user"',
      '$role',
    ],
  ])('%s, the clone takes it', async (_, setup, schema) => {
    const { db, first, clone } = await alternatingUsers(WITH_PATH);
    await db.sql(setup.replaceAll('$role', first.role).replace('$db', db.name));
    await db.deploy(SHOP, first);
    await db.deploy(REFUNDS, clone);
    expect(await db.value(OWNERS)).toBe(`${schema.replace('$role', first.role)},${first.role}`);
  });

  test('a clone that owns a table there takes it too', async () => {
    const { db, first, clone } = await alternatingUsers(WITH_PATH);
    await db.deploy(SHOP, first);
    await db.sql(`ALTER TABLE shop.orders OWNER TO ${clone.role}`);
    await db.deploy(REFUNDS, clone);
    expect(await db.value(SCHEMA_OF_REFUNDS)).toBe('shop');
  });

  test("a file's table in the clone's default schema does not move the later files there", async () => {
    const { db, first, clone } = await alternatingUsers(WITH_PATH);
    await db.deploy(SHOP, first);
    await db.sql(`ALTER TABLE shop.orders OWNER TO ${clone.role}`);
    await db.deploy({ ...REFUNDS, '025.sql': 'CREATE TABLE public.audit ()' }, clone);
    expect(await db.value(SCHEMA_OF_REFUNDS)).toBe('shop');
  });

  test.each([
    ['has its own', 'ALTER ROLE $role SET search_path = public'],
    ['may not read it', 'REVOKE SELECT ON pg_settings FROM PUBLIC'],
  ])('a clone that %s keeps its path, and still acts as the first user', async (_, setup) => {
    const { db, first, clone } = await alternatingUsers(WITH_PATH, setup);
    await db.deploy(REFUNDS, clone);
    expect(await db.value(OWNERS)).toBe(`public,${first.role}`);
  });

  test.each([
    ['the first user', ''],
    ['itself', 'CREATE TABLE old (); ALTER TABLE old OWNER TO $role'],
  ])('the clone stays in a schema that it has built as %s', async (_, setup) => {
    const { db, first, clone } = await alternatingUsers(SCHEMAS, setup);
    await db.deploy(SHOP, clone);
    await db.sql(`ALTER ROLE ${first.role} SET search_path = shop, public`);
    await db.deploy(REFUNDS, clone);
    expect(await db.value(SCHEMA_OF_REFUNDS)).toBe('public');
  });
});
