/** Settings that change how the catalog prints names, types and constants. */
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import {
  checkSchema,
  migrate,
  migrationSql,
  postgresNames,
} from '../../../../../shared/engines/postgres/index.ts';
import { recorded, releases } from '../../../../releases/releases.ts';
import { createDatabase } from '../../../../support/database.ts';
import { legacySchema } from '../../../../support/legacy-schema.ts';
import { oddSettings } from '../../../../support/odd-settings.ts';
import { runScript } from '../../../../support/script.ts';

const db = await createDatabase({ ...oddSettings, timezone: 'Asia/Jakarta' });
afterAll(() => db.drop());

test('sound tables pass the migration, the startup check and the doctor, and damaged ones do not', async () => {
  const names = postgresNames();
  await db.pool.query(legacySchema);
  const admin = postgresAdmin.connect({ url: db.url }, {}, {});
  onTestFinished(() => admin.end());

  const { applied } = await migrate(db.pool, names);
  expect(applied.filter((step) => step.startsWith('repair'))).toEqual([]);
  await checkSchema(db.pool, names);
  for (const { check, look } of admin.operations.checks) {
    if (['table', 'index', 'sequence', 'privileges', 'vacuum'].includes(check))
      expect(await look()).toEqual([]);
  }

  await db.pool.query('ALTER TABLE outbox_messages ALTER sequence SET DEFAULT 1');
  await expect(checkSchema(db.pool, names)).rejects.toThrow('missing the default');
  expect((await migrate(db.pool, names)).applied).toHaveLength(1);
});

test("the printed script leaves nothing to repair in the first release's tables", async () => {
  const old = await createDatabase(oddSettings);
  onTestFinished(() => old.drop());
  await runScript(old.pool, recorded(releases[0], 'postgres/schema.sql'));
  await runScript(old.pool, migrationSql(postgresNames()));
  expect((await migrate(old.pool, postgresNames())).applied).toEqual([]);
});
