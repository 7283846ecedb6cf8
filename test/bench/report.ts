import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import type { Counts } from '../../scripts/cost/counts.ts';

const root = new URL('../../', import.meta.url);

const [MANUAL, SCORECARD] = ['docs/performance.md', 'test/bench/README.md'];

/** The tables of figures in the benchmark's README, each with the heading of its second column. */
const tables = {
  types: 'Round trips',
  handling: 'Messages a second',
  publishing: 'Messages a second',
  producing: 'Transactions a second',
  costs: 'Measured',
} as const;

export type Table = keyof typeof tables;

/** The names that several tables share. */
export const PG_BOSS = 'pg-boss, transactional';
export const GRAPHILE = 'graphile-worker, writes once';
export const GRAPHILE_TUNED = 'graphile-worker, writes once, tuned';
export const GRAPHILE_TWICE = 'graphile-worker, can write twice';
export const SINGLE = 'Single messages';

/** How a contender handled one backlog. */
export interface Speed {
  readonly perSecond: number;
  /** Round trips for each message. */
  readonly trips: number;
}

export interface Goal {
  readonly name: string;
  readonly value: number;
  readonly goal: number;
  readonly is: 'at least' | 'at most';
  readonly met: boolean;
}

export interface Figure {
  readonly table: Table;
  readonly name: string;
  readonly value: number;
  readonly unit: string | undefined;
}

/** What one message costs the database. */
export interface Burden {
  readonly name: string;
  readonly walBytes: number;
  readonly commits: number;
  readonly buffers: number;
  /** While another session holds a snapshot. */
  readonly heldBuffers: number;
}

/** A backlog, and the handler function that takes it. */
export interface Burst {
  readonly messages: number;
  readonly handlerMs: number;
  readonly maxConcurrency: number;
  readonly parallelism: number;
}

export interface BurstResult {
  /** From the commit to the last message. */
  readonly seconds: number;
  /** The same if every slot were busy from the start, with nothing but the handler's wait. */
  readonly floorSeconds: number;
  /** The most invocations at once. */
  readonly instances: number;
}

export type BurstRow = Burst & BurstResult;

/** A contender in a backlog. The rates are those of the round whose ratio is the median. */
export interface RaceRow extends Speed {
  readonly work: string;
  readonly name: string;
  /** Relaybox's rate in the same round. */
  readonly oursPerSecond: number;
  /** Relaybox's rate, divided by this contender's. */
  readonly ratio: number;
}

/** A contender's median CPU time, from the start of its process. */
export interface ColdRow {
  readonly work: string;
  readonly name: string;
  readonly initMs: number;
  readonly totalMs: number;
  /** Relaybox's total, divided by this contender's. */
  readonly ratio: number;
}

/** The time from a commit until a host delivers its message. */
export interface Latency {
  readonly table: 'alone' | 'uneven' | 'hosts';
  readonly name: string;
  readonly network: string;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface Report {
  /** The size of the run, the machine and the versions. */
  readonly machine: string;
  /** The same, with the speed of the simulated network. */
  readonly setup: string;
  readonly goals: readonly Goal[];
  readonly figures: readonly Figure[];
  readonly burdens: readonly Burden[];
  readonly bursts: readonly BurstRow[];
  readonly coldStarts: readonly ColdRow[];
  readonly latencies: readonly Latency[];
  readonly races: readonly RaceRow[];
  /** Undefined unless the everyday scenario ran. */
  readonly counts: Counts | undefined;
  /** The scenarios that threw. */
  readonly failed: readonly string[];
  readonly seconds: number;
}

/** Three significant digits: the fourth is noise. */
export function shown(value: number, digits = 3): string {
  return value.toLocaleString('en-US', { maximumSignificantDigits: digits });
}

/** Replaces every measured figure in the docs. */
export async function writeDocs(report: Report): Promise<void> {
  const { setup, goals, figures, latencies, counts } = report;
  const blocks = Object.entries(tables).map(([name, heading]) => [
    name,
    figureTable(
      heading,
      figures.filter(({ table }) => table === name),
    ),
  ]);
  const times = (name: Latency['table']) => latencies.filter(({ table }) => table === name);
  await fill(SCORECARD, {
    goals: ['| What | Measured | Goal | Result |', '|---|--:|--:|---|', ...goals.map(goalRow)],
    hosts: latencyTable('From the commit', times('hosts')),
    ...Object.fromEntries(blocks),
  });
  await fill(MANUAL, {
    setup: [setup],
    alone: aloneTable(times('alone')),
    uneven: latencyTable('Wait for a start', times('uneven')),
  });
  await writeBacklogs(report);
  await writeBurdens(report);
  await writeBursts(report);
  await writeColdStarts(report);
  if (counts) await writeCounts(counts);
}

/** Replaces the table of backlogs, the README's headlines, and the rows of their goals. */
export async function writeBacklogs({ setup, races, goals }: Report): Promise<void> {
  await fill(MANUAL, { backlog: [...raceTable(races), '', setup] });
  await fill('README.md', { headlines: headlines(races) });
  await replaceGoals(goals);
}

/** Replaces the table of what a message costs the database. */
export async function writeBurdens({ burdens }: Report): Promise<void> {
  const rows = burdens.map(
    ({ name, walBytes, commits, buffers, heldBuffers }) =>
      `| ${name} | ${shown(walBytes)} | ${commits.toFixed(1)} | ${shown(buffers)} | ${shown(heldBuffers)} |`,
  );
  const head = '| Route | WAL, bytes | Commits | Buffers | Buffers under a held snapshot |';
  await fill(MANUAL, { database: [head, '|---|--:|--:|--:|--:|', ...rows] });
}

/** Replaces the table of how long a burst takes. */
export async function writeBursts({ bursts }: Report): Promise<void> {
  const rows = bursts.map(
    ({ maxConcurrency, parallelism, instances, seconds, floorSeconds }) =>
      `| ${maxConcurrency} | ${parallelism} | ${instances} | ${shown(seconds)} | ${shown(floorSeconds)} |`,
  );
  const head = '| `maxConcurrency` | `parallelism` | Instances at work | Seconds | Floor, in seconds |';
  await fill(MANUAL, { burst: [head, '|--:|--:|--:|--:|--:|', ...rows] });
}

/** Replaces the table of cold starts, and the rows of their goals. */
export async function writeColdStarts({ machine, coldStarts, goals }: Report): Promise<void> {
  const rows = coldStarts.map(({ work, name, ratio, totalMs, initMs }, n) => {
    const [group, against] = coldStarts[n - 1]?.work === work ? ['', ratio.toFixed(2)] : [work, ''];
    return `| ${group} | ${name} | ${against} | ${shown(totalMs)} | ${shown(initMs)} |`;
  });
  const head = "| Function | Built with | Relaybox's time ÷ this time | CPU, ms | Of that in init, ms |";
  await fill(MANUAL, { cold: [head, '|---|---|--:|--:|--:|', ...rows, '', machine] });
  await replaceGoals(goals);
}

/** Leaves the rows of all other goals as they are. */
async function replaceGoals(goals: readonly Goal[]): Promise<void> {
  const file = new URL(SCORECARD, root);
  const lines = (await readFile(file, 'utf8')).split('\n').map((line) => {
    const goal = goals.find(({ name }) => line.startsWith(`| ${name} |`));
    return goal ? goalRow(goal) : line;
  });
  await writeFile(file, lines.join('\n'));
}

/** The cost test makes every table that comes from the counts, and holds the docs to them afterwards. */
async function writeCounts(counts: Counts): Promise<void> {
  await writeFile(new URL('scripts/cost/counts.json', root), `${JSON.stringify(counts, null, 2)}\n`);
  const update = ['node_modules/vitest/vitest.mjs', 'run', 'test/scripts/cost.cdk.test.ts', '--update'];
  execFileSync(process.execPath, update, { cwd: root, stdio: ['ignore', process.stderr, process.stderr] });
}

function goalRow({ name, value, is, goal, met }: Goal): string {
  // A narrow miss must not be rounded to its goal.
  const measured = shown(value, !met && shown(value) === shown(goal) ? 5 : 3);
  return `| ${name} | ${measured} | ${is === 'at least' ? '≥' : '≤'} ${goal} | ${met ? 'met' : '**missed**'} |`;
}

/** The README's figures. Relaybox has the first row of each group, and the first batches take one statement each. */
function headlines(races: readonly RaceRow[]): string[] {
  const singles = races.filter(({ work }) => work === SINGLE);
  const batches = races.filter(({ work }) => work !== SINGLE);
  const ourRate = ([ours]: readonly RaceRow[]): string =>
    shown(ours?.perSecond ?? assert.fail('No race ran'));
  const ratio = (rows: readonly RaceRow[], name: string): string => {
    const peer = rows.find((row) => row.name === name) ?? assert.fail(name);
    return `${peer.ratio.toFixed(2)}×`;
  };
  return [
    `One instance handles ${ourRate(singles)} messages a second, if each inserts one row. It handles ${ourRate(batches)} if one statement inserts a batch of 50.`,
    '',
    "| Compared with | Relaybox's speed |",
    '| --- | --: |',
    `| pg-boss | ${ratio(singles, PG_BOSS)} |`,
    `| pg-boss, both with such batches | ${ratio(batches, PG_BOSS)} |`,
    `| graphile-worker, in a transaction that you write | ${ratio(singles, GRAPHILE)} |`,
    `| graphile-worker, if you also tune that transaction | ${ratio(singles, GRAPHILE_TUNED)} |`,
    `| graphile-worker, if a crash may repeat a write | ${ratio(singles, GRAPHILE_TWICE)} |`,
  ];
}

function raceTable(races: readonly RaceRow[]): string[] {
  const rows = races.map(({ work, name, ratio, trips, perSecond, oursPerSecond }, n) => {
    const [group, against, ours] =
      races[n - 1]?.work === work ? ['', ratio.toFixed(2), shown(oursPerSecond)] : [work, '', ''];
    return `| ${group} | ${name} | ${against} | ${trips.toFixed(2)} | ${shown(perSecond)} | ${ours} |`;
  });
  const head =
    "| Work | Worker | Relaybox's rate ÷ this rate | Round trips for each message | Messages a second | Relaybox, in the same round |";
  return [head, '|---|---|--:|--:|--:|--:|', ...rows];
}

/** Relaybox's median, divided by the peer's. Relaybox has the first row of each network. */
function timeAgainst(peer: Latency, all: readonly Latency[]): number {
  return (all.find(({ network }) => network === peer.network) ?? peer).p50Ms / peer.p50Ms;
}

function aloneTable(alone: readonly Latency[]): string[] {
  const rows = alone.map((row, n) => {
    const { network, name, p50Ms, p99Ms } = row;
    const [group, against] =
      alone[n - 1]?.network === network ? ['', timeAgainst(row, alone).toFixed(2)] : [network, ''];
    return `| ${group} | ${name} | ${against} | ${shown(p50Ms, 2)} | ${shown(p99Ms, 2)} |`;
  });
  return [
    "| Network | Worker | Relaybox's time ÷ this time | p50, ms | p99, ms |",
    '|---|---|--:|--:|--:|',
    ...rows,
  ];
}

function latencyTable(heading: string, latencies: readonly Latency[]): string[] {
  const rows = latencies.map(
    ({ name, network, p50Ms, p99Ms }) => `| ${name} | ${network} | ${shown(p50Ms, 2)} | ${shown(p99Ms)} |`,
  );
  return [`| ${heading} | Network | p50, ms | p99, ms |`, '|---|---|--:|--:|', ...rows];
}

function figureTable(heading: string, figures: readonly Figure[]): string[] {
  return [`| What | ${heading} |`, '|---|--:|', ...figures.map(figureRow)];
}

function figureRow({ name, value, unit }: Figure): string {
  return `| ${name} | ${shown(value)}${unit ? ` ${unit}` : ''} |`;
}

/** Puts each block between its `<!-- bench: name -->` and the next `<!-- end -->`. */
async function fill(path: string, blocks: Record<string, readonly string[]>): Promise<void> {
  const file = new URL(path, root);
  let page = await readFile(file, 'utf8');
  for (const [name, lines] of Object.entries(blocks)) {
    const block = new RegExp(`(?<=<!-- bench: ${name} -->\n).*?(?=<!-- end -->)`, 's');
    if (!block.test(page)) throw new Error(`${path} has no block <!-- bench: ${name} -->`);
    page = page.replace(block, () => `\n${lines.join('\n')}\n\n`);
  }
  await writeFile(file, page);
}
