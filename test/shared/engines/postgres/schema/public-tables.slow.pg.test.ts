/** What `logins: true` grants, on a server whose master is no superuser. */
import pg from 'pg';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import type { TableNames } from '../../../../../shared/core/tables.ts';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { urlAs } from '../../../../support/database.ts';
import { master, startRdsLike } from '../../../../support/rds-like.ts';

const server = await startRdsLike();
afterAll(server.stop);
await server.admin.query(`CREATE ROLE tool LOGIN PASSWORD '${master.password}';
  CREATE ROLE relaybox LOGIN PASSWORD '${master.password}' IN ROLE master`);

beforeEach(async () => {
  await server.admin.query('DROP DATABASE app WITH (FORCE)');
  await server.admin.query('CREATE DATABASE app OWNER master');
  await sql('master', 'GRANT CREATE ON SCHEMA public TO tool');
});
const opened: { end(): Promise<void> }[] = [];
afterEach(() => Promise.all(opened.splice(0).map((each) => each.end())));

const app = new URL('app', server.url).href;
const urlOf = (user: string) => (user === 'postgres' ? app : urlAs(app, user, master.password));

async function sql(user: string, text: string): Promise<Record<string, unknown>[]> {
  const client = await new pg.Client(urlOf(user)).connect();
  try {
    return (await client.query(text)).rows;
  } finally {
    await client.end();
  }
}

function adminOf(tables: TableNames, user = 'master') {
  const admin = postgresAdmin.connect({ url: urlOf(user) }, tables, { max: 2 });
  opened.push(admin);
  return admin;
}

async function deploy(tables: TableNames = { schema: 'relaybox' }): Promise<void> {
  const admin = adminOf(tables);
  await admin.migrate({});
  await admin.createLogin({
    for: ['producer'],
    user: 'producer',
    password: master.password,
    publicTables: true,
  });
}

/** The relations in `public` whose every column the producer can read. */
async function readable(): Promise<unknown[]> {
  const rows = await sql(
    'master',
    `SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p', 'v', 'm', 'S')
     AND CASE relkind WHEN 'S' THEN has_sequence_privilege('producer', oid, 'USAGE')
       ELSE has_table_privilege('producer', oid, 'SELECT') END ORDER BY relname`,
  );
  return rows.map(({ relname }) => relname);
}

test('a producer writes your tables and adds messages, but cannot drop a table, read a payload or create a role', async () => {
  await sql(
    'master',
    `CREATE TABLE orders (id serial, n int GENERATED ALWAYS AS IDENTITY); CREATE SEQUENCE numbers;
     CREATE TABLE "Odd ""name""" (); CREATE VIEW recent AS TABLE orders; CREATE MATERIALIZED VIEW totals AS TABLE orders`,
  );
  await deploy();
  await sql(
    'producer',
    `BEGIN; INSERT INTO orders DEFAULT VALUES; UPDATE orders SET id = nextval('numbers'); DELETE FROM "Odd ""name""";
     TABLE recent; TABLE totals; SELECT relaybox.relaybox_add('orders', 'order.placed', '{}'); COMMIT`,
  );
  for (const forbidden of [
    'DROP TABLE orders',
    'TRUNCATE orders',
    'DROP TABLE relaybox.outbox_messages',
    'SELECT payload FROM relaybox.outbox_messages',
    'SELECT payload FROM relaybox.inbox_messages',
    'CREATE ROLE another',
  ])
    await expect(sql('producer', forbidden), forbidden).rejects.toMatchObject({ code: '42501' });
});

test('a later table is granted by the next migration, and not by default privileges', async () => {
  await deploy();
  await sql('master', 'CREATE TABLE invoices ()');
  expect(await readable()).toEqual([]);
  await deploy();
  expect(await readable()).toEqual(['invoices']);
});

test.each<TableNames>([{}, { outboxTable: 'sent', inboxTable: 'x'.repeat(63) }])(
  'no table of a Relaybox in public is granted, nor a view of one, with the names %j',
  async (names) => {
    await adminOf({ ...names, schema: 'public' }).migrate({});
    await deploy();
    await sql(
      'master',
      `CREATE TABLE orders (); CREATE TABLE relaybox_migrations ();
       CREATE VIEW bodies AS SELECT payload FROM relaybox.inbox_messages; CREATE VIEW nested AS TABLE bodies`,
    );
    await deploy();
    expect(await readable()).toEqual(['orders']);
  },
);

test('with its own tables in public, a producer still reads no payload', async () => {
  await sql('master', 'CREATE TABLE orders ()');
  await deploy({ schema: 'public' });
  expect(await readable()).toEqual(['orders', 'outbox_messages_relaybox_seq']);
});

test("the application's tables may have the names of Relaybox's", async () => {
  await sql('master', 'CREATE TABLE outbox_messages (payload text); CREATE TABLE inbox_receipts ()');
  await deploy();
  expect(await readable()).toEqual(['inbox_receipts', 'outbox_messages']);
});

test("another owner's table stops the deployment, until its owner has run the error's statement", async () => {
  await sql('tool', 'CREATE TABLE orders (id serial); GRANT SELECT ON orders TO master');
  for (const name of ['orders', 'orders_id_seq']) {
    const error = await deploy().then(String, String);
    expect(error).toContain(`may not grant public.${name} (of tool)`);
    await sql('tool', error.slice(error.lastIndexOf('GRANT', error.indexOf(' WITH GRANT'))));
  }
  await deploy();
  await sql('producer', 'INSERT INTO orders DEFAULT VALUES');
});

test("an extension's table does not stop it", async () => {
  await sql('postgres', 'CREATE TABLE of_extension (); ALTER EXTENSION plpgsql ADD TABLE of_extension');
  await deploy();
  expect(await readable()).toEqual([]);
});

test('the schema relaybox is not created for a login of that name', async () => {
  await expect(adminOf({ schema: 'relaybox' }, 'relaybox').migrate({})).rejects.toThrow(
    "schema: 'messaging'",
  );
  await adminOf({ schema: 'messaging' }, 'relaybox').migrate({});
  expect(await sql('relaybox', 'SELECT current_schema')).toEqual([{ current_schema: 'public' }]);
});
