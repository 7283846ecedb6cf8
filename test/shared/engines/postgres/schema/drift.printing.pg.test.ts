/** Settings that change how the catalog prints names, types and constants. */
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { checkSchema, migrate, postgresNames } from '../../../../../shared/engines/postgres/index.ts';
import { createDatabase } from '../../../../support/database.ts';
import { legacySchema } from '../../../../support/legacy-schema.ts';

const db = await createDatabase({
  quote_all_identifiers: 'on',
  standard_conforming_strings: 'off',
  datestyle: 'German',
  intervalstyle: 'sql_standard',
  timezone: 'Asia/Jakarta',
  extra_float_digits: '-3',
  bytea_output: 'escape',
});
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
