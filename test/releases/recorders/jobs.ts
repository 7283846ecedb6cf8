import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import pg from 'pg';
import { startPostgres } from '../../../shared/testing/postgres.ts';
import type { Recorder } from '../build.ts';
import { dumpRows, dumpText } from '../support/dump.ts';
import { entryOf, installed } from '../support/installation.ts';
import { inStates, jobStates, SAVED_AT, scheduleStates } from '../support/jobs.ts';

/** A PostgreSQL database with keyed jobs and schedules in every state, as far as the release has them. */
export const record: Recorder = async (release) => {
  const has = (path: string) => existsSync(join(release.folder, 'shared', path));
  if (!has('message/job-key.ts')) return {};
  const states = { ...jobStates, ...(has('schedule') && scheduleStates) };
  const [server, version, { testRelaybox }] = await Promise.all([
    startPostgres({ durable: false }),
    installed(release),
    entryOf(release, './testing'),
  ]);
  mock.timers.enable({ apis: ['Date'], now: SAVED_AT });
  const box = await testRelaybox({ url: server.url });
  const pool = new pg.Pool({ connectionString: box.url }).on('error', () => undefined);
  try {
    const dump = await inStates(version, box, states, () => {
      mock.timers.reset();
      return dumpRows(pool);
    });
    return { 'postgres/jobs.json': dumpText(dump) };
  } finally {
    mock.timers.reset();
    await pool.end();
    await box.close();
    await server.stop();
  }
};
