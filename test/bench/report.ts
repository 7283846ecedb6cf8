import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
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

/** These rates stand in the manual instead. */
const forUsers = new Set([
  '`inboxHandler`',
  '`sqsConsumer`, 100 records an invocation',
  'Plain transactions, with a deduplicating insert',
  'Plain transactions, without deduplication',
  '`inboxBatchHandler`, one statement per batch',
  'pg-boss, one statement per batch',
  'Relay to SQS (10 ms a call)',
]);

/** The table `trips` stands in the manual. */
export type Table = keyof typeof tables | 'trips';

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

/** The time from a commit until a host delivers its message. */
export interface Latency {
  readonly name: string;
  readonly network: string;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface Report {
  /** The size of the run, the machine and the versions. */
  readonly setup: string;
  readonly goals: readonly Goal[];
  readonly figures: readonly Figure[];
  readonly burdens: readonly Burden[];
  readonly bursts: readonly BurstRow[];
  readonly latencies: readonly Latency[];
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
  const { setup, goals, counts } = report;
  const trips = report.figures.filter(({ table }) => table === 'trips');
  const figures = report.figures.filter(({ table }) => table !== 'trips');
  const others = figures.filter(({ name }) => !forUsers.has(name));
  const blocks = Object.entries(tables).map(([name, heading]) => [
    name,
    figureTable(
      heading,
      others.filter(({ table }) => table === name),
    ),
  ]);
  await fill(SCORECARD, {
    goals: ['| What | Measured | Goal | Result |', '|---|--:|--:|---|', ...goals.map(goalRow)],
    ...Object.fromEntries(blocks),
  });
  await fill(MANUAL, {
    setup: [setup],
    latency: latencyTable(report.latencies),
    trips: figureTable('Round trips for each message', trips),
    rates: figureTable(
      tables.handling,
      figures.filter(({ name }) => forUsers.has(name)),
    ),
  });
  await writeBurdens(report);
  await writeBursts(report);
  await fill('README.md', { headlines: [headline(figures)] });
  if (counts) await writeCounts(counts);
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

function headline(figures: readonly Figure[]): string {
  const rate = (name: string) =>
    shown(figures.find((figure) => figure.name === name)?.value ?? assert.fail(name));
  const [single, batches] = [rate('`inboxHandler`'), rate('`inboxBatchHandler`, one statement per batch')];
  return (
    `With a backlog, one handler instance processes ${single} messages a second, or ${batches} in batches, ` +
    `on ${availableParallelism()} cores and a simulated network ([method and all figures](${MANUAL})).`
  );
}

function latencyTable(latencies: readonly Latency[]): string[] {
  const rows = latencies.map(
    ({ name, network, p50Ms, p99Ms }) => `| ${name} | ${network} | ${shown(p50Ms, 2)} | ${shown(p99Ms, 2)} |`,
  );
  return ['| From the commit | Network | p50, ms | p99, ms |', '|---|---|--:|--:|', ...rows];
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
