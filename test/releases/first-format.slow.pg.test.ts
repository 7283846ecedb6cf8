/** A deployment can replace the queues of 0.1.0, and only the tables tell it that it follows that release. */
import { describe, expect, test } from 'vitest';
import { postgresAdmin } from '../../shared/engines/postgres/admin.ts';
import { migrateFor } from '../../shared/lambda/functions/migrate.ts';
import { cli } from '../support/cli.ts';
import { oldestAndLast } from '../support/depth.ts';
import { releases } from './releases.ts';
import { useDatabase } from './support/checks.ts';
import { restore } from './support/dump.ts';

/** Runs the migration as a deployment's trigger does. */
const deploy = () => migrateFor(postgresAdmin)()({});

const [first, ...later] = releases;

describe('the tables of 0.1.0', () => {
  test('stop each deployment before any step, until the command line has migrated them', async () => {
    const { pool, url } = await useDatabase();
    await restore(pool, first);
    const steps = async () => (await pool.query('SELECT * FROM relaybox_schema_version ORDER BY 1, 2')).rows;
    const applied = await steps();

    for (const _ of ['first', 'second'])
      await expect(deploy()).rejects.toThrow(/0\.1\.0.*"fifo: true".*"relaybox migrate --url"/);
    expect(await steps()).toEqual(applied);

    await cli(['migrate', '--url', url]);
    expect(await deploy()).toMatchObject({ applied: [] });
  });

  test('make the command line warn, until it has migrated them', async () => {
    const { pool, url } = await useDatabase();
    await restore(pool, first);
    const warns = async (...flags: string[]) =>
      (await cli(['migrate', '--url', url, ...flags])).stderr.includes('format of Relaybox 0.1.0');
    expect([await warns('--check'), await warns(), await warns()]).toEqual([true, true, false]);
  });
});

test.each(oldestAndLast(later))('a deployment migrates the tables of $version, with no word of 0.1.0', async (release) => {
  const { pool } = await useDatabase();
  await restore(pool, release);
  expect(JSON.stringify(await deploy())).not.toContain('0.1.0');
});
