import { afterAll, expect, onTestFinished, test } from 'vitest';
import { query } from '../../../local/database/database.ts';
import { MissingRights } from '../../../local/terminal/missing-rights.ts';
import { connect, migrate, postgresNames } from '../../../shared/engines/postgres/index.ts';
import { createLogin } from '../../../shared/engines/postgres/schema/grants.ts';
import { master, startRdsLike } from '../../support/rds-like.ts';

const { admin, port, stop } = await startRdsLike();
afterAll(stop);
let count = 0;

/** A database that the laptop's check looks at, and to which a master without superuser rights then deploys a login. */
async function service() {
  const name = `service_${++count}`;
  await admin.query(`CREATE DATABASE ${name} OWNER master`);
  const urlOf = (user, password) => `postgres://${user}:${password}@127.0.0.1:${port}/${name}`;
  const url = urlOf(master.username, master.password);
  const db = connect({ url });
  onTestFinished(() => db.end());
  const said: string[] = [];
  const rights = new MissingRights((line) => said.push(line));
  const names = postgresNames({ schema: 'relaybox' });
  return {
    /** Returns what a start or a reload prints. */
    async load(sql, logins = {}, services = [{ schema: 'relaybox' }]) {
      const databases = [{ url, services, functions: ['Migrate'] }];
      await rights.beforeMigrations(databases);
      await migrate(db, names);
      await query('postgres', url, sql);
      const functions = [{ name: 'Migrate', logins: { tables: [], roles: [], namedBySynth: [], ...logins } }];
      await rights.afterMigrations({ functions }, databases);
      return said.splice(0);
    },
    deploy: (logins) => createLogin(db, names, { user: name, password: 'x', for: ['handler'], ...logins }),
    asLogin: (sql) => query('postgres', urlOf(name, 'x'), sql),
    asSuperuser: (sql) => query('postgres', urlOf(admin.user, admin.password), sql),
  };
}

const deniedIn = (lines) => lines.flatMap((line) => /denied" for (.*?)\. /.exec(line)[1].split(', '));

test('what the laptop names is refused to the real login, and works once it is listed', async () => {
  const { load, deploy, asLogin } = await service();
  const logins = { tables: ['orders'], roles: ['writers'] };
  const said = await load(
    `CREATE ROLE writers; CREATE SCHEMA crm;
     CREATE TABLE orders (id serial); CREATE TABLE bird_migrations (id serial); CREATE SEQUENCE numbers;
     CREATE VIEW report AS TABLE orders; CREATE MATERIALIZED VIEW totals AS TABLE orders;
     CREATE TABLE crm."Customer" (id int); CREATE TABLE notes (id serial); GRANT ALL ON crm."Customer", notes TO writers`,
    logins,
  );
  const uses = {
    'crm.Customer': 'TABLE crm."Customer"',
    bird_migrations: 'INSERT INTO bird_migrations DEFAULT VALUES',
    notes_id_seq: 'INSERT INTO notes DEFAULT VALUES',
    numbers: "SELECT nextval('numbers')",
    report: 'TABLE report',
    totals: 'TABLE totals',
  };
  expect(said).toHaveLength(1);
  expect(deniedIn(said)).toEqual(Object.keys(uses));
  await deploy(logins);
  for (const sql of Object.values(uses)) await expect(asLogin(sql)).rejects.toThrow('permission denied');
  await deploy({ ...logins, tables: deniedIn(said) });
  for (const sql of Object.values(uses)) await asLogin(sql);
});

test('what the real login can use, or never needs, is not named', async () => {
  const { load, deploy, asLogin, asSuperuser } = await service();
  await asSuperuser('CREATE TABLE theirs (id int)');
  const logins = { tables: ['orders', 'events'], roles: ['readers'] };
  const sql = `CREATE ROLE readers; CREATE SCHEMA counters; CREATE SEQUENCE counters."it's $$";
    CREATE TABLE orders (id serial, n int GENERATED ALWAYS AS IDENTITY, ref text DEFAULT 'A' || nextval('counters."it''s $$"'));
    CREATE TABLE events (day date) PARTITION BY RANGE (day); CREATE TABLE rest PARTITION OF events DEFAULT;
    CREATE TABLE countries (id serial); GRANT SELECT ON countries TO readers;
    CREATE TABLE rates (n int); GRANT SELECT (n) ON rates TO PUBLIC;
    CREATE EXTENSION citext; CREATE TABLE part (n int); ALTER EXTENSION citext ADD TABLE part;
    CREATE TABLE knex_migrations (id serial); CREATE TABLE refunds (id serial)`;
  expect(await load(sql, { ...logins, namedBySynth: ['refunds'] })).toEqual([]);
  await deploy(logins);
  await asLogin(
    'INSERT INTO orders DEFAULT VALUES; INSERT INTO events VALUES (now()); TABLE countries; TABLE rates',
  );
});

test("Relaybox's own tables are not named after a change of its schema", async () => {
  const { load } = await service();
  await load('SELECT');
  expect(await load('SELECT', {}, [{ schema: 'messaging' }])).toEqual([]);
});

test("another owner's sequence in a default fails no deployment", async () => {
  const { load, deploy, asLogin, asSuperuser } = await service();
  await load('CREATE TABLE orders (id int, ref int)');
  await asSuperuser(`CREATE SEQUENCE ids; CREATE SCHEMA closed; CREATE SEQUENCE closed.ids;
    ALTER TABLE orders ALTER id SET DEFAULT nextval('ids'), ALTER ref SET DEFAULT nextval('closed.ids')`);
  await deploy({ tables: ['orders'] });
  expect(await asLogin('TABLE orders')).toEqual([]);
});

test('row-level security is named only where the real login sees no rows, until a policy admits it', async () => {
  const { load, deploy, asLogin } = await service();
  const logins = { tables: ['bare', 'for_all', 'for_master', 'for_role'], roles: ['tenants'] };
  const tables = logins.tables.map(
    (name) => `CREATE TABLE ${name} AS SELECT 1; ALTER TABLE ${name} ENABLE ROW LEVEL SECURITY;`,
  );
  const policies = `CREATE ROLE tenants; CREATE POLICY p ON for_all USING (true);
    CREATE POLICY p ON for_master TO master USING (true); CREATE POLICY p ON for_role TO tenants USING (true)`;
  expect(await load(tables.join('') + policies, logins)).toEqual([
    expect.stringContaining('no rows of bare, for_master, because'),
  ]);
  await deploy(logins);
  const counts = () =>
    Promise.all(logins.tables.map(async (name) => (await asLogin(`TABLE ${name}`)).length));
  expect(await counts()).toEqual([0, 1, 0, 1]);
  await load('CREATE POLICY q ON bare USING (true); CREATE POLICY q ON for_master USING (true)', logins);
  expect(await counts()).toEqual([1, 1, 1, 1]);
});

test('a reload names only what is new, including what a failed migration has committed', async () => {
  const { load } = await service();
  expect(deniedIn(await load('CREATE TABLE a ()'))).toEqual(['a']);
  await expect(load('BEGIN; CREATE TABLE b (); COMMIT; SELECT 1/0')).rejects.toThrow('zero');
  expect(deniedIn(await load('CREATE TABLE c ()'))).toEqual(['b', 'c']);
  expect(await load('SELECT')).toEqual([]);
});

test('it is silent if a role exists only on AWS, or another service has no logins', async () => {
  const { load } = await service();
  expect(await load('CREATE TABLE a ()', { roles: ['absent'] })).toEqual([]);
  expect(await load('SELECT', {}, [{ schema: 'relaybox' }, { schema: 'other' }])).toEqual([]);
});
