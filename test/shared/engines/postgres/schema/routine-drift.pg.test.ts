import { afterAll, expect, test } from 'vitest';
import { migrate, postgresInbox, postgresNames } from '../../../../../shared/engines/postgres/index.ts';
import { migrationSteps } from '../../../../../shared/engines/postgres/schema/migration-steps.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const database = await createMigratedDatabase();
afterAll(() => database.drop());
const { pool } = database;
const names = postgresNames();

async function addDelayed() {
  const client = await pool.connect();
  await client.query('BEGIN');
  const job = { source: 'shop', id: '1', messageType: 'remind', payload: 1, delaySeconds: 60 };
  return await postgresInbox()
    .add(client, job)
    .finally(() => client.release(true));
}

test('a function that an upgrade skipped for its owner is replaced once it has the right one', async () => {
  for (const { version, text } of migrationSteps(names)) if (version === 13) await pool.query(text);
  await pool.query('ALTER FUNCTION relaybox_inbox_add OWNER TO pg_database_owner');
  expect(await migrate(pool, names)).toMatchObject({ applied: [] });
  await expect(addDelayed()).rejects.toThrow('the same owner');

  await pool.query('ALTER FUNCTION relaybox_inbox_add OWNER TO CURRENT_USER');
  await migrate(pool, names);
  expect(await addDelayed()).toMatchObject({ added: true });
});
