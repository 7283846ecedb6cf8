/** The keyed jobs and the schedules that each release has stored go on today. */
import pg from 'pg';
import { afterEach, beforeEach, describe, expect, inject, onTestFinished, test, vi } from 'vitest';
import { migrate, postgresNames } from '../../shared/engines/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { cli } from '../support/cli.ts';
import { oldestAndLast } from '../support/depth.ts';
import { recountTraffic } from '../support/recount-traffic.ts';
import { type Release, recorded, releasesWith } from './releases.ts';
import { restoreRows, restoreSchema } from './support/dump.ts';
import { workingTree } from './support/installation.ts';
import { fixed, hourly, JobType, type jobStates, KEY, RECORDED_AT, type scheduleStates } from './support/jobs.ts';

const FILE = 'postgres/jobs.json';
const today = await workingTree();
const withJobs = releasesWith(FILE);
const withSchedules = withJobs.filter((release) => recorded(release, FILE).includes('relaybox.schedule:'));

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'], now: RECORDED_AT }));
afterEach(() => vi.useRealTimers());

/** A box whose tables are the release's, after today's migration. */
async function upgraded(release: Release) {
  const box = await testRelaybox({ url: inject('postgresUrl') });
  onTestFinished(() => box.close());
  const pool = new pg.Pool({ connectionString: box.url });
  try {
    await pool.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public');
    await restoreSchema(pool, release);
    await restoreRows(pool, release, FILE);
    await migrate(pool, postgresNames());
  } finally {
    await pool.end();
  }
  /** Lets time pass, after which the recorded workers' leases have expired. */
  async function wait(time: '5m' | '1h'): Promise<void> {
    await box.advance(time);
    for (const table of ['inbox_messages', 'inbox_keys'])
      await box.query(`UPDATE ${table} SET locked_until_utc = now() WHERE lock_token IS NOT NULL`);
  }
  const read = async (...words: string[]) => (await cli([...words, '--url', box.url])).stdout;
  const typeOf = (state: keyof typeof jobStates | keyof typeof scheduleStates) => new JobType(today, box, state);
  return { box, read, typeOf, wait };
}

test('the last releases have keyed jobs and schedules in their records', () => {
  expect(withJobs.map(({ version }) => version)).toEqual(expect.arrayContaining(['0.18.0', '0.19.0', '0.20.0']));
  expect(withSchedules.map(({ version }) => version)).toEqual(expect.arrayContaining(['0.19.0', '0.20.0']));
});

describe.each(oldestAndLast(withJobs))('the keyed jobs of $version', (release) => {
  /** The state of the key's newest job, what runs at once, and what has run after an hour. */
  const expected = {
    'job due': ['waiting', ['1'], ['1']],
    'job delayed': ['waiting', [], ['1']],
    'job processed': ['processed', [], []],
    'job behind a running one': ['waiting', [], ['1', '2']],
    'job behind a retry': ['waiting', [], ['1', '2']],
    'job behind a Failed one': ['waiting', [], []],
  } satisfies Record<keyof typeof jobStates, unknown>;

  test('keep their times and their order', async () => {
    const { typeOf, wait } = await upgraded(release);
    const types = Object.keys(expected).map(typeOf);
    const seen = [];
    for (const type of types) seen.push([(await type.get()).state, await type.work().then(() => [...type.ran])]);
    await wait('1h');
    for (const [at, type] of types.entries()) seen[at].push(await type.work().then(() => type.ran));
    expect(seen).toEqual(Object.values(expected));
  });

  test('are replaced by an add, unless a worker has claimed them', async () => {
    const { typeOf, wait } = await upgraded(release);
    const types = Object.keys(expected).map(typeOf);
    for (const type of types) await type.add({ plan: 3 });
    await types.at(-1).operate('requeue', '--all', '--yes', '--type', types.at(-1).messageType);
    await wait('1h');
    for (const type of types) await type.work();
    expect(types.map(({ ran }) => ran.join())).toEqual(['3', '3', '3', '1,3', '1,3', '1,3']);
  });
});

describe.each(withSchedules)('the schedules of $version', (release) => {
  const isChain = release.version === '0.19.0';
  /** The runs until 03:35, each as `hour:plan`. */
  const expected = {
    saved: ['1:1', '2:1', '3:1'],
    planned: ['2:1', '3:1'],
    overdue: ['1:1', '2:1', '3:1'],
    'overdue and saved': ['1:2', '2:2', '3:2'],
    'broken at its time': ['2:1', '3:1'],
    'broken from its start': ['1:1', '2:1', '3:1'],
    claimed: ['1:1', '2:1', '3:1'],
    // 0.19.0 has stored that save behind the claimed row.
    'claimed and saved': [isChain ? '1:1' : '1:2', '2:2', '3:2'],
    'claimed and cancelled': [],
    'claimed, cancelled and saved': ['2:2', '3:2'],
    'asked for a run now': ['now:1', '2:1', '3:1'],
    'with a paused run': ['1:1', '2:1', '3:1'],
    'run out': [],
    fixed: ['1:0', '2:0', '3:0'],
  } satisfies Record<keyof typeof scheduleStates, string[]>;

  test('go on from each state, as one row each', async () => {
    const { box, read, typeOf, wait } = await upgraded(release);
    const types = new Map(Object.keys(expected).map((state) => [state, typeOf(state)]));
    await read('resume', '--type', types.get('with a paused run').messageType, '--take-over');

    for (const time of ['5m', '1h', '1h'] as const) {
      await wait(time);
      for (const [state, type] of types) await type.work(state === 'fixed' ? fixed : hourly);
    }

    expect(Object.fromEntries([...types].map(([state, { ran }]) => [state, ran]))).toEqual(expected);
    const lasting = [...types].filter(([state]) => expected[state].length > 0).map(([, type]) => type);
    const rows = await box.query(
      `SELECT message_type FROM inbox_messages
       WHERE processed_at_utc IS NULL AND message_type NOT LIKE 'job-%' AND last_error IS NULL`,
    );
    expect(rows.map((row) => row.message_type).sort()).toEqual(
      lasting.map(({ messageType }) => `relaybox.schedule:${messageType}`).sort(),
    );
  });

  test('take a save, which loses no run that is owed', async () => {
    const { typeOf, wait } = await upgraded(release);
    const types = (['claimed', 'broken at its time', 'asked for a run now'] as const).map(typeOf);
    for (const type of types) await type.save({ plan: 3 });
    for (const time of ['5m', '1h'] as const) {
      await wait(time);
      for (const type of types) await type.work(hourly);
    }
    // 0.20.0 has added the run at once, so it has the earlier payload.
    const asked = isChain ? 'now:3' : 'now:1';
    expect(types.map(({ ran }) => ran.join())).toEqual(['1:3,2:3', '1:3,2:3', `${asked},2:3`]);
  });
});

describe('what 0.19.0 has left beside its schedules', () => {
  const release = withSchedules.find(({ version }) => version === '0.19.0');

  test.each([['doctor'], ['trace', 'notice']])('a notice goes as %s advises, and the schedule stays', async (...words) => {
    const { box, read, typeOf } = await upgraded(release);
    const type = typeOf('broken from its start');
    await box.query('DELETE FROM inbox_messages WHERE message_type <> $1', [`relaybox.schedule:${type.messageType}`]);
    await box.query("UPDATE inbox_messages SET correlation_id = 'notice'");
    expect(await read('failed', '--type', type.messageType)).toContain('Old notices');

    const [advice] = /(?<=relaybox )discard [^"\n]*/.exec(await read(...words));
    expect(await read(...advice.split(' '), '--yes')).toMatch(/^1 discarded\n/);
    await box.advance('5m');
    await type.work(hourly);
    expect(type.ran).toEqual(['1:1']);
  });

  test('its finished rows of a schedule are no traffic, and are traced as one', async () => {
    const { box, read } = await upgraded(release);
    await box.query("DELETE FROM inbox_messages WHERE message_type NOT IN ('planned', 'relaybox.schedule:planned')");
    await recountTraffic(box);
    expect((await read('status')).match(/[1-9]\d* processed/g)).toEqual(['1 processed']);
    expect((await read('traffic')).match(/^inbox \S+( \(schedule\))?/gm)).toEqual(['inbox planned']);
    expect(await read('trace', KEY)).toMatch(/^2 messages\./);
  });
});
