/** The functions of a release that is no longer served, on today's routines. */
import pg from 'pg';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { entryOf, installed, workingTree } from '../releases/support/installation.ts';
import { hourly, JobType, SAVED_AT } from '../releases/support/jobs.ts';
import { lastRefused } from './older-schema.ts';

const release = inject('builds').find(({ version }) => version === lastRefused.version);
const [old, today] = [await installed(release), await workingTree()];
const REFUSAL = 'no longer serves this release of Relaybox. Deploy 0.20.0 or later';

test('its worker and its producer fail loudly, and the schedule goes on with the next release', async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: SAVED_AT });
  const box = await (await entryOf(release, './testing')).testRelaybox({ url: inject('postgresUrl') });
  onTestFinished(async () => {
    vi.useRealTimers();
    await today.lambda.closeConnections();
    await box.close();
  });
  const [before, after] = [old, today].map((version) => new JobType(version, box, 'fee'));
  await before.save({ plan: 1 });
  await before.work(hourly);
  const pool = new pg.Pool({ connectionString: box.url });
  await today.postgres.migrate(pool, today.postgres.postgresNames()).finally(() => pool.end());

  await box.advance('31m');
  await before.work(hourly);
  expect(JSON.stringify(box.logs)).toContain(REFUSAL);
  await expect(before.save({ plan: 2 })).rejects.toThrow(REFUSAL);
  expect(before.ran).toEqual([]);

  for (const time of ['10m', '1h'] as const) {
    await box.advance(time);
    await after.work(hourly);
  }
  expect(after.ran).toEqual(['1:1', '2:1']);
});
