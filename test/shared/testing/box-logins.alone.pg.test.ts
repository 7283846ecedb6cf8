/** The option `logins` of a box. `test/faults/row-security.stack.test.ts` compares its policies with a deployment's. */
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { describe, expect, inject, onTestFinished, test } from 'vitest';
import { query } from '../../../local/database/database.ts';
import { inboxHandler, sqsConsumer, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { cron } from '../../../shared/schedule/index.ts';
import { type TestRelayboxOptions, testRelaybox } from '../../../shared/testing/index.ts';
import { cli } from '../../support/cli.ts';
import { enter, startConsoleProcess } from '../../support/console.ts';
import { urlAs } from '../../support/database.ts';
import { watchWarnings } from '../../support/warnings.ts';

const url = inject('postgresUrl');
const onServer = (sql: string) => query('postgres', url, sql);
const notes = (policy = "USING (tenant = current_setting('app.tenant', true))") => `
  CREATE TABLE notes (id serial, tenant text); INSERT INTO notes (tenant) VALUES ('ann'), ('bob');
  CREATE VIEW recent AS TABLE notes; ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes ${policy};`;
const TENANTS = 'SELECT string_agg(tenant, $$,$$ ORDER BY tenant) AS tenants FROM notes';

async function open(options: TestRelayboxOptions = {}) {
  const box = await testRelaybox({ url, migrations: notes(), logins: true, ...options });
  onTestFinished(() => box.close());
  return box;
}

/** Create it before the box, so that it is dropped after it. */
async function role(attributes = '', name = `role_${randomUUID().slice(0, 8)}`) {
  await onServer(`CREATE ROLE ${name} ${attributes}`);
  onTestFinished(async () => void (await onServer(`DROP ROLE ${name}`)));
  return name;
}

const administrator = async (rights: string) => urlAs(url, await role(`LOGIN PASSWORD 'x' ${rights}`), 'x');
const rolesOf = (boxUrl: string) =>
  onServer(`SELECT FROM pg_roles WHERE starts_with(rolname, '${new URL(boxUrl).pathname.slice(1)}')`);

test("the box's URL obeys a policy, and query does not", async () => {
  const box = await open();
  expect(await query('postgres', box.url, `SET app.tenant = 'ann'; ${TENANTS}`)).toEqual([
    { tenants: 'ann' },
  ]);
  expect(await box.query(TENANTS)).toEqual([{ tenants: 'ann,bob' }]);
});

test('without logins, a box refuses to ignore a policy, and leaves no database behind', async () => {
  let made = '';
  const migrations = [notes(), ({ url }) => (made = new URL(url).pathname.slice(1))];
  await expect(open({ migrations, logins: undefined })).rejects.toThrow(
    'The table notes has row-level security, which your tests would ignore',
  );
  expect(await onServer(`SELECT FROM pg_database WHERE datname = '${made}'`)).toEqual([]);
});

test('without logins, a box starts if no policy can hide a row', async () => {
  const closed = 'CREATE TABLE orders (); ALTER TABLE orders ENABLE ROW LEVEL SECURITY';
  const box = await open({ migrations: [notes('USING (true)'), closed], logins: undefined });
  expect(await query('postgres', box.url, TENANTS)).toEqual([{ tenants: 'ann,bob' }]);
});

test('without logins, a box starts if its administrator obeys the policies', async () => {
  const migrations = [notes(), 'ALTER TABLE notes FORCE ROW LEVEL SECURITY'];
  const box = await open({ url: await administrator('CREATEDB'), migrations, logins: undefined });
  expect(await query('postgres', box.url, TENANTS)).toEqual([{ tenants: null }]);
});

test('with logins: false, the URL is the administrator', async () => {
  const box = await open({ logins: false });
  expect(await query('postgres', box.url, TENANTS)).toEqual([{ tenants: 'ann,bob' }]);
  expect(await rolesOf(box.url)).toEqual([]);
});

test('a table that logins does not list is denied, and a misspelled one is named', async () => {
  const warnings = watchWarnings();
  const box = await open({ migrations: 'CREATE TABLE orders ()', logins: { tables: ['ordres'] } });
  await expect(query('postgres', box.url, 'TABLE orders')).rejects.toThrow('permission denied');
  expect(warnings()).toEqual([expect.stringContaining('The table ordres does not exist')]);
});

test("a consumer, and a handler's separate transaction, act as the login of their function", async () => {
  const prefix = `shop_${randomUUID().slice(0, 8)}`;
  const [handlers, consumers] = [await role('', `${prefix}_handler`), await role('', `${prefix}_consumer`)];
  const box = await open({
    migrations: `${notes(`TO ${handlers} USING (tenant = 'ann')`)} CREATE POLICY other ON notes TO ${consumers} USING (tenant = 'bob')`,
    logins: { prefix, tables: ['notes'], iam: true },
  });
  const seen: unknown[] = [];
  const look = async ({ tx }) => void seen.push((await tx.query(TENANTS)).rows[0].tenants);
  const handler = inboxHandler({ messageType: 'due' }, () => withTransaction(look, { nested: 'separate' }));
  const consumer = sqsConsumer({ consumer: 'mail' }, (_, tools) => look(tools));
  await box.deliver(handler, 'due', {});
  await box.deliver(consumer, 'due', {});
  expect(seen).toEqual(['ann', 'bob']);
  await expect(withTransaction(look, { context: box.context() })).rejects.toThrow('permission denied');
});

test('a write outside tx is still found', async () => {
  const box = await open({ migrations: 'CREATE TABLE orders ()' });
  const pool = new pg.Pool({ connectionString: box.url });
  onTestFinished(() => pool.end());
  const handler = inboxHandler({ messageType: 'due' }, () => pool.query('INSERT INTO orders DEFAULT VALUES'));
  await expect(box.deliver(handler, 'due', {})).rejects.toThrow('outside tx');
});

describe.each([{}, { schema: 'relaybox' }])("with Relaybox's tables at %j", (tables) => {
  const digest = inboxHandler<{ zone: string }>(
    { messageType: 'digest.due', schedule: ({ zone }) => cron('0 7 * * *', zone) },
    async ({ jobKey }, { tx }) => {
      await tx.query("SELECT set_config('app.tenant', $1, true)", [jobKey]);
      await tx.query('INSERT INTO notes (tenant) VALUES ($1)', [jobKey]);
    },
  );

  test('schedules run as time passes, and a broken one is among the failed', async () => {
    const box = await open({ tables });
    const schedules = Object.entries({ ann: 'UTC', bob: 'Nowhere' }).map(([jobKey, zone]) => ({
      messageType: 'digest.due',
      jobKey,
      payload: { zone },
      repeat: true,
    }));
    await withTransaction(({ inbox }) => inbox.add(schedules), { context: box.context() });
    await box.runUntilIdle({ handlers: [digest] });
    await box.advance('1d');
    await box.runUntilIdle({ handlers: [digest] });
    expect(await box.query(TENANTS)).toEqual([{ tenants: 'ann,ann,bob' }]);
    expect(await box.failed()).toMatchObject([{ jobKey: 'bob' }]);
  });

  test("Relaybox's routines keep the owner of its tables, and the inner one is granted to no login", async () => {
    const box = await open({ tables });
    expect(
      await box.query(`SELECT DISTINCT proowner = (SELECT relowner FROM pg_class WHERE relname = 'inbox_messages') AS same
        FROM pg_proc WHERE proname ~ '^relaybox_'`),
    ).toEqual([{ same: true }]);
    const mayCall =
      "SELECT has_function_privilege(oid, 'EXECUTE') AS may FROM pg_proc WHERE proname = 'relaybox_schedule_save'";
    expect(await query('postgres', box.url, mayCall)).toEqual([{ may: false }]);
  });
});

test("the commands and the console work on the box's URL", async () => {
  const box = await open();
  const handler = inboxHandler({ messageType: 'due', maxRetries: 0 }, () => Promise.reject(new Error('No')));
  await box.deliver(handler, 'due', {});
  const commands = [
    'failed',
    'migrate --check',
    'pause --type due --reason test',
    'resume --type due',
    'requeue --all --type due --yes',
    'discard --all --type due --state pending --reason test --yes',
    'erase --all --type due --reason test --yes',
    'status',
    'doctor',
  ];
  for (const command of commands) {
    const { code, stdout, stderr } = await cli([...command.split(' '), '--url', box.url]);
    expect(stdout + stderr, command).not.toMatch(/permission denied|GRANT/);
    if (command !== 'doctor') expect(code, command + stdout + stderr).toBe(0);
  }
  const running = await startConsoleProcess(['--url', box.url]);
  onTestFinished(async () => void (await running.stop()));
  expect(await (await enter(running)).ask({ command: 'status' })).toHaveProperty('lanes');
});

test('boxes share a server and a role, with or without a superuser, and leave no role behind', async () => {
  const warnings = watchWarnings();
  const ordinary = await administrator('CREATEDB CREATEROLE');
  const app = await role(`ADMIN ${new URL(ordinary).username}`);
  const options = {
    migrations: notes(`TO ${app} USING (tenant = 'ann')`),
    logins: { tables: ['notes'], roles: [app] },
  };
  const use = async (server: string) => {
    const box = await testRelaybox({ url: server, ...options });
    const rows = await query('postgres', box.url, TENANTS).finally(() => box.close());
    return [rows, await rolesOf(box.url)];
  };
  for (const result of await Promise.all([url, ordinary, url, ordinary].map(use)))
    expect(result).toEqual([[{ tenants: 'ann' }], []]);
  expect(warnings()).toEqual([]);
});

test.each(['INHERIT', 'NOINHERIT'])(
  'without a superuser, a box closes beside an open pool, and leaves no role behind (%s)',
  async (inherit) => {
    const box = await testRelaybox({
      url: await administrator(`CREATEDB CREATEROLE ${inherit}`),
      logins: true,
    });
    const pool = new pg.Pool({ connectionString: box.url, idleTimeoutMillis: 0 }).on('error', () => {});
    onTestFinished(() => pool.end());
    await pool.query('SELECT');
    await box.close();
    expect(await rolesOf(box.url)).toEqual([]);
  },
);

test('without a superuser, a box waits for a session that it may not end, as that of autovacuum', async () => {
  const server = await administrator('CREATEDB');
  const box = await testRelaybox({ url: server });
  const name = new URL(box.url).pathname.slice(1);
  const visitor = await new pg.Client(new URL(name, url).href).connect();
  onTestFinished(() => visitor.end());
  const refused = `SELECT FROM pg_stat_activity WHERE state = 'idle' AND starts_with(query, 'DROP DATABASE ${name}')`;
  const leave = async () => {
    await expect.poll(() => onServer(refused)).not.toEqual([]);
    await visitor.end();
  };
  await Promise.all([box.close(), leave()]);
  expect(await onServer(`SELECT FROM pg_database WHERE datname = '${name}'`)).toEqual([]);
});

test("a box closes if logins.roles lists the server's login", async () => {
  const server = await administrator('SUPERUSER');
  const box = await testRelaybox({ url: server, logins: { roles: [new URL(server).username] } });
  await box.close();
  expect(await rolesOf(box.url)).toEqual([]);
});

describe('a box that cannot have its logins', () => {
  test('names a role that no migration creates, and leaves no role behind', async () => {
    let made = '';
    const migrations = [notes(), ({ url }) => (made = url)];
    await expect(open({ migrations, logins: { roles: ['of_the_dba'] } })).rejects.toThrow(
      /"of_the_dba" does not exist.*`migrations`/,
    );
    expect(await rolesOf(made)).toEqual([]);
  });

  test('asks for CREATEROLE', async () => {
    await expect(open({ url: await administrator('CREATEDB') })).rejects.toThrow('needs CREATEROLE');
  });

  test('refuses SQL Server before it connects', async () => {
    await expect(open({ url: 'sqlserver://sa:x@127.0.0.1:1/master' })).rejects.toThrow(
      'only with PostgreSQL',
    );
  });

  test.each([
    ['true', 'logins must be true, false or an object'],
    [null, 'logins must be an object'],
    [['notes'], 'logins.0 is unknown'],
    [{ table: ['notes'] }, 'did you mean tables?'],
    [{ roles: 'app' }, 'logins.roles must be a list of roles'],
  ])('refuses the option %j', async (logins, message) => {
    await expect(open({ logins: logins as never })).rejects.toThrow(message);
  });
});
