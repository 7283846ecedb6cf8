/** A rollback calls a version of the migrate function that has passed before. */
import { randomUUID } from 'node:crypto';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { migrateFor } from '../../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { cli } from '../../../support/cli.ts';
import { urlAs } from '../../../support/database.ts';
import { engine } from '../../../support/engine/engine.ts';
import { adminEngine } from '../../../support/engine/lambda.ts';
import { settingsAt } from '../../../support/engine/tour.ts';
import { serveSecrets } from '../../../support/secrets-manager.ts';

const isPostgres = engine.name === 'postgres';
const RECEIPTS = isPostgres ? 'inbox_receipts' : 'InboxReceipts';
const VERSIONS = isPostgres ? 'relaybox_schema_version' : 'RelayboxSchemaVersion';

afterEach(() => void vi.unstubAllEnvs());

/** A stack whose version 2 has passed, with one login. */
async function deployed(variables: Record<string, string> = {}) {
  const db = await engine.createDatabase();
  const sql = (text: string) => db.sql({ postgres: text, sqlserver: text });
  const login = { username: `steps_${randomUUID().slice(0, 8)}`, password: 'Secret-1' };
  onTestFinished(async () => {
    await closeConnections();
    const { username } = login;
    await db.sql({
      postgres: `SET default_transaction_read_only = off; COMMIT; DROP OWNED BY ${username}; DROP ROLE ${username}`,
      sqlserver: `DROP LOGIN ${username}`,
    });
    await db.drop();
  });
  await serveSecrets(() => login);
  const logins = { RELAYBOX_LOGINS: '[{"for":["maintain"],"secretArn":"maintain"}]' };
  for (const [name, value] of Object.entries({ ...logins, ...variables })) vi.stubEnv(name, value);

  async function call(
    version: number | '$LATEST',
    { event = {}, name = 'migrate', region = 'eu-west-1' } = {},
  ) {
    await closeConnections();
    // Without a remaining time, it does not wait for the database.
    const context = {
      functionName: name,
      functionVersion: `${version}`,
      invokedFunctionArn: `arn:aws:lambda:${region}:111122223333:function:${name}:${version}`,
    };
    return await migrateFor(adminEngine)({ settings: settingsAt(db.url) })(event, context);
  }
  await call(2);
  return { db, sql, login, call };
}

/** What the function logs from now on. */
function warnings(): () => string {
  const spies = [vi.spyOn(process.stdout, 'write'), vi.spyOn(process.stderr, 'write')];
  onTestFinished(() => void vi.restoreAllMocks());
  return () => spies.flatMap((spy) => spy.mock.calls.map(([line]) => String(line))).join('');
}

const BOTH: [string, string, RegExp][] = [
  ['a lost table', `DROP TABLE ${RECEIPTS}`, /is missing/],
  ['a table that the setup statements need', 'DROP TABLE plans', /plans/],
  [
    'an interrupted migration of a newer release',
    `UPDATE ${VERSIONS} SET version = version + 900 WHERE step = 'complete'`,
    /newer release/,
  ],
];

const POSTGRES: [string, string, RegExp][] = [
  ["a stranger's table", `ALTER TABLE ${RECEIPTS} OWNER TO pg_monitor`, /pg_monitor/],
  ['a login that has become an administrator', 'ALTER ROLE :login CREATEROLE', /administrator/],
  [
    'a repair of too many rows',
    "DROP FUNCTION relaybox_cancel; UPDATE pg_class SET reltuples = 1e9 WHERE relname = 'outbox_messages'",
    /--max-rows/,
  ],
  [
    'an event trigger',
    `DROP FUNCTION relaybox_cancel;
     CREATE FUNCTION frozen() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'frozen'; END $$;
     CREATE EVENT TRIGGER frozen ON ddl_command_start WHEN TAG IN ('CREATE FUNCTION') EXECUTE FUNCTION frozen()`,
    /frozen/,
  ],
  ['a read-only database', 'ALTER DATABASE :database SET default_transaction_read_only = on', /read-only/],
];

describe.each([...BOTH, ...(isPostgres ? POSTGRES : [])])('%s', (_, damage, reason) => {
  test('stops each deployment and each command, but no rollback', async () => {
    const { db, sql, login, call } = await deployed();
    await sql('CREATE TABLE plans (id int)');
    vi.stubEnv('RELAYBOX_SETUP_SQL', 'SELECT id FROM plans');
    const database = new URL(db.url).pathname.slice(1);
    await sql(damage.replace(':login', login.username).replace(':database', database));

    await expect(call(3)).rejects.toThrow(reason);
    const logged = warnings();
    await call(2);
    expect(logged()).toMatch(new RegExp(`The rollback goes on.*${reason.source}`));

    await expect(call(3)).rejects.toThrow(reason);
    await expect(call(4)).rejects.toThrow(reason);
    await expect(call(2, { event: { command: 'migrate' } })).rejects.toThrow(reason);
    await expect(call('$LATEST')).rejects.toThrow(reason);
    await expect(call(2, { name: 'of-another-stack' })).rejects.toThrow(reason);
    await expect(call(2, { region: 'us-east-1' })).rejects.toThrow(reason);
  });
});

test('a rollback sets up the logins, although an earlier step fails', async () => {
  const { db, sql, login, call } = await deployed();
  const status = () => cli(['status', '--url', urlAs(db.url, login.username, login.password)]);
  await sql(`REVOKE SELECT ON ${isPostgres ? 'inbox_messages' : 'InboxMessages'} FROM ${login.username}`);
  expect(await status()).not.toMatchObject({ code: 0 });
  vi.stubEnv('RELAYBOX_SETUP_SQL', 'SELECT id FROM lost');
  await call(2);
  expect(await status()).toMatchObject({ code: 0 });
});

test('a rollback to a version with startEmpty replaces no table that was lost since', async () => {
  const { sql, call } = await deployed({ RELAYBOX_START_EMPTY: 'true' });
  await sql(`DROP TABLE ${RECEIPTS}`);
  await call(2);
  await expect(sql(`SELECT * FROM ${RECEIPTS}`)).rejects.toThrow(RECEIPTS);
});

test('a deployment passes if it cannot be recorded', async () => {
  const { sql, call } = await deployed();
  await sql(`ALTER TABLE ${VERSIONS} ADD CONSTRAINT closed CHECK (step NOT LIKE 'passed %:3')`);
  const logged = warnings();
  await call(3);
  expect(logged()).toContain('could not be recorded');
});

test('a role that the list lacks is named in the log, and stops no deployment', async () => {
  const { db, login, call } = await deployed({
    RELAYBOX_LOGINS: '[{"for":["handler"],"secretArn":"handler"}]',
  });
  await db.sql({
    postgres: `GRANT pg_monitor TO ${login.username}`,
    sqlserver: `ALTER ROLE db_datareader ADD MEMBER ${login.username}`,
  });
  const logged = warnings();
  await call(3);
  expect(logged()).toMatch(/logins.roles does not list.*"roles":\["(pg_monitor|db_datareader)"\]/);
});
