import assert from 'node:assert/strict';
import pg from 'pg';
import type { Counts } from '../../scripts/cost/counts.ts';
import type {
  Burden,
  BurstRow,
  ColdRow,
  Latency,
  OrmRow,
  QuietWaitRow,
  RaceRow,
  ScheduleRow,
  Speed,
  StageRow,
  StageSetup,
  Table,
  WakeRow,
} from './report.ts';

/** Every file in `scenarios/` exports one of these as `scenario`. The file's name is what `--only` takes. */
export type Scenario = (bench: Bench) => Promise<void>;

/** The simulated network between a function and its database. */
export interface Network {
  /** What `SELECT 1` takes over it. */
  readonly roundTripMs: number;
  /** The URL that reaches this database over the network. */
  to(url: string): string;
  /** The round trips so far, of all connections. */
  trips(): number;
  stop(): Promise<unknown>;
}

/** What a scenario works with. */
export interface Bench {
  readonly network: Network;
  /** The size for this run: a tenth with `--quick`. */
  size(full: number): number;
  /** Creates a database with Relaybox's tables, or an empty one, and returns its URL. */
  database(options?: { readonly empty: boolean }): Promise<string>;
  /** Runs `cleanUp` when the scenario ends. The last one registered runs first. */
  defer(cleanUp: () => unknown): void;
  /** Takes one sample from each contender per round, in rotating order, so that a slow minute hits all of them. */
  compare<Name extends string>(
    rounds: number,
    contenders: Readonly<Record<Name, () => Promise<number>>>,
  ): Promise<Record<Name, number[]>>;
  /** Compares contenders in five rounds after one to warm up, and adds them to the table of backlogs. The first is Relaybox. */
  race<Name extends string>(
    work: string,
    contenders: Readonly<Record<Name, () => Promise<Speed>>>,
  ): Promise<Record<Name, RaceRow>>;
  /** Compares two functions' CPU time in five rounds after one to warm up, and adds a row to the table of the route. */
  stage(setup: StageSetup, ours: () => Promise<Speed>, byHand: () => Promise<Speed>): Promise<StageRow>;
  /** Adds a row for each name to a table of the docs, with the median of its samples. */
  record(table: Table, samples: Readonly<Record<string, readonly number[]>>, unit?: string): void;
  /** Records the counts that the everyday table and the cost estimate are made from. */
  count(counts: Counts): void;
  /** Adds a row to the table of what a message costs the database. */
  burden(row: Burden): void;
  /** Adds a row to the table of what a wake costs behind a pooler. */
  wake(row: WakeRow): void;
  /** Adds a row to the table of bursts. */
  burst(row: BurstRow): void;
  /** Adds a row to the table of schedules. */
  schedule(row: ScheduleRow): void;
  /** Adds a row to the table of cold starts. */
  coldStart(row: ColdRow): void;
  /** Adds a row to the table of ORMs. */
  orm(row: OrmRow): void;
  /** Adds a row to a table of latencies on hosts, with the median and the 99th percentile of its samples. */
  latency(table: Latency['table'], name: string, network: string, samplesMs: readonly number[]): void;
  /** Adds a row to the table of a quiet tenant's waits. */
  quietWait(row: QuietWaitRow): void;
  /** Records a figure with its regression limit. A figure beyond it fails the run. */
  limit(name: string, value: number, is: 'at least' | 'at most', limit: number): void;
}

/** A pool for setting up and checking. */
export function poolFor(bench: Bench, url: string): pg.Pool {
  const pool = new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 });
  bench.defer(() => pool.end());
  return pool;
}

/** Gives every contender the same start: fresh statistics, and no vacuum or checkpoint due. */
export async function tidy(admin: pg.Pool): Promise<void> {
  const { rows } = await admin.query(
    "SELECT string_agg(relid::regclass::text, ', ') AS tables FROM pg_stat_user_tables",
  );
  await admin.query(`VACUUM (ANALYZE) ${rows[0].tables}`);
  await admin.query('CHECKPOINT');
}

/** Where the server will write its next record of the write-ahead log. */
export async function logPosition(client: pg.Client): Promise<string> {
  return (await client.query('SELECT pg_current_wal_insert_lsn() AS position')).rows[0].position;
}

/** The numbers from 0 to `count` − 1. */
export function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, n) => n);
}

export function chunks<Item>(items: readonly Item[], size: number): Item[][] {
  return upTo(Math.ceil(items.length / size)).map((n) => items.slice(n * size, (n + 1) * size));
}

export function median(samples: readonly number[]): number {
  const sorted = samples.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2;
}

/** The smallest sample that this percentage of the samples do not exceed. */
export function percentile(samples: readonly number[], percent: number): number {
  return samples.toSorted((a, b) => a - b)[Math.ceil((samples.length * percent) / 100) - 1] ?? Number.NaN;
}

export function p99(samples: readonly number[]): number {
  return percentile(samples, 99);
}

/** The median of the round-by-round ratios, so that one bad round does not decide. */
export function ratio(of: readonly number[], to: readonly number[]): number {
  return median(of.map((value, round) => value / (to[round] ?? Number.NaN)));
}

/** Both samples of the round whose ratio is the median, so that a reader who divides them gets that ratio. */
export function medianRound(of: readonly number[], to: readonly number[]): readonly [number, number] {
  const rounds = of.map((value, round) => [value, to[round] ?? Number.NaN] as const);
  // A contender's ratio to itself is 1 in every round, so the samples decide then.
  rounds.sort(([a, b], [c, d]) => a / b - c / d || a - c);
  return rounds[(rounds.length - 1) / 2] ?? assert.fail('Only an odd number of rounds has a median round.');
}

/** How long `work` takes. */
export async function elapsedMs(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return performance.now() - started;
}

/** The rate of `work`, which handles `count` items. */
export async function perSecond(count: number, work: () => Promise<unknown>): Promise<number> {
  return (count * 1000) / (await elapsedMs(work));
}

/** The payload of every scenario: about 400 bytes as JSON. */
export const payload = { orderId: '12345678', text: 'x'.repeat(368) };
