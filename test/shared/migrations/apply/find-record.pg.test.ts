import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { postgresNames } from '../../../../shared/engines/postgres/names.ts';
import { exposure } from '../../../../shared/engines/postgres/schema/exposure.ts';
import { NOTE, SHOP, stage } from '../../../support/stage.ts';

const OWN_SCHEMA = 'CREATE SCHEMA AUTHORIZATION $role';
const IN_PUBLIC = 'GRANT CREATE ON SCHEMA public TO $role';
const NEXT = { ...SHOP, '030.sql': NOTE };
const COPIES = "SELECT count(*) FROM pg_tables WHERE tablename = 'orders'";

test("the record stays where it is if the login's path changes", async () => {
  const db = await stage();
  const files = { '001.sql': `CREATE SCHEMA app; ALTER DATABASE ${db.name} SET search_path = app`, ...SHOP };
  await db.deploy(files);
  expect(await db.deploy({ ...files, ...NEXT })).toEqual(['030.sql']);
  expect(await db.value('SELECT count(*) FROM public.relaybox_migrations, app.orders')).toBe('4');
});

test('a login that cannot create or use the record gets the fix', async () => {
  const db = await stage();
  const [first, second] = [await db.login(), await db.login()];
  await db.obey(await db.fail(SHOP, first));
  await db.deploy(SHOP, first);
  await db.obey(await db.fail(SHOP, second));
  expect(await db.deploy(SHOP, second)).toEqual([]);
});

test.each([
  ['without rights', OWN_SCHEMA, OWN_SCHEMA],
  ['that is a superuser', OWN_SCHEMA, 'ALTER ROLE $role SUPERUSER'],
  ['whose schema hides public', IN_PUBLIC, OWN_SCHEMA],
])('a new login %s makes no empty copies of the tables', async (_, before, after) => {
  const db = await stage();
  await db.deploy(SHOP, await db.login(before));
  const next = await db.login(after);
  await db.obey(await db.fail(NEXT, next));
  expect(await db.deploy(NEXT, next)).toEqual(['030.sql']);
  expect(await db.value(COPIES)).toBe('1');
});

test("the manual's steps change the login, and the old one still works", async () => {
  const db = await stage();
  const [old, next] = [await db.login(IN_PUBLIC), await db.login(OWN_SCHEMA)];
  await db.deploy(SHOP, old);
  const [, steps = ''] =
    /# Change the login.*?```sql(.*?)```/s.exec(readFileSync('docs/migrations.md', 'utf8')) ?? [];
  await db.sql(
    steps
      .replaceAll('old_owner', old.role)
      .replaceAll('new_owner', next.role)
      .replace(' app ', ` ${db.name} `),
  );
  expect(await db.deploy(NEXT, next)).toEqual(['030.sql']);
  expect(await db.deploy(NEXT, old)).toEqual([]);
});

test('services with schemas of their own keep their own records under one id', async () => {
  const db = await stage();
  await db.deploy(SHOP);
  await db.deploy({ '010_orders.sql': 'CREATE TABLE parcels ()' }, await db.login(OWN_SCHEMA));
  const tenant = await db.login(`${OWN_SCHEMA}; ALTER ROLE $role SET search_path = $role`);
  await db.deploy(SHOP, { ...tenant, baseline: 'none' });
  expect(await db.deploy(NEXT)).toEqual(['030.sql']);
  expect(await db.value(COPIES)).toBe('2');
});

test('the doctor reports default privileges on the record, until its fix has run', async () => {
  const db = await stage();
  const { role } = await db.login('ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO $role');
  await db.deploy(SHOP);
  const [finding] = await exposure(db.pool, postgresNames());
  expect(finding.what).toContain(`${role} change public.relaybox_migrations`);
  await db.sql(String(/REVOKE.*/.exec(finding.todo)));
  expect(await exposure(db.pool, postgresNames())).toEqual([]);
});
