/** The inbox's routines must not read the history of finished jobs, neither their own key's nor another's. */
import pg from 'pg';
import { expect, it } from 'vitest';
import { postgresInbox } from '../../../../../shared/engines/postgres/inbox/add.ts';
import { jobSource } from '../../../../../shared/message/job-key.ts';
import { scheduleType } from '../../../../../shared/message/schedule.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { rows } from './scenes.ts';

const { url, admin } = await countingServer();
const inbox = postgresInbox();
const TYPE = 'lane-0';
const SIZE = 2_000;
const keyOf = (jobKey: unknown) => ({ messageType: TYPE, jobKey: String(jobKey) });
const key = keyOf('busy');

/** Finished runs and schedules. Half of them have one key, and the others a key each. */
function history(size: number): string {
  const finished = (type: string) =>
    rows('inbox', size, {
      source: `'${jobSource(type)}'`,
      message_type: `'${type}'`,
      partition_key: "CASE WHEN n % 2 = 0 THEN 'busy' ELSE n::text END",
      state: '2',
      processed_at_utc: 'now()',
    });
  return finished(TYPE) + finished(scheduleType(TYPE));
}

/** Counts the buffers of each call, and rolls them all back. */
async function costsOfCalls(client: pg.Client): Promise<Record<string, number>> {
  const costs: Record<string, number> = {};
  const fetched = async (): Promise<number> =>
    (
      await client.query(`SELECT sum(pg_stat_get_xact_blocks_fetched(oid))::int AS n
        FROM pg_class WHERE relnamespace = 'public'::regnamespace`)
    ).rows[0].n;
  async function counted<Result>(name: string, call: () => Promise<Result>): Promise<Result> {
    const before = await fetched();
    const result = await call();
    costs[name] = (await fetched()) - before;
    return result;
  }
  const job = { ...key, payload: 1, delaySeconds: 3_600 };
  const list = Array.from({ length: 50 }, (_, n) => keyOf(2 * n + 1));

  await client.query('BEGIN');
  await counted('get a finished key', () => inbox.get(client, key));
  await counted('get a list of 50', () => inbox.get(client, list));
  expect(await counted('get an unknown key', () => inbox.get(client, keyOf('none')))).toBeUndefined();
  await counted('add', () => inbox.add(client, job));
  const { id } = await counted('move', () => inbox.add(client, { ...job, postpone: false }));
  expect(await counted('get a waiting key', () => inbox.get(client, key))).toMatchObject({ id });
  expect(await counted('get by id', () => inbox.get(client, { id }))).toMatchObject({ id });
  expect(await counted('cancel by id', () => inbox.cancel(client, { id }))).toBe('cancelled');
  const schedule = { ...key, payload: 2, repeat: true };
  const started = await counted('start a schedule', () => inbox.add(client, schedule));
  expect(await counted('save a schedule', () => inbox.add(client, schedule))).toEqual(started);
  expect(await counted('cancel a schedule', () => inbox.cancel(client, key))).toBe('cancelled');
  await client.query('ROLLBACK');
  return costs;
}

/** The connection settles on its plans before `after` runs. */
async function costsBeside(before: string, after: string): Promise<Record<string, number>> {
  const client = await new pg.Client(url).connect();
  try {
    await admin.query('TRUNCATE inbox_messages, inbox_keys');
    if (before) await admin.query(`${before} ANALYZE inbox_messages, inbox_keys`);
    for (let round = 0; round < 6; round++) await costsOfCalls(client);
    await admin.query(after);
    // This marks the dead index entries of the earlier rounds.
    await costsOfCalls(client);
    return await costsOfCalls(client);
  } finally {
    await client.end();
  }
}

it.for<[string, (size: number) => [before: string, after: string]]>([
  ['missing', (size) => ['', history(size)]],
  ['from a few jobs', (size) => [history(4), history(size)]],
  ['from messages that are no jobs', (size) => [rows('inbox', 1_000), history(size)]],
  ['fresh', (size) => [history(size), 'SELECT']],
])(
  'each call reads about as much beside ten times the finished jobs, if the statistics are %s',
  async ([, fill]) => {
    const [small, large] = [await costsBeside(...fill(SIZE)), await costsBeside(...fill(10 * SIZE))];
    // An index may be one level deeper.
    for (const [name, cost] of Object.entries(small)) {
      expect.soft(cost, name).toBeGreaterThan(0);
      expect.soft(large[name], name).toBeLessThan(1.6 * cost + 5);
    }
  },
);
