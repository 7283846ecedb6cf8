/** Seeded histories that cross every feature of keyed jobs, schedules and tenants, against the ledger in `job-history/`. */
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { engine } from '../support/engine/engine.ts';
import { playHistory } from './job-history/history.ts';
import { playTurns } from './job-history/turns.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

/** Each seed starts before a change of the clocks. Ten seeds reach all of those in `job-history/times.ts`. */
const SEEDS = Number(process.env['RELAYBOX_TEST_SEEDS'] ?? 0);
const seedsOr = (...usual: number[]) => (SEEDS ? Array.from({ length: SEEDS }, (_, seed) => seed) : usual);
const kindsOf = (events: string[]) => events.map((event) => event.split(':')[0]);

describe.each([
  ['without tenants', 'none', seedsOr(0), []],
  ['with and without tenants', 'some', seedsOr(1, 2), ['hold', "refuse another tenant's key"]],
  ['with one tenant on every job', 'one', seedsOr(3), ['hold', 'at the cap']],
] as const)('%s', (_, tenants, seeds, reached) => {
  test.each(seeds)('every claim, cancel, status and run agrees with the ledger (seed %i)', async (seed) => {
    expect(kindsOf(await playHistory(db, seed, tenants))).toEqual(
      expect.arrayContaining(['add', 'claim', 'finish', 'time', ...reached]),
    );
  });
});

test.each(seedsOr(0))("tenants' messages keep their turns, holds, caps and keys (seed %i)", async (seed) => {
  expect(kindsOf(await playTurns(db, seed))).toEqual(expect.arrayContaining(['finish', 'hold', 'retry']));
});

// These check the ledger itself, so one engine is enough.
test.runIf(engine.name === 'postgres').each([
  ['inbox_add', 'postpones each job', 'WHEN m."keepsTime" THEN', 'WHEN false THEN'],
  [
    'inbox_cancel',
    'spares a claimed schedule',
    'THEN replayed IS NULL',
    'THEN replayed IS NULL AND i.state = 0',
  ],
  ['inbox_get', "names a key's oldest job", 'ORDER BY m.sequence DESC', 'ORDER BY m.sequence'],
  ['schedule_save', 'forgets a time that has come', 'WHEN owes THEN i.headers', 'WHEN false THEN i.headers'],
  ['schedule_save', 'hides from the worker', 'sequence = sequences[m.n + 1],', ''],
])('the ledger notices if relaybox_%s %s', async (routine, _, right, wrong) => {
  const broken = await engine.createDatabase();
  onTestFinished(() => broken.drop());
  const sql = (text: string) => broken.sql({ postgres: text, sqlserver: '' });
  const [{ code }] = await sql(`SELECT pg_get_functiondef('relaybox_${routine}'::regproc) AS code`);
  expect(code).toContain(right);
  await sql(String(code).replace(right, wrong));

  async function playAll(): Promise<void> {
    for (const seed of [0, 1, 2, 3]) await playHistory(broken, seed, 'none');
  }
  await expect(playAll()).rejects.toMatchObject({ name: 'AssertionError' });
});
