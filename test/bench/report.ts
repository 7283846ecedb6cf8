import type { Counts } from '../../scripts/cost/counts.ts';

/** The tables of figures in the benchmark's README, each with the heading of its second column. */
export const tables = {
  types: 'Round trips',
  handling: 'Messages a second',
  publishing: 'Messages a second',
  producing: 'Transactions a second',
  moves: 'Milliseconds',
  status: 'Milliseconds',
  discard: 'Milliseconds for 1,000 messages',
  costs: 'Measured',
  synth: 'Seconds of CPU time',
} as const;

export type Table = keyof typeof tables;

/** The names that several tables share. */
export const PG_BOSS = 'pg-boss, transactional';
export const GRAPHILE = 'graphile-worker, writes once';
export const GRAPHILE_TUNED = 'graphile-worker, writes once, tuned';
export const GRAPHILE_TWICE = 'graphile-worker, can write twice';
export const SINGLE = 'Single messages';
export const BATCHES = {
  batch: 'Batches, one statement per batch',
  message: 'Batches, one statement per message',
} as const;
export const WITH_TENANTS = {
  single: 'Single jobs of 100 tenants',
  batch: 'Batches of 100 tenants',
} as const;
export const NO_TENANTS = 'The same, without tenants';
/** The stages that a backlog passes in the default stack. */
export const ROUTE = { relay: 'Relay', ingest: 'Ingest', handler: 'Handler' } as const;

/** The same stages behind `Destination.inbox()`. */
export const KEYED_ROUTE = {
  relay: 'Relay, FIFO with keys',
  ingest: 'Ingest, FIFO with keys',
  handler: 'Handler, with keys',
} as const;

/** How a contender handled one backlog. */
export interface Speed {
  readonly perSecond: number;
  /** Round trips for each message. */
  readonly trips: number;
  /** The CPU time of the worker's process for each message. */
  readonly cpuMs: number;
}

export interface Limit {
  readonly name: string;
  readonly value: number;
  readonly limit: number;
  readonly is: 'at least' | 'at most';
  readonly within: boolean;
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

/** The server's CPU time for a wake with one message. */
export interface WakeRow {
  readonly route: string;
  readonly worker: string;
  readonly cpuMs: number;
  /** Divided by the same worker's time on a direct connection. */
  readonly againstDirect: number;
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

/** Tenants whose schedules are due at once. The totals are those of the round whose ratio is the median. */
export interface ScheduleRow {
  readonly count: number;
  readonly zones: number;
  readonly batchSize: number;
  /** Until all runs are handled. */
  readonly seconds: number;
  readonly peerSeconds: number;
  /** Until all runs are stored, while none is handled. */
  readonly makingSeconds: number;
  readonly peerMakingSeconds: number;
}

/** A contender in a backlog. The rates are those of the round whose ratio is the median. */
export interface RaceRow extends Speed {
  readonly work: string;
  readonly name: string;
  /** Relaybox's rate in the same round. */
  readonly oursPerSecond: number;
  /** Relaybox's CPU time, divided by this contender's. */
  readonly cpuRatio: number;
  /** Relaybox's rate, divided by this contender's. */
  readonly ratio: number;
}

/** A function on the route, as the construct deploys it. */
export interface StageSetup {
  readonly name: string;
  readonly megabytes: number;
  /** How many work on a backlog. Lambda starts as many producers as there are requests. */
  readonly instances?: number;
  /** The messages of one invocation. A relay or a handler goes on until the backlog ends. */
  readonly batchSize?: number;
}

/** That function's CPU time for each message, beside that of one that is written by hand. */
export interface StageRow extends StageSetup {
  readonly cpuMs: number;
  /** That time, divided by the other function's. */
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

/** The CPU time of a transaction through an ORM on `tx`. */
export interface OrmRow {
  readonly name: string;
  readonly cpuMs: number;
  /** Divided by the time on its own pool. */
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

/** How long a quiet tenant's jobs wait for their start, beside a backlog. */
export interface QuietWaitRow {
  readonly busyTenants: number;
  readonly name: string;
  readonly p50Ms: number;
  readonly p95Ms: number;
  /** A longer wait is not measured, and counts as this long. */
  readonly maxWaitMs: number;
  /** The backlog's jobs that started each second. */
  readonly perSecond: number;
}

export interface Report {
  /** The size of the run, the machine, the versions and the speed of the simulated network. */
  readonly setup: string;
  readonly limits: readonly Limit[];
  readonly figures: readonly Figure[];
  readonly burdens: readonly Burden[];
  readonly wakes: readonly WakeRow[];
  readonly bursts: readonly BurstRow[];
  readonly schedules: readonly ScheduleRow[];
  readonly coldStarts: readonly ColdRow[];
  readonly orms: readonly OrmRow[];
  readonly latencies: readonly Latency[];
  readonly quietWaits: readonly QuietWaitRow[];
  readonly races: readonly RaceRow[];
  readonly stages: readonly StageRow[];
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

export function shownWait(ms: number, maxWaitMs: number): string {
  return ms < maxWaitMs ? `${shown(ms, 2)} ms` : `over ${shown(maxWaitMs / 1000)} s`;
}
