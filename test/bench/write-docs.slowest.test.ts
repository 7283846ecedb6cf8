import { expect, test } from 'vitest';
import { headlineRatios, memoryTable, rateTable } from './headlines.ts';
import {
  BATCHES,
  GRAPHILE,
  GRAPHILE_TUNED,
  GRAPHILE_TWICE,
  PG_BOSS,
  type RaceRow,
  SINGLE,
} from './report.ts';
import { quietWaitTable, routeTable } from './write-docs.ts';

type Measured = readonly [name: string, perSecond: number, cpuMs: number];

function race(work: string, ours: Measured, ...peers: Measured[]): RaceRow[] {
  const [, oursPerSecond, oursCpuMs] = ours;
  return [ours, ...peers].map(([name, perSecond, cpuMs]) => ({
    work,
    name,
    perSecond,
    cpuMs,
    trips: 2,
    oursPerSecond,
    ratio: oursPerSecond / perSecond,
    cpuRatio: oursCpuMs / cpuMs,
  }));
}

/** At 512 MB, a function has 289 ms of CPU time each second. */
const races = [
  ...race(
    SINGLE,
    ['inboxHandler', 500, 1],
    [PG_BOSS, 160, 1.4],
    [GRAPHILE, 400, 0.6],
    [GRAPHILE_TUNED, 625, 0.4],
    [GRAPHILE_TWICE, 1250, 0.2],
  ),
  ...race(BATCHES.batch, ['inboxBatchHandler', 1000, 0.1], [PG_BOSS, 800, 0.2]),
  ...race(BATCHES.message, ['inboxBatchHandler', 900, 0.5], [PG_BOSS, 200, 0.1], [GRAPHILE_TUNED, 600, 0.4]),
];

test("the estimate is the ratio of the CPU times, if Relaybox's capped rate leads by more", () => {
  // The capped rates are 289 and 160, which would give 1.8.
  expect(memoryTable(races)).toContain('| pg-boss, one message in each transaction | 3.13× | 1.4× |');
});

test("the estimate is the ratio of the capped rates, if Relaybox's CPU time leads by more", () => {
  // Neither side reaches its cap. The CPU times would give 2.0.
  expect(memoryTable(races)).toContain('| pg-boss, with batches of 50 on both sides | 1.25× | 1.3× |');
});

test("a rate at the default memory is capped by the function's share of a core", () => {
  expect(rateTable(races).slice(2)).toEqual([
    '| One message in each transaction | 500 | 290 |',
    '| Batches of 50, with one statement for each message | 900 | 580 |',
    '| Batches of 50, with one statement for each batch | 1,000 | 1,000 |',
  ]);
});

test('the README takes each pair from its own race, and names the best wait among the peers only', () => {
  const wait = (busyTenants: number, name: string, p50Ms: number) => ({
    busyTenants,
    name,
    p50Ms,
    p95Ms: p50Ms,
    maxWaitMs: 5_000,
    perSecond: 100,
  });
  const quietWaits = [
    wait(1, 'pg-boss', 33),
    wait(1, 'DBOS', 16),
    wait(80, 'Relaybox, with a cap', 400),
    wait(80, 'DBOS', 5_000),
  ];
  const latencies = [
    { table: 'alone', name: GRAPHILE_TUNED, network: 'none', p50Ms: 5, p99Ms: 9 },
    { table: 'alone', name: GRAPHILE_TUNED, network: 'simulated', p50Ms: 13, p99Ms: 16 },
  ] as const;
  expect(headlineRatios({ races, latencies, quietWaits }).slice(2)).toEqual([
    '| pg-boss, one message in each transaction | 3.13× | 1.4× |',
    '| graphile-worker, in a hand-tuned transaction | 0.80× | 0.4× |',
    '| The same, while Relaybox takes batches, with one statement for each message | 1.50× | 0.8× |',
    '',
    expect.stringMatching(/ 13 ms after .* 16 ms beside one backlog, and over 5 s beside 80/),
  ]);
});

test('the route gives a handler the CPU time of the table of backlogs, and keeps its own ratio', () => {
  const handler = { name: 'Handler', megabytes: 512, instances: 2, cpuMs: 1.6, ratio: 2 };
  const table = routeTable([handler, { ...handler, name: 'Handler, with keys' }], races);
  expect(table).toContain('| Handler | 1 | 2.0 | 580 |');
  expect(table.at(-1)).toMatch(/sends keys, and the handler .* about 360 .* Without keys .* about 580 /);
});

test('a wait that the run cut off is shown as a bound, and not as a time', () => {
  const row = {
    busyTenants: 80,
    name: 'DBOS',
    p50Ms: 1_234,
    p95Ms: 5_000,
    maxWaitMs: 5_000,
    perSecond: 44.5,
  };
  expect(quietWaitTable([row]).at(-1)).toBe('| 80 | DBOS | 1,200 ms | over 5 s | 45 |');
});
