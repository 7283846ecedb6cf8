/** Seeded histories that cross every feature of keyed jobs and schedules, against the ledger in `job-history/`. */
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { engine } from '../support/engine/engine.ts';
import { playHistory } from './job-history/history.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

/** Each seed starts before a change of the clocks. Ten seeds reach all of those in `job-history/times.ts`. */
const SEEDS = Number(process.env['RELAYBOX_TEST_SEEDS'] ?? 4);
const seeds = Array.from({ length: SEEDS }, (_, seed) => seed);

test.each(seeds)('every claim, cancel, status and run agrees with the ledger (seed %i)', async (seed) => {
  const events = await playHistory(db, seed);
  expect(events.map((event) => event.split(':')[0])).toEqual(
    expect.arrayContaining(['add', 'claim', 'finish', 'time']),
  );
});

// These check the ledger itself, so one engine is enough.
test.runIf(engine.name === 'postgres').each([
  ['add', 'postpones each job', 'IF r."keepsTime" AND', 'IF false AND'],
  ['cancel', 'spares a claimed timer', 'IF starts_with(each_source, timers) AND', 'IF false AND'],
  ['get', "names a key's oldest job", 'ORDER BY m.sequence DESC', 'ORDER BY m.sequence'],
])('the ledger notices if %s %s', async (method, _, right, wrong) => {
  const broken = await engine.createDatabase();
  onTestFinished(() => broken.drop());
  const sql = (text: string) => broken.sql({ postgres: text, sqlserver: '' });
  const [{ code }] = await sql(`SELECT pg_get_functiondef('relaybox_inbox_${method}'::regproc) AS code`);
  expect(code).toContain(right);
  await sql(String(code).replace(right, wrong));

  async function playAll(): Promise<void> {
    for (const seed of [0, 1, 2, 3]) await playHistory(broken, seed);
  }
  await expect(playAll()).rejects.toMatchObject({ name: 'AssertionError' });
});
