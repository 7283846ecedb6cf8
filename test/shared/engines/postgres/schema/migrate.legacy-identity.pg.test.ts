import { expect, onTestFinished, test, vi } from 'vitest';
import { handler } from '../../../../../functions/migrate/index.ts';
import { checkSchema, migrate, postgresNames } from '../../../../../shared/engines/postgres/index.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { cli } from '../../../../support/cli.ts';
import { createDatabase, type TestDatabase } from '../../../../support/database.ts';
import { legacySchema } from '../../../../support/legacy-schema.ts';

const names = postgresNames();

test.each<[string, (db: TestDatabase) => Promise<unknown>]>([
  ['option', ({ pool }) => migrate(pool, names, { replaceLegacyIdentity: true })],
  [
    'flag',
    async ({ url }) => (await cli(['migrate', '--replace-legacy-identity', '--json', '--url', url])).json(),
  ],
  [
    'request',
    ({ url }) => {
      vi.stubEnv('RELAYBOX_DATABASE_URL', url);
      return handler({ replaceLegacyIdentity: true }).finally(closeConnections);
    },
  ],
])('the %s replaces the .NET package’s unique index', async (_, replace) => {
  const db = await createDatabase();
  onTestFinished(() => db.drop());
  await db.pool.query(legacySchema);
  expect(await migrate(db.pool, names)).toMatchObject({ legacyIdentity: true });
  expect(await checkSchema(db.pool, names)).toMatchObject({ legacyIdentity: true });

  expect(await replace(db)).toMatchObject({ legacyIdentity: false });
  expect(await checkSchema(db.pool, names)).toMatchObject({ legacyIdentity: false });
});
