import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, inject, test } from 'vitest';
import { schemaVersion } from '../../shared/engines/postgres/schema/migration-files.ts';
import type { BuiltRelease } from '../releases/build.ts';
import { recordedIn } from '../releases/releases.ts';
import { expectBlocksHold, expectKeysResume, maintain, useDatabase } from '../releases/support/checks.ts';
import { installed, workingTree } from '../releases/support/installation.ts';
import { placesAfterFill } from '../releases/support/states.ts';
import { setUp } from './under-traffic.ts';

const builds = inject('builds');
const today = await workingTree();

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

test.each(builds.slice(-1))(
  'the migrate of $version undoes nothing: it refuses a newer schema, and finds no work in its own',
  async (release) => {
    const { pool } = await useDatabase();
    const { postgres } = await installed(release);
    await today.postgres.migrate(pool, today.postgres.postgresNames());
    const migrating = postgres.migrate(pool, postgres.postgresNames());
    if (recordedIn(release, 'migrations/postgres').length < schemaVersion)
      await expect(migrating).rejects.toMatchObject({ name: 'SchemaError' });
    else await expect(migrating).resolves.toMatchObject({ applied: [] });
  },
);
