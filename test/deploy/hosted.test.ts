import { App, Stack, aws_secretsmanager as secrets } from 'aws-cdk-lib';
import pg from 'pg';
import { afterAll, afterEach, beforeEach, expect, inject, onTestFinished, test } from 'vitest';
import { Database, Relaybox, type SecretDatabaseOptions } from '../../infra/index.ts';
import { borrow } from '../../shared/engines/postgres/driver/connection.ts';
import { connect } from '../../shared/engines/postgres/driver/connections.ts';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { MigrationLock } from '../../shared/engines/postgres/schema/lock.ts';
import { migrate } from '../../shared/engines/postgres/schema/migrate.ts';
import { startHandlers } from '../../shared/host/postgres.ts';
import { migrateFor } from '../../shared/lambda/functions/migrate.ts';
import { inboxHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { connectionSettings } from '../../shared/lambda/settings/database.ts';
import { readSettings, type Settings } from '../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../shared/testing/events.ts';
import { createDatabase, type TestDatabase } from '../support/database.ts';
import { adminEngine } from '../support/engine/lambda.ts';
import { everyFunction, order } from '../support/engine/tour.ts';
import { serveSecrets } from '../support/secrets-manager.ts';
import { until } from '../support/until.ts';
import { watchWarnings } from '../support/warnings.ts';
import { startPgBouncer } from './pgbouncer.ts';

const pooler = await startPgBouncer(inject('postgresUrl'));
afterAll(() => pooler.stop());

let db: TestDatabase;
/** The application's other clients. They keep several sessions in the pool. */
let others: pg.Pool;

beforeEach(async () => {
  db = await createDatabase();
  await serveSecrets(() => `${db.url}?sslmode=require`);
  const connectionString = Object.assign(new URL(db.url), { host: `localhost:${pooler.port}` }).href;
  others = new pg.Pool({ connectionString, ssl: { ca: pooler.ca } });
  await inEachSession('1');
});

afterEach(async () => {
  await Promise.all([closeConnections(), others.end()]);
  await db.drop();
});

async function inEachSession(expression: string): Promise<unknown[]> {
  const ask = () => others.query(`SELECT ${expression} AS value, pg_sleep(0.3)`);
  return (await Promise.all(Array.from({ length: 6 }, ask))).map(({ rows }) => rows[0].value);
}

/** The settings that the construct gives to a kind of function. */
function deployed(
  role: Parameters<Relaybox['logins']['settings']>[0],
  change: Partial<SecretDatabaseOptions> = {},
): Settings {
  const stack = new Stack(new App(), 'Shop');
  const arn = 'arn:aws:secretsmanager:us-east-1:123456789012:secret:url-AbCdEf';
  const database = Database.fromSecret(secrets.Secret.fromSecretCompleteArn(stack, 'Url', arn), {
    hostname: 'localhost',
    port: pooler.port,
    databaseName: new URL(db.url).pathname.slice(1),
    proxy: true,
    ca: pooler.ca,
    ...change,
  });
  const { logins } = new Relaybox(stack, 'Relaybox', { source: 'shop', database });
  return readSettings({
    RELAYBOX_DATABASE: stack.resolve(logins.settings(role)),
    RELAYBOX_INBOX_SOURCE: 'shop',
  });
}

const migrateFunction = (change?: Partial<SecretDatabaseOptions>) =>
  migrateFor(adminEngine)({ settings: deployed('migrate', change) });

async function advisoryLocks(): Promise<number | null> {
  const here = 'database = (SELECT oid FROM pg_database WHERE datname = current_database())';
  return (await db.pool.query(`SELECT FROM pg_locks WHERE locktype = 'advisory' AND ${here}`)).rowCount;
}

test('a message goes all the way with a URL secret, a private CA and a transaction pooler', async () => {
  await migrateFunction()({});
  const { producer, relay, ingest, handler } = everyFunction((role) => deployed(role));
  await producer([order()], lambdaContext());
  await relay({});
  await ingest(sqsEvent(order()));
  await handler({});
  for (const table of ['outbox_messages', 'inbox_messages'])
    expect((await db.pool.query(`SELECT FROM ${table} WHERE state = 2`)).rowCount).toBe(1);
});

test('the server is refused without its CA, and under another name', async () => {
  await expect(migrateFunction({ ca: undefined })({})).rejects.toMatchObject({
    cause: { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' },
  });
  await expect(migrateFunction({ hostname: '127.0.0.1' })({})).rejects.toMatchObject({
    cause: { code: 'ERR_TLS_CERT_ALTNAME_INVALID' },
  });
});

test('a migration through the pooler leaves no lock and no setting in its sessions', async () => {
  await migrateFunction()({});
  // With a row in the table, the repair builds its index concurrently, beside the transaction that holds the lock.
  await everyFunction((role) => deployed(role)).producer([order()], lambdaContext());
  const { rows } = await db.pool.query(
    "SELECT indexname FROM pg_indexes WHERE tablename = 'outbox_messages' AND indexdef ~ 'WHERE'",
  );
  await db.pool.query(`DROP INDEX "${rows[0].indexname}"`);
  expect((await migrateFunction()({}, lambdaContext())).applied).toHaveLength(1);

  expect(await advisoryLocks()).toBe(0);
  const timeouts = await inEachSession(
    "current_setting('statement_timeout') || current_setting('lock_timeout')",
  );
  expect(new Set(timeouts)).toEqual(new Set(['00']));
});

test.each([false, true].flatMap((rotates) => [1, 2, 5].map((sessions) => ({ rotates, sessions }))))(
  'a pooler that is given as the direct address is found out (rotates: $rotates, sessions: $sessions)',
  async ({ rotates, sessions }) => {
    const { port, ca, stop } = await startPgBouncer(inject('postgresUrl'), rotates);
    const url = `${Object.assign(new URL(db.url), { host: `localhost:${port}` }).href}?sslmode=require`;
    const source = connect({ url }, { ca, max: 5 });
    onTestFinished(() => source.end().then(stop));
    const limits = { idleMs: 60_000, lockMs: 60_000, statementMs: 60_000 };
    const open = await Promise.all(Array.from({ length: sessions }, () => source.begin(limits)));
    for (const transaction of open) await transaction.rollback();

    const connection = await borrow(source);
    const lock = new MigrationLock(source, connection, 'public');
    expect([await lock.take(1), lock.pooled]).toEqual([true, true]);
    await lock.release();
    connection.release();
  },
);

test('a pooled and a direct migration keep each other out', async () => {
  const sources = [
    connect(connectionSettings(deployed('migrate').database, 'postgres')),
    connect(connectionSettings(deployed('migrate').database, 'postgres')),
    connect({ url: db.url }),
  ];
  onTestFinished(async () => void (await Promise.all(sources.map((source) => source.end()))));
  const reports = await Promise.all(sources.map((source) => migrate(source, postgresNames({}))));
  expect(reports.filter(({ applied }) => applied.length > 0)).toHaveLength(1);
});

test('a migration that fails in the pooler releases its lock', async () => {
  await db.pool.query('CREATE VIEW outbox_messages AS SELECT 1');
  await expect(migrateFunction()({})).rejects.toMatchObject({ code: 'RELAYBOX_SCHEMA' });
  expect(await advisoryLocks()).toBe(0);
});

test('only the migration uses the direct address', async () => {
  // Without TLS the pooler refuses every client, so this migration can succeed only by going around it.
  const direct = {
    migrationHostname: '127.0.0.1',
    migrationPort: Number(new URL(db.url).port),
    tls: false,
    ca: undefined,
  };
  expect((await migrateFunction(direct)({})).applied).not.toEqual([]);
  expect(deployed('relay', direct).database).toMatchObject({ host: 'localhost', port: pooler.port });
});

test('with RELAYBOX_NOTIFY, a host behind the pooler warns once and polls, and a producer there still notifies', async () => {
  await migrate(db.pool, postgresNames());
  const warnings = watchWarnings();
  const aboutNotify = () => warnings().filter((warning) => warning.includes('RELAYBOX_NOTIFY'));
  // Without `proxy`, the host has to find the pooler out by itself.
  const settings = { ...deployed('migrate', { proxy: false }), notify: true };
  const [handled, heard]: [string[], unknown[]] = [[], []];
  const handlers = ['a', 'b'].map((messageType) =>
    inboxHandler({ messageType, settings }, ({ id }) => void handled.push(id)),
  );
  const host = await startHandlers({ handlers, pollSeconds: 0.1, stopOnSignals: false });
  const direct = await db.pool.connect();
  try {
    await direct.on('notification', ({ payload }) => heard.push(payload)).query('LISTEN relaybox');
    await until(aboutNotify, (found) => found.length > 0);
    await withTransaction(
      ({ inbox }) => inbox.add({ source: 'app', id: '1', messageType: 'a', payload: {} }),
      { settings },
    );
    await until(() => handled.length && heard.length, Boolean);
    expect(aboutNotify()).toEqual([expect.stringContaining('It polls instead')]);
    expect(new Set(await inEachSession('EXISTS (SELECT pg_listening_channels())'))).toEqual(new Set([false]));
  } finally {
    direct.release(true);
    await host.stop();
  }
});
