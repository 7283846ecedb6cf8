import { isDeepStrictEqual } from 'node:util';
import { describe, expect, test, vi } from 'vitest';
import { postgresAdmin } from '../../shared/engines/postgres/admin.ts';
import { migrateFor } from '../../shared/lambda/functions/migrate.ts';
import { cli } from '../support/cli.ts';
import { recorded, releases } from './releases.ts';
import { essentials, mayBeReplaced, type Resources, type Stacks, templates } from './stacks.ts';
import { useDatabase } from './support/checks.ts';
import { restore } from './support/dump.ts';

/** The same apps that the releases recorded, with none of the settings from the changelog. */
const unchanged = await templates('.');

/** Runs the migration as the template's trigger does, and answers why it stopped. */
async function deploy(resources: Resources): Promise<string | undefined> {
  const [, migrate] = Object.entries(resources).find(([id]) => /MigrationFunction[0-9A-F]{8}$/.test(id)) ?? [];
  expect(Object.values(resources).map(({ Type }) => Type)).toContain('Custom::Trigger');
  vi.stubEnv('RELAYBOX_REPLACED_QUEUES', Object(migrate?.Properties).Environment.Variables.RELAYBOX_REPLACED_QUEUES);
  return await migrateFor(postgresAdmin)()({}).then(
    () => undefined,
    (error: Error) => error.message,
  );
}

/** The start of the logical ids of each construct that a refusal names. */
const namedIn = (refusal = '') =>
  [...refusal.matchAll(/In the (?:inbox|consumer) (\S+),/g)].map(([, id = '']) => `Relaybox${id.replace(/\W/g, '')}`);

describe.each(releases)('an unchanged app over $version', (release) => {
  const before: Stacks = JSON.parse(recorded(release, 'stacks.json'));

  test.each(Object.entries(unchanged))('%s: stops exactly if it would lose a queue', async (name, resources) => {
    const today = essentials(resources);
    const lost = Object.entries(before[name] ?? expect.unreachable(`Record the stack "${name}"`))
      .filter(([id, queue]) => queue['Type'] === 'AWS::SQS::Queue' && !isDeepStrictEqual(today[id], queue))
      .map(([id]) => id)
      .filter((id) => !mayBeReplaced(release.version, id));
    const { pool } = await useDatabase();
    await restore(pool, release);
    const steps = async () => (await pool.query('SELECT * FROM relaybox_schema_version ORDER BY 1, 2')).rows;
    const applied = await steps();

    const refusal = await deploy(resources);

    const owners = lost.map((id) => id.replace(/(DeadLetter)?Queue[0-9A-F]{8}$/, ''));
    expect(new Set(namedIn(refusal))).toEqual(new Set(owners));
    if (lost.length === 0) return expect(refusal).toBeUndefined();
    expect(await steps()).toEqual(applied);
    expect(await deploy(resources), 'the second attempt').toBe(refusal);
  });

  test('the command line warns only when it leaves the format of 0.1.0', async () => {
    const { pool, url } = await useDatabase();
    await restore(pool, release);
    const warnings = async (...flags: string[]) =>
      (await cli(['migrate', '--url', url, ...flags])).stderr.match(/format of Relaybox 0\.1\.0/g)?.length ?? 0;
    const expected = release.version === '0.1.0' ? 1 : 0;
    expect([await warnings('--check'), await warnings(), await warnings()]).toEqual([expected, expected, 0]);
  });
});
