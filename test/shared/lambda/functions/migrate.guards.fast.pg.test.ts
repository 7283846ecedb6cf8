/** The deployments that a migration stops, because they would lose messages or refuse them. */
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { postgresAdmin } from '../../../../shared/engines/postgres/admin.ts';
import { installations } from '../../../../shared/engines/postgres/schema/installations.ts';
import { migrateFor } from '../../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { lambdaContext } from '../../../../shared/testing/events.ts';
import { cli } from '../../../support/cli.ts';
import { createEmptyDatabase } from '../../../support/database.ts';

afterEach(() => void vi.unstubAllEnvs());

async function database() {
  const db = await createEmptyDatabase();
  onTestFinished(() => closeConnections().then(() => db.drop()));

  /** Calls the migrate function's version, as a trigger does. */
  async function deploy(version: number | '$LATEST', schema: string, variables = {}, event = {}) {
    vi.unstubAllEnvs();
    for (const [name, value] of Object.entries<string>(variables)) vi.stubEnv(name, value);
    const env = { RELAYBOX_DATABASE_URL: db.url, RELAYBOX_SCHEMA: schema, RELAYBOX_SOURCE: 'shop' };
    const context = { ...lambdaContext({ timeoutSeconds: 900 }), functionVersion: `${version}` };
    return await migrateFor(postgresAdmin)({ settings: readSettings(env) })(event, context);
  }
  return { ...db, deploy, schemas: () => installations(db.pool) };
}

const START_EMPTY = { RELAYBOX_START_EMPTY: 'true' };

describe('a later deployment', () => {
  test('stops on a replaced server, until it may start empty', async () => {
    const { deploy, schemas } = await database();
    await expect(deploy(2, 'shop')).rejects.toThrow(/deployed before.*replaced.*startEmpty.*cdk rollback/);
    expect(await schemas()).toEqual([]);
    await deploy(3, 'shop', START_EMPTY);
    await deploy(4, 'shop');
    expect(await schemas()).toEqual(['shop']);
  });

  test('stops there too if its first addMigration brings a new function', async () => {
    const { deploy } = await database();
    await expect(deploy(1, 'shop', { RELAYBOX_MIGRATION_VERSION: '7' })).rejects.toThrow('deployed before');
    await deploy(1, 'shop', { RELAYBOX_MIGRATION_VERSION: '1' });
  });

  test('stops if its schema has changed, names the old one, and can be rolled back', async () => {
    const { deploy, schemas } = await database();
    await deploy(1, 'old');
    await expect(deploy(2, 'renamed')).rejects.toThrow(/installed in the schema old\..*move-a-service/);
    await deploy(1, 'old');
    expect(await schemas()).toEqual(['old']);
  });

  test.each([
    ['DROP TABLE shop.inbox_messages CASCADE', 'inbox_messages'],
    ['ALTER TABLE shop.outbox_messages RENAME TO renamed', 'outbox_messages'],
    ['DROP TABLE shop.inbox_receipts', 'inbox_receipts'],
  ])('stops after %s, and goes on after the command in its error', async (damage, table) => {
    const { deploy, pool, url } = await database();
    await deploy(1, 'shop');
    await pool.query(damage);
    const error = await deploy(2, 'shop').then(String, String);
    expect(error).toMatch(new RegExp(`${table}"? is missing.*startEmpty`));
    expect((await pool.query('SELECT to_regclass($1) AS found', [`shop.${table}`])).rows).toEqual([
      { found: null },
    ]);
    expect(await cli(['migrate', '--schema', 'shop', '--url', url])).toMatchObject({ code: 1 });

    await pool.query('DROP TABLE IF EXISTS shop.renamed CASCADE');
    const [, command = ''] = /"relaybox (migrate .*?)"/.exec(error) ?? [];
    expect(await cli([...command.split(' '), '--url', url])).toMatchObject({ code: 0 });
    await deploy(2, 'shop');
  });

  test('recreates the table of traffic unasked', async () => {
    const { deploy, pool } = await database();
    await deploy(1, 'shop');
    await pool.query('DROP TABLE shop.relaybox_traffic');
    expect((await deploy(2, 'shop')).applied.join()).toContain('relaybox_traffic');
  });
});

test("a second service's first deployment, and a migration by hand, go on", async () => {
  const { deploy, schemas } = await database();
  await deploy(1, 'first');
  await deploy(1, 'second');
  await deploy('$LATEST', 'third');
  expect(await schemas()).toEqual(['first', 'second', 'third']);
});

describe('migrate --function', () => {
  const [AT_DEPLOY, COMMAND] = [{ RELAYBOX_AT_DEPLOY: 'true' }, { command: 'migrate' }];

  test.each([1, '$LATEST'] as const)(
    'installs only with --start-empty if the stack migrates at deployment, as version %s',
    async (version) => {
      const { deploy, pool, schemas } = await database();
      await deploy(1, 'shop', AT_DEPLOY);
      await pool.query('DROP SCHEMA shop CASCADE');
      await expect(deploy(version, 'shop', AT_DEPLOY, COMMAND)).rejects.toThrow(/--start-empty.*--function/);
      expect((await deploy(version, 'shop', AT_DEPLOY, { ...COMMAND, dryRun: true })).pending).not.toEqual(
        [],
      );
      expect(await schemas()).toEqual([]);
      await deploy(version, 'shop', AT_DEPLOY, { ...COMMAND, startEmpty: true });
      expect(await schemas()).toEqual(['shop']);
    },
  );

  test('installs for any other stack', async () => {
    const { deploy, schemas } = await database();
    await deploy('$LATEST', 'shop', {}, COMMAND);
    expect(await schemas()).toEqual(['shop']);
  });
});

describe('a stack that names no schema', () => {
  const UNNAMED = { RELAYBOX_FORMER_SCHEMA: 'public' };

  test.each([1, 2, '$LATEST'] as const)(
    'does not leave its tables in public behind, as version %s',
    async (version) => {
      const { deploy, schemas } = await database();
      await deploy(1, 'public');
      await expect(deploy(version, 'relaybox', UNNAMED)).rejects.toThrow(
        /this service's, set tables: \{ schema: 'public' \}.*another service's, set tables: \{ schema: 'relaybox' \}/,
      );
      expect(await schemas()).toEqual(['public']);
    },
  );

  test.each([{}, START_EMPTY])(
    'never moves from public into the tables of another service: %o',
    async (more) => {
      const { deploy } = await database();
      await deploy(1, 'relaybox');
      await deploy(1, 'public');
      const error = await deploy(2, 'relaybox', { ...UNNAMED, ...more }).then(String, String);
      expect(error).toContain("schema: 'public'");
      expect(error).not.toContain('startEmpty');
    },
  );

  test('stops beside a later service in public, rolls back, and goes on once it names its schema', async () => {
    const { deploy } = await database();
    await deploy(1, 'relaybox', UNNAMED);
    await deploy(1, 'public');
    await expect(deploy(2, 'relaybox', UNNAMED)).rejects.toThrow("schema: 'relaybox'");
    await deploy(1, 'relaybox', UNNAMED);
    expect(await deploy(3, 'relaybox')).toMatchObject({ applied: [] });
  });
});

describe('a deployment whose producers would refuse partition keys', () => {
  const UNORDERED = { RELAYBOX_UNORDERED: '["orders","mails"]' };
  const insert = (destination: string, key: string, rows = 1, ended = 'now()') => `
    INSERT INTO shop.outbox_messages (id, destination, message_type, payload, created_at_utc, partition_key, state, processed_at_utc)
    SELECT gen_random_uuid(), '${destination}', 't', '{}', now(), ${key}, CASE WHEN at IS NULL THEN 0 ELSE 2 END, at
    FROM generate_series(1, ${rows}), (SELECT (${ended})::timestamptz AS at) AS ended`;

  test.each([
    ['waiting', 'NULL'],
    ['published', 'now()'],
  ])('stops each time at a %s message with a key, until its destination is keyed', async (_, ended) => {
    const { deploy, pool } = await database();
    await deploy(1, 'shop');
    await pool.query(
      [insert('orders', "'k'", 1, ended), insert('mails', 'NULL'), insert('fifo', "'k'")].join(';'),
    );
    for (const version of [2, 3])
      await expect(deploy(version, 'shop', UNORDERED)).rejects.toThrow(
        /partition key for orders\. .*keyed: true/,
      );
    await deploy('$LATEST', 'shop', UNORDERED, { command: 'migrate' });
    await deploy(4, 'shop', { RELAYBOX_UNORDERED: '["mails"]' });
  });

  test('searches a destination only until it has passed, so a key from SQL blocks no rollback', async () => {
    const { deploy, pool } = await database();
    await deploy(1, 'shop', UNORDERED);
    await pool.query(insert('orders', "'k'"));
    expect(await deploy(2, 'shop', UNORDERED)).toMatchObject({ applied: [] });
  });
});
