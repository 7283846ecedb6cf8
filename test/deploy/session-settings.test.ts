/** PgBouncer gives each server session a limited role and two settings. No transaction may change them for other clients. */
import { randomUUID } from 'node:crypto';
import middy from '@middy/core';
import pg from 'pg';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { Rejected } from '../../shared/core/errors.ts';
import { startHandlers } from '../../shared/host/postgres.ts';
import {
  inboxBatchHandler,
  inboxHandler,
  type PostgresTx,
  sqsConsumer,
  transactional,
  withTransaction,
} from '../../shared/lambda/postgres/index.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import type { Settings } from '../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../shared/testing/events.ts';
import { order, settingsAt } from '../support/engine/tour.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import { until } from '../support/until.ts';
import { startPlainPgBouncer } from './pgbouncer.ts';

const db = await createMigratedDatabase();
const role = `limited_${randomUUID().slice(0, 8)}`;
await db.pool.query(`CREATE ROLE ${role}; CREATE TABLE effects (pid int DEFAULT pg_backend_pid(), who text DEFAULT current_user);
  GRANT ALL ON ALL TABLES IN SCHEMA public TO ${role}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO ${role};
  GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO ${role}`);
afterAll(async () => {
  await db.pool.query(`DROP OWNED BY ${role}; DROP ROLE ${role}`);
  await db.drop();
});

const LIMITS = "SET statement_timeout = '45min'; SET app.region = 'eu'";
const POOLERS_OWN = { role, timeout: '45min', region: 'eu', tenant: '' };
const SESSION = `SELECT current_user AS role, current_setting('statement_timeout') AS timeout,
  current_setting('app.region', true) AS region, concat(current_setting('app.tenant', true)) AS tenant`;

/** The pooler has one server session, which Relaybox shares with a neighbour. */
async function behindPooler(connectQuery = `SET ROLE ${role}; ${LIMITS}`) {
  await db.pool.query('DELETE FROM effects; DELETE FROM inbox_messages');
  const pooler = await startPlainPgBouncer(db.url, { default_pool_size: 1, connect_query: connectQuery });
  const neighbour = new pg.Client(pooler.url);
  await neighbour.connect();
  onTestFinished(async () => {
    await Promise.all([closeConnections(), neighbour.end()]);
    await pooler.stop();
  });
  const neighbourFinds = async () => (await neighbour.query(SESSION)).rows[0];
  return { url: pooler.url, settings: settingsAt(pooler.url), neighbourFinds };
}

type Work = (tx: PostgresTx) => Promise<unknown>;

/** Notes its session and its role, and then runs the text. */
function noteAnd(text: string): Work {
  return (tx) => tx.query(`INSERT INTO effects DEFAULT VALUES; ${text}`);
}

async function noted(): Promise<{ rows: number; sessions: number; roles: string[] }> {
  const { rows } = await db.pool.query(`SELECT count(*)::int AS rows, count(DISTINCT pid)::int AS sessions,
    array_agg(DISTINCT who) AS roles FROM effects`);
  return rows[0];
}

const THRICE = [1, 2, 3];
const messageType = 'sync';
const job = { messageType, maxRetries: 0, parallelism: 1 };

async function addJobs(count: number): Promise<void> {
  const jobs = Array.from({ length: count }, () => ({ messageType, payload: {} }));
  await withTransaction(({ inbox }) => inbox.add(jobs), { settings: settingsAt(db.url) });
}

async function expectJobs(states: number[]): Promise<void> {
  const { rows } = await db.pool.query('SELECT state FROM inbox_messages');
  expect(rows.map(({ state }) => state)).toEqual(states);
}

/** Each runs the work in three transactions. */
const ENTRIES = {
  async withTransaction(work, settings) {
    for (const _ of THRICE) await withTransaction(({ tx }) => work(tx), { settings });
  },
  async transactional(work, settings) {
    const handler = middy({ timeoutEarlyInMillis: 0 })
      .use(transactional({ settings }))
      .handler((_, { relaybox }) => work(relaybox.tx));
    for (const _ of THRICE) await handler({}, lambdaContext({ timeoutSeconds: 900 }));
  },
  async "inboxHandler's backlog"(work, settings) {
    await addJobs(3);
    await inboxHandler({ ...job, settings }, (_, { tx }) => work(tx))({});
    await expectJobs([2, 2, 2]);
  },
  async inboxBatchHandler(work, settings) {
    await addJobs(6);
    await inboxBatchHandler({ ...job, settings, batchSize: 2 }, (_, { tx }) => work(tx))({});
    await expectJobs([2, 2, 2, 2, 2, 2]);
  },
  async onFailed(work, settings) {
    await addJobs(3);
    const reject = () => Promise.reject(new Rejected('as asked'));
    await inboxHandler(
      { ...job, settings, onFailed: async (_, { tx }) => void (await work(tx)) },
      reject,
    )({});
    await expectJobs([3, 3, 3]);
  },
  async sqsConsumer(work, settings) {
    const consumer = sqsConsumer({ settings }, (_, { tx }) => work(tx));
    for (const _ of THRICE) expect(await consumer(sqsEvent(order()))).toEqual({ batchItemFailures: [] });
  },
  async 'a host'(work, settings) {
    await addJobs(3);
    const handlers = [inboxHandler({ ...job, settings }, (_, { tx }) => work(tx))];
    const host = await startHandlers({ handlers, pollSeconds: 0.1, stopOnSignals: false });
    await until(noted, ({ rows }) => rows === 3).finally(() => host.stop());
    await expectJobs([2, 2, 2]);
  },
} satisfies Record<string, (work: Work, settings: Settings) => Promise<void>>;

describe.each(Object.entries(ENTRIES))('%s', (_, enter) => {
  test.each([
    ["SET app.tenant = 'acme'", ''],
    ["SET app.tenant = 'acme'", '?pgbouncer=true'],
    // After a change of role, a job's COMMIT does not travel with its mark.
    ['SET ROLE NONE', ''],
  ])(
    "commits %s, ends that server session, and leaves others the pooler's settings %s",
    async (text, query) => {
      const { url, neighbourFinds } = await behindPooler();
      await enter(noteAnd(text), settingsAt(url + query));
      expect(await neighbourFinds()).toEqual(POOLERS_OWN);
      expect(await noted()).toEqual({ rows: 3, sessions: 3, roles: [role] });
    },
  );

  test('keeps its server session after SET LOCAL', async () => {
    const { settings, neighbourFinds } = await behindPooler();
    await enter(noteAnd("SET LOCAL app.tenant = 'acme'; SET LOCAL ROLE NONE"), settings);
    expect(await neighbourFinds()).toEqual(POOLERS_OWN);
    expect(await noted()).toEqual({ rows: 3, sessions: 1, roles: [role] });
  });
});

test.each([
  "SELECT set_config('app.tenant', 'acme', false)",
  "DO $$ BEGIN SET app.tenant = 'acme'; END $$",
  'RESET statement_timeout',
  'RESET ALL',
  'SET LOCAL ROLE pg_monitor; RESET ROLE',
])('%s also ends its server session', async (text) => {
  const { settings, neighbourFinds } = await behindPooler();
  await ENTRIES.withTransaction(noteAnd(text), settings);
  expect(await neighbourFinds()).toEqual(POOLERS_OWN);
  expect(await noted()).toEqual({ rows: 3, sessions: 3, roles: [role] });
});

test('RESET ROLE keeps a server session to which the pooler gave no role', async () => {
  const { settings } = await behindPooler(LIMITS);
  await ENTRIES.withTransaction(noteAnd('SET LOCAL ROLE pg_monitor; RESET ROLE'), settings);
  expect(await noted()).toMatchObject({ rows: 3, sessions: 1 });
});

test.each([
  ['a failed statement', 'SELECT 1 / 0'],
  [
    'a failed COMMIT',
    'CREATE TEMP TABLE once (n int UNIQUE INITIALLY DEFERRED); INSERT INTO once VALUES (1), (1)',
  ],
])('a SET that %s rolls back keeps its server session', async (_, failing) => {
  const { settings, neighbourFinds } = await behindPooler();
  const note = noteAnd('');
  const fail = noteAnd(`SET app.tenant = 'acme'; ${failing}`);
  await withTransaction(({ tx }) => note(tx), { settings });

  await expect(withTransaction(({ tx }) => fail(tx), { settings })).rejects.toThrow(/by zero|duplicate key/);
  await addJobs(1);
  await inboxHandler({ ...job, settings }, (_, { tx }) => fail(tx))({});

  await expectJobs([3]);
  await withTransaction(({ tx }) => note(tx), { settings });
  expect(await neighbourFinds()).toEqual(POOLERS_OWN);
  expect(await noted()).toEqual({ rows: 2, sessions: 1, roles: [role] });
});
