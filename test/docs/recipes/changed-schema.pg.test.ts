/** A stack whose `tables.schema` changes although its messages have not moved. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { postgresAdmin } from '../../../shared/engines/postgres/admin.ts';
import { migrateFor } from '../../../shared/lambda/functions/migrate.ts';
import { closeConnections, inboxHandler, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { lambdaContext } from '../../../shared/testing/events.ts';
import { createEmptyDatabase } from '../../support/database.ts';
import { blockOf } from '../../support/recipes.ts';

async function database() {
  const db = await createEmptyDatabase();
  onTestFinished(() => closeConnections().then(() => db.drop()));
  const handled: string[] = [];

  function service(schema?: string) {
    const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_SCHEMA: schema });
    const context = () => lambdaContext({ timeoutSeconds: 900 });
    return {
      async migrate(functionVersion: string, event = {}) {
        const handler = migrateFor(postgresAdmin)({ settings });
        await handler(event, { ...context(), functionVersion });
      },
      receive: (id: string, partitionKey?: string) =>
        withTransaction(
          ({ inbox }) => inbox.add({ source: 'orders', id, messageType: 'job', payload: {}, partitionKey }),
          { settings },
        ),
      work: () => inboxHandler({ messageType: 'job', settings }, ({ id }) => handled.push(id))({}, context()),
    };
  }
  return { ...db, service, handled };
}

test('after a deployment with startEmpty, the recipe brings the messages that were left behind', async () => {
  const { service, pool, handled } = await database();
  const [before, after] = [service('relaybox'), service('billing_relaybox')];
  await before.migrate('1');
  await before.receive('done');
  await before.work();
  await before.receive('in both', 'A1');
  await before.receive('behind it', 'A1');
  await before.receive('left');
  await after.migrate('2', { startEmpty: true });
  await after.receive('in both', 'A1');
  await after.work();

  const page = readFileSync('docs/recipes/move-a-service.md', 'utf8');
  const [clause] = /ON CONFLICT[A-Z ]+/.exec(page) ?? [];
  await pool.query(blockOf('move-a-service', 'sql').replace(/^SELECT .*(?=;$)/gm, `$& ${clause}`));
  await after.migrate('$LATEST');

  expect(await after.receive('done')).toMatchObject({ added: false });
  await after.receive('last', 'A1');
  await after.work();
  expect(handled.filter((id) => id !== 'left')).toEqual(['done', 'in both', 'behind it', 'last']);
  expect(handled).toContain('left');
});
