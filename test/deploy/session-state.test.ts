/** Behind PgBouncer, a reset reaches the pooler's other clients. `session-settings.test.ts` has the changed settings. */
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { inboxHandler, type PostgresTx, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import { advisoryLocks, failUnderLock } from '../support/session-locks.ts';
import { startPlainPgBouncer } from './pgbouncer.ts';

/** The pooler has one session. Another client has a setting in it, as PgBouncer's `connect_query` would make one. */
async function sharedSession() {
  const db = await createMigratedDatabase();
  const pooler = await startPlainPgBouncer(db.url, { default_pool_size: 1 });
  const neighbour = new pg.Client(pooler.url);
  await neighbour.connect();
  onTestFinished(async () => {
    await Promise.all([closeConnections(), neighbour.end()]);
    await pooler.stop();
    await db.drop();
  });
  await neighbour.query("SET work_mem = '45MB'");
  const settings = readSettings({ RELAYBOX_DATABASE_URL: pooler.url });

  /** Runs the work as a request and as a job. After each, it answers what the other client finds. */
  async function after(work: (tx: PostgresTx) => Promise<unknown>) {
    await withTransaction(({ tx }) => work(tx), { settings }).catch(() => undefined);
    const afterRequest = await find();
    const job = { source: 'shop', id: 'a', messageType: 'sync', payload: {} };
    await withTransaction(({ inbox }) => inbox.add(job), { settings });
    const options = { settings, messageType: 'sync', maxRetries: 0, parallelism: 1 };
    const { handled } = await inboxHandler(options, (_, { tx }) => work(tx))({});
    expect(await find()).toEqual(afterRequest);
    return { ...afterRequest, handled };
  }
  async function find() {
    const { rows } = await neighbour.query(`SELECT current_setting('work_mem') = '45MB' AS undisturbed,
      concat(current_setting('app.tenant', true), to_regclass('staging'), (SELECT string_agg(name, '') FROM pg_cursors),
        (SELECT string_agg(name, '') FROM pg_listening_channels() AS name)) AS state`);
    return { ...rows[0], locks: await advisoryLocks(db.pool) };
  }
  return after;
}

test.each([
  "SET LOCAL app.tenant = 'acme'; UPDATE outbox_messages SET state = state",
  "SELECT set_config('app.tenant', 'acme', true), pg_advisory_xact_lock(1)",
  "DO $$ BEGIN SET LOCAL app.tenant = 'acme'; UPDATE outbox_messages SET state = state; END $$",
  'SELECT pg_advisory_lock(1)',
  'CREATE TEMP TABLE staging (n int); DECLARE held CURSOR WITH HOLD FOR SELECT 1; LISTEN news',
])("%s leaves nothing, and resets no other client's setting", async (text) => {
  const after = await sharedSession();
  expect(await after((tx) => tx.query(text))).toEqual({ handled: 1, undisturbed: true, state: '', locks: 0 });
});

test.each<[string, (tx: PostgresTx) => Promise<unknown>]>([
  ['throws', (tx) => failUnderLock(tx, "SET app.tenant = 'acme'; SELECT pg_advisory_lock(42)")],
  ['catches the error', (tx) => failUnderLock(tx).catch(() => undefined)],
])('code that %s leaves no advisory lock, and its rollback resets no setting', async (_, work) => {
  const after = await sharedSession();
  expect(await after(work)).toEqual({ handled: 0, undisturbed: true, state: '', locks: 0 });
});
