import { expect, onTestFinished, test } from 'vitest';
import { closeConnections, createIngest, sqsConsumer } from '../../../shared/lambda/postgres/index.ts';
import { readSettings, type Settings } from '../../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../../shared/testing/events.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';

const SESSIONS = `SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'`;

// The budget counts these two below their pool sizes.
test.each([
  ['ingest', 1, (settings: Settings) => createIngest({ settings })],
  ['a consumer of parallelism 2', 2, (settings: Settings) => sqsConsumer({ settings }, async () => {})],
])('%s opens no more connections than the budget counts', async (_, budgeted, create) => {
  const database = await createMigratedDatabase();
  onTestFinished(async () => {
    await closeConnections();
    await database.drop();
  });
  const sessions = async () => (await database.pool.query(SESSIONS)).rows.map(({ pid }) => pid);
  const before = await sessions();
  const handler = create(
    readSettings({
      RELAYBOX_DATABASE_URL: database.url,
      RELAYBOX_INBOX_SOURCE: 'a',
      RELAYBOX_HANDLER_PARALLELISM: '2',
    }),
  );

  const event = sqsEvent(Array.from({ length: 10 }, (_, payload) => ({ payload })));
  expect(await handler(event, lambdaContext())).toEqual({ batchItemFailures: [] });

  expect((await sessions()).filter((pid) => !before.includes(pid))).toHaveLength(budgeted);
});
