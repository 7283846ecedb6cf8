import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { postgresAdmin } from '../../../../shared/engines/postgres/admin.ts';
import { connect } from '../../../../shared/engines/postgres/driver/connections.ts';
import { migrateFor } from '../../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { lambdaContext } from '../../../../shared/testing/events.ts';
import { stopClock } from '../../../support/clock.ts';
import { asAdmin, createDatabase, type TestDatabase, urlAs } from '../../../support/database.ts';
import { serveSecrets } from '../../../support/secrets-manager.ts';
import { tcpProxy } from '../../../support/tcp-proxy.ts';
import { until } from '../../../support/until.ts';

const [app, clone, relay] = ['app', 'app_clone', 'relay'].map((name) => `deployment_${process.pid}_${name}`);
let db: TestDatabase;

beforeEach(async () => {
  db = await createDatabase();
});

afterEach(async () => {
  vi.unstubAllEnvs();
  await closeConnections();
  await db.drop();
  await asAdmin(inject('postgresUrl'), (admin) =>
    admin.query(`DROP ROLE IF EXISTS ${relay}, ${clone}, ${app}`),
  );
});

const migrateAt = (url: string) =>
  migrateFor(postgresAdmin)({ settings: readSettings({ RELAYBOX_DATABASE_URL: url }) });

test('the migration waits for a database that takes no connections yet', async () => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(() => proxy.close());
  proxy.down();
  setTimeout(proxy.heal, 1_000);
  expect((await migrateAt(proxy.url)({}, lambdaContext({ timeoutSeconds: 60 }))).applied).not.toEqual([]);
});

test('the migration gives up on a database that stays away, with the reason', async () => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(() => proxy.close());
  proxy.down();
  await expect(migrateAt(proxy.url)({}, lambdaContext({ timeoutSeconds: 2 }))).rejects.toMatchObject({
    code: 'RELAYBOX_DATABASE_UNAVAILABLE',
  });
});

test('both logins of an alternating rotation can use and migrate what the clone has created', async () => {
  await db.pool.query(`CREATE ROLE ${app} LOGIN CREATEROLE PASSWORD 'x'; CREATE ROLE ${clone} LOGIN PASSWORD 'x' IN ROLE ${app};
    GRANT CREATE ON SCHEMA public TO ${app}`);
  await serveSecrets(() => ({ username: relay, password: 'x' }));
  vi.stubEnv('RELAYBOX_LOGINS', JSON.stringify([{ for: ['relay'], secretArn: 'relay' }]));
  await migrateAt(urlAs(db.url, clone, 'x'))({});
  expect(
    (await db.pool.query(`SELECT FROM pg_shdepend WHERE refobjid = '${clone}'::regrole AND deptype = 'o'`))
      .rowCount,
  ).toBe(0);
  expect(await migrateAt(urlAs(db.url, app, 'x'))({})).toMatchObject({ applied: [] });
});

test("the application's tables are created before the logins that need them", async () => {
  await serveSecrets(() => ({ username: relay, password: 'x' }));
  vi.stubEnv('RELAYBOX_SETUP_SQL', readFileSync('examples/orders/tables.sql', 'utf8'));
  vi.stubEnv(
    'RELAYBOX_LOGINS',
    JSON.stringify([{ for: ['producer'], secretArn: 'producer', tables: ['orders'] }]),
  );
  await migrateAt(db.url)({});
  const { rows } = await db.pool.query("SELECT has_table_privilege($1, 'orders', 'INSERT') AS may", [relay]);
  expect(rows).toEqual([{ may: true }]);
});

test("the application's setup statements may take as long as the invocation", async () => {
  await migrateAt(db.url)({});
  await db.pool.query('CREATE TABLE orders AS SELECT 0 AS total');
  vi.stubEnv('RELAYBOX_SETUP_SQL', 'UPDATE orders SET total = 1');
  const holder = await db.pool.connect();
  await holder.query('BEGIN; LOCK orders');
  const skip = stopClock();
  const migrated = migrateAt(db.url)({}, lambdaContext({ timeoutSeconds: 900 })).then(() => 'done', String);
  const waiting = "SELECT FROM pg_locks WHERE relation = 'orders'::regclass AND NOT granted";
  while ((await holder.query(waiting)).rowCount === 0) await sleep(20);
  skip(600_000);
  await holder.query('COMMIT').finally(() => holder.release());
  expect(await migrated).toBe('done');
  expect((await db.pool.query('SELECT total FROM orders')).rows).toEqual([{ total: 1 }]);
});

test('the server closes an idle session, and the next statement opens another', async () => {
  const { hostname: host, port, username: user, password, pathname } = new URL(db.url);
  const database = connect({
    host,
    port: Number(port),
    user,
    database: pathname.slice(1),
    credentials: { password },
    idleSeconds: 1,
  });
  onTestFinished(() => database.end());
  const { rows } = await database.query('SELECT pg_backend_pid() AS pid');
  await until(
    async () => (await db.pool.query('SELECT FROM pg_stat_activity WHERE pid = $1', [rows[0].pid])).rowCount,
    (count) => count === 0,
  );
  expect((await database.query('SHOW idle_session_timeout')).rows).toEqual([{ idle_session_timeout: '1s' }]);
});
