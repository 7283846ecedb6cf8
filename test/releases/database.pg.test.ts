import { randomUUID } from 'node:crypto';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { type Relation, type WorkerKind, workers } from '../../shared/engines/common/grants.ts';
import { connect } from '../../shared/engines/postgres/driver/connections.ts';
import { checkSchema, migrate, migrationSql, needs, postgresNames } from '../../shared/engines/postgres/index.ts';
import { schemaVersion } from '../../shared/engines/postgres/schema/migration-files.ts';
import { urlAs } from '../support/database.ts';
import { oldestAndLast } from '../support/depth.ts';
import { runScript } from '../support/script.ts';
import { type Release, recorded, releases } from './releases.ts';
import { expectBlocksHold, expectKeysResume, maintain } from './support/checks.ts';
import { restoreRows, restoreSchema } from './support/dump.ts';
import { workingTree } from './support/installation.ts';
import { placesAfterFill, States } from './support/states.ts';
import { templatesOf } from './support/templates.ts';

const today = await workingTree();
const names = postgresNames();
const useSchemaOf = templatesOf(restoreSchema);

async function restored(release: Release) {
  const { pool, url } = await useSchemaOf(release);
  // In a template, the rows' leases would run out while earlier tests run.
  await restoreRows(pool, release);
  return { pool, url, states: new States(pool, 'recorded') };
}

describe.each(oldestAndLast(releases))('the database of $version', (release) => {
  test.each(['migrate', 'the printed script'])('opens whole after %s, and no table is rewritten', async (way) => {
    const { pool, states } = await restored(release);
    const files = async () =>
      (await pool.query("SELECT relname, relfilenode FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace ORDER BY 1")).rows;
    const before = await files();
    if (way === 'migrate') {
      const { pending } = await migrate(pool, names, { dryRun: true });
      const { applied } = await migrate(pool, names);
      expect(applied).toEqual(pending);
      expect(applied.filter((step) => step.startsWith('repair')), 'left to drift repair').toEqual([]);
    } else for (const _ of ['once', 'again']) await runScript(pool, migrationSql(names));
    expect((await migrate(pool, names, { dryRun: true })).pending).toEqual([]);
    expect(await files()).toEqual(expect.arrayContaining(before));
    expect(await states.places()).toEqual(placesAfterFill);

    expect(await maintain()).toMatchObject({ repairedKeys: 0 });
    await expectBlocksHold(today, [states]);
    await expectKeysResume(today, [states]);
  });

  test('is refused until it is migrated', async ({ skip }) => {
    const { pool } = await restored(release);
    const { rows } = await pool.query(`SELECT max(version) AS version FROM ${names.version}`);
    skip(rows[0].version === schemaVersion, 'It has the current schema');
    const { createIngest, createRelay, inboxHandler, sqsConsumer } = today.lambda;
    const event = { Records: [{ messageId: '1', body: '{}' }] };
    const starts = [
      () => createRelay()({}),
      () => createIngest()(event),
      () => inboxHandler({ messageType: 'recorded.second' }, async () => {})({}),
      () => sqsConsumer({ consumer: 'emails' }, async () => {})(event),
      () => maintain(),
    ];
    for (const start of starts) await expect(start()).rejects.toMatchObject({ name: 'SchemaError' });
  });

  test('keeps a key blocked although the relay starts while an old one holds its bucket', async () => {
    const { pool, states } = await restored(release);
    await migrate(pool, names);
    const relay = today.lambda.createRelay({ destinations: new Map(states.destinations) });
    await pool.query("UPDATE outbox_leases SET lock_token = gen_random_uuid(), locked_until_utc = now() + interval '1 hour'");
    await relay({});
    await pool.query("UPDATE outbox_leases SET lock_token = NULL, locked_until_utc = '-infinity'");
    // A sweep would apply the key policy again, and a wake does not.
    await relay({ Records: [{ messageId: 'wake', body: '{}', eventSource: 'aws:sqs' }] });
    expect(states.published).toEqual(['due']);
  });

  test('keeps a running lease, and hands the message on when it ends', async () => {
    const { pool } = await restored(release);
    await migrate(pool, names);
    const handle = vi.fn(async () => {});
    const handler = today.lambda.inboxHandler({ messageType: 'order.leased' }, handle);
    await handler({});
    expect(handle).not.toHaveBeenCalled();
    await pool.query('UPDATE inbox_messages SET locked_until_utc = now() WHERE state = 1');
    await handler({});
    expect(handle).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ id: 'leased', attempt: 2 }), expect.anything());
  });

  test('gives a mapping the attributes of a requeued unreadable record', async () => {
    const { pool, states } = await restored(release);
    await migrate(pool, names);
    await maintain({ command: 'requeue', ids: await states.idsOf('unreadable') });
    await today.lambda.createIngest({
      mapping: ({ body, messageAttributes }) =>
        messageAttributes?.['legacy']?.stringValue === 'true'
          ? { id: 'mapped', messageType: 'recorded.mapped', payload: body }
          : undefined,
    })({});
    await states.handle(today, 'mapped');
    expect(states.handled).toEqual(['unreadable']);
  });

  test("lets logins with exactly that release's rights start", async () => {
    const { pool, url } = await restored(release);
    const granted: Record<WorkerKind, Record<Relation, string[]>> = JSON.parse(recorded(release, 'postgres/needs.json'));
    const logins = workers.map((worker) => ({ worker, login: `${worker}_${randomUUID().slice(0, 8)}` }));
    for (const { worker, login } of logins) {
      // The startup check of every release reads the version table.
      await pool.query(`CREATE ROLE ${login} LOGIN PASSWORD 'test'; GRANT SELECT ON ${names.version} TO ${login}`);
      onTestFinished(async () => void (await pool.query(`DROP OWNED BY ${login}; DROP ROLE ${login}`)));
      for (const [relation, privileges] of Object.entries(granted[worker]))
        await pool.query(`GRANT ${privileges} ON ${names[relation as Relation]} TO ${login}`);
    }
    await migrate(pool, names);
    for (const { worker, login } of logins) {
      const database = connect({ url: urlAs(url, login, 'test') });
      await expect(checkSchema(database, names, needs[worker]).finally(() => database.end())).resolves.toMatchObject({ version: schemaVersion });
    }
  });
});

test('dropping the flag of 0.1.0 removes its triggers and indexes, and changes nothing else', async () => {
  const { pool, states } = await restored(releases[0] as Release);
  await migrate(pool, names);
  await pool.query('ALTER TABLE outbox_messages DROP COLUMN held CASCADE; ALTER TABLE inbox_messages DROP COLUMN held CASCADE');
  const { rows } = await pool.query(
    "SELECT tgname FROM pg_trigger WHERE tgname LIKE '%held' UNION SELECT relname FROM pg_class WHERE relname LIKE '%\\_held\\_%'",
  );
  expect(rows).toEqual([]);
  expect((await migrate(pool, names)).applied).toEqual([]);
  await expectBlocksHold(today, [states]);

});

test('an upgrade that gives way to a locked row keeps its finished batches, and resumes', async () => {
  const { pool } = await restored(releases[0] as Release);
  await pool.query(`INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc, partition_key, held)
    SELECT gen_random_uuid(), 'many', 't', '{}', now(), 'k', true FROM generate_series(1, 3500)`);
  const parked = async () =>
    (await pool.query("SELECT count(*)::int FROM outbox_messages WHERE destination = 'many' AND parked")).rows[0].count;
  // The steps before it would wait for the lock too.
  const stop = (step: string) => {
    if (step === '5 copy outbox held') throw new Error('stopped');
  };
  await expect(migrate(pool, names, { onStep: stop })).rejects.toThrow('stopped');
  const other = await pool.connect();
  await other.query("BEGIN; SELECT FROM outbox_messages WHERE destination = 'many' ORDER BY ctid DESC LIMIT 1 FOR UPDATE");
  await expect(migrate(pool, names, { waitSeconds: 0.1 })).rejects.toMatchObject({ name: 'SchemaError' });
  other.release(true);
  expect(await parked()).toSatisfy((count: number) => count > 0 && count < 3500);
  await migrate(pool, names);
  expect(await parked()).toBe(3500);
});

test('a row that a worker of 0.1.0 frees lowers the floor of its bucket', async () => {
  const { pool } = await restored(releases[0] as Release);
  await migrate(pool, names);
  await pool.query('UPDATE outbox_leases SET floor = 1000000');
  const { rows } = await pool.query(
    "UPDATE outbox_messages SET held = false WHERE payload LIKE '%behind blocking 1%' RETURNING sequence AS floor",
  );
  expect((await pool.query('SELECT floor FROM outbox_leases WHERE floor < 1000000')).rows).toEqual(rows);
});
