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
      /** Resolves to the migration's warnings. */
      async migrate(functionVersion: string, event = {}) {
        const handler = migrateFor(postgresAdmin)({ settings });
        return (await handler(event, { ...context(), functionVersion })).warnings ?? [];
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

test.each([
  ['changes', 'relaybox', 'billing_relaybox'],
  ['is added', undefined, 'relaybox'],
  ['is removed', 'relaybox', undefined],
])('a later deployment warns once if its schema %s', async (_, from, to) => {
  const { service } = await database();
  await service(from).migrate('1');
  expect(await service(to).migrate('2')).toEqual([
    expect.stringMatching(
      new RegExp(
        `the schema ${from ?? 'public'}\\. .* in ${to ?? 'public'}.*tables\\.schema.*move-a-service`,
      ),
    ),
  ]);
  expect(await service(to).migrate('3')).toEqual([]);
});

test("another service's first deployment, and a migration by hand, get no warning", async () => {
  const { service } = await database();
  expect(await service('first').migrate('2')).toEqual([]);
  expect(await service('second').migrate('1')).toEqual([]);
  expect(await service('third').migrate('$LATEST')).toEqual([]);
  expect(await service('fourth').migrate('2', { command: 'migrate' })).toEqual([]);
});

test('after such a deployment, the recipe brings the messages that were left behind', async () => {
  const { service, pool, handled } = await database();
  const [before, after] = [service('relaybox'), service('billing_relaybox')];
  await before.migrate('1');
  await before.receive('done');
  await before.work();
  await before.receive('in both', 'A1');
  await before.receive('behind it', 'A1');
  await before.receive('left');
  await after.migrate('2');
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
