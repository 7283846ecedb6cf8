import { Logger, runMigrations } from 'graphile-worker';
import { getConstructionPlans } from 'pg-boss';
import { expect, test } from 'vitest';
import { asPool, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { createEmptyDatabase } from '../../support/database.ts';
import { settingsAt } from '../../support/engine/tour.ts';
import { expectMainJob, install, lock, ownedDatabase, urlOf } from './main-job.ts';

test('the main job runs in an empty database', async () => {
  const db = await ownedDatabase(createEmptyDatabase);
  await install(db);
  await expectMainJob(db);
});

test.each([
  ['the owner', 'owner'],
  ['the logins of least privilege', undefined],
] as const)('the main job runs beside graphile-worker and pg-boss, as %s', async (_, login) => {
  const db = await ownedDatabase();
  await runMigrations({ connectionString: urlOf(db, 'owner'), logger: new Logger(() => () => {}) });
  await db.pool.query(getConstructionPlans('pgboss'));
  await install(db);
  await expectMainJob(db, login);
});

test.each(['on', 'off'])('the main job waits for no locked neighbour, with index scans %s', async (scans) => {
  const db = await ownedDatabase();
  await install(db);
  // Without these, the planner evaluates conditions on every row of a catalog.
  for (const plan of ['indexscan', 'bitmapscan', 'nestloop'])
    await db.pool.query(`ALTER DATABASE ${db.name} SET enable_${plan} = ${scans}`);
  await db.pool.query(`ALTER DATABASE ${db.name} SET jit = off`);
  await lock(db, 'deals, crm.outbox_messages, crm.outbox_messages_archive, payroll.inbox_keys');
  await expectMainJob(db);
});

test('a setting that a BEGIN ATOMIC function makes from a table ends with its nested transaction', async () => {
  const db = await ownedDatabase();
  await db.pool.query(`CREATE FUNCTION enter() RETURNS text
    BEGIN ATOMIC SELECT set_config('app.tenant', count(*)::text, true) FROM invoices; END`);
  const after = await withTransaction(
    async ({ tx }) => {
      const client = await asPool(tx).connect();
      for (const text of ['BEGIN', 'SELECT enter()', 'COMMIT']) await client.query(text);
      client.release();
      return await tx.query("SELECT current_setting('app.tenant') AS tenant");
    },
    { settings: settingsAt(db.url) },
  );
  expect(after.rows).toEqual([{ tenant: '' }]);
});
