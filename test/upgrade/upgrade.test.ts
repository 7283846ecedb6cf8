import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { schemaVersion } from '../../shared/engines/postgres/schema/migration-files.ts';
import type { BuiltRelease } from '../releases/build.ts';
import { recordedPath } from '../releases/releases.ts';
import { startBrokers } from '../releases/support/brokers.ts';
import { expectBlocksHold, expectKeysResume, maintain, useDatabase } from '../releases/support/checks.ts';
import { installed, workingTree } from '../releases/support/installation.ts';
import { placesAfterFill, States } from '../releases/support/states.ts';
import { Traffic } from './traffic.ts';

const builds = inject('builds');
/** `test/releases` checks the data and the programs of the releases in between. */
const oldestAndLastTwo = [...builds.slice(0, 1), ...builds.slice(-2)];
const today = await workingTree();

async function setUp(release: BuiltRelease) {
  const { pool } = await useDatabase();
  const [old, brokers] = await Promise.all([installed(release), startBrokers()]);
  const { fifo, bus } = brokers.destinations;
  const environment = { ...brokers.environment, RELAYBOX_DESTINATIONS: JSON.stringify({ fifo, bus }) };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  onTestFinished(async () => void (await Promise.all([old.lambda.closeConnections(), brokers.stop()])));
  await old.cli('migrate');
  const before = new States(pool, 'before');
  await before.fill(old);
  return { pool, old, brokers, before };
}

test.each(oldestAndLastTwo)(
  'from $version, under traffic: nothing is lost, doubled or out of order',
  async (release) => {
    const { pool, old, brokers, before } = await setUp(release);
    const traffic = new Traffic(pool, brokers);
    await traffic.prepare();

    // The old workers run through the migration, and on the new schema.
    let stopOld = traffic.start(old, [before]);
    await traffic.produce(old, 20);
    await traffic.during(old, today.cli('migrate'));
    await traffic.produce(old, 20);
    await traffic.drained();
    await stopOld();

    // What old functions and commands decide after the migration is in today's columns before any new one has run.
    const between = new States(pool, 'between');
    await between.fill(old, [before]);
    expect(await between.places()).toEqual(placesAfterFill);

    // The new workers inherit queues full of the old relay's messages, and then run beside the old ones.
    const sets = [before, between];
    await traffic.produce(old, 40);
    await traffic.relayOf(old, sets)();
    expect((await brokers.depth(brokers.queues.bus)).ready).toBeGreaterThan(0);
    const stopNew = traffic.start(today, sets);
    await traffic.produce(old, 20);
    stopOld = traffic.start(old, sets);
    for (const version of [old, today, old, today]) await traffic.produce(version, 20);
    await stopOld();
    await traffic.produce(today, 20);
    await traffic.drained();
    await stopNew();
    await traffic.expectEachOnce(today);

    // An old worker that is still around respects what the new ones decide.
    const after = new States(pool, 'after');
    await after.fill(today, sets);
    sets.push(after);
    await expectBlocksHold(old, sets);
    expect(await maintain()).toMatchObject({ repairedKeys: 0 });
    await expectBlocksHold(today, sets);
    await expectKeysResume(today, sets);
  },
);

test('from 0.1.0 after the migrate and maintain of 0.2.0: the keys that they freed are blocked again', async () => {
  const [first, second] = builds as [BuiltRelease, BuiltRelease];
  const { before } = await setUp(first);
  await (await installed(second)).cli('migrate');
  const bundle = pathToFileURL(join(second.folder, 'dist/bundles/postgres/maintain/index.mjs'));
  const cycle = `const { handler } = await import('${bundle}'); console.log(JSON.stringify(await handler({})))`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', cycle]);
  expect(JSON.parse(stdout.trim().split('\n').at(-1) ?? '')).toMatchObject({ repairedKeys: 1 });

  await today.cli('migrate');
  expect(await before.places()).toEqual(placesAfterFill);
  await expectBlocksHold(today, [before]);
  expect(await maintain()).toMatchObject({ repairedKeys: 0 });
  await expectKeysResume(today, [before]);
});

test.each(builds)(
  'the migrate of $version undoes nothing: it refuses a newer schema, and finds no work in its own',
  async (release) => {
    const { pool } = await useDatabase();
    const { postgres } = await installed(release);
    await today.postgres.migrate(pool, today.postgres.postgresNames());
    const migrating = postgres.migrate(pool, postgres.postgresNames());
    if (readdirSync(recordedPath(release, 'migrations/postgres')).length < schemaVersion)
      await expect(migrating).rejects.toMatchObject({ name: 'SchemaError' });
    else await expect(migrating).resolves.toMatchObject({ applied: [] });
  },
);
