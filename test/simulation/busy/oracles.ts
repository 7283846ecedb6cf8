/** What a scene knows about its jobs, and the two things that it judges: cuts and waits. */
import type { Logger } from '../../../shared/core/telemetry.ts';
import { State } from '../../../shared/message/message.ts';
import type { InboxRecord } from '../../../shared/store-suite/memory/inbox-tables.ts';

/** A call to a service, which honours the signal as `fetch` does. */
export interface Work {
  readonly ms: number;
  readonly type?: string;
  readonly key?: string;
  readonly tenant?: string;
  readonly delaySeconds?: number;
  /** Runs after the call, and may throw. */
  readonly atEnd?: (job: Job, tools: { logger: Logger }) => void;
}

export interface Job extends Work {
  readonly record: InboxRecord;
  readonly dueAt: number;
  readonly starts: number[];
  /** How often its signal stopped it in mid-call. */
  cuts: number;
}

export const throws = (error: Error) => () => {
  throw error;
};

export const hasEnded = ({ record }: Job) => record.ended;

export const doneOf = (jobs: readonly Job[]) =>
  jobs.filter(({ record }) => record.state === State.Processed).length;

export const UNHARMED = { cut: 0, charged: 0, failed: 0 };

/** How many jobs were cut off, ended with an attempt used up, or are Failed. */
export function harmTo(jobs: readonly Job[]): typeof UNHARMED {
  return {
    cut: jobs.filter(({ cuts }) => cuts > 0).length,
    charged: jobs.filter(({ record }) => record.ended && record.retryCount > 0).length,
    failed: jobs.filter(({ record }) => record.state === State.Failed).length,
  };
}

/** The most seconds from a job's due time to its first start. One that has not started has waited until now. */
export function longestWait(jobs: readonly Job[]): number {
  return Math.max(...jobs.map(({ starts, dueAt }) => (starts[0] ?? performance.now()) - dueAt)) / 1000;
}

/** The most seconds in which none of the jobs started, from their first start until now. */
export function longestGap(jobs: readonly Job[]): number {
  const starts = jobs.flatMap((job) => job.starts).sort((a, b) => a - b);
  if (starts.length === 0) return Infinity;
  return Math.max(...starts.map((at, n) => (starts[n + 1] ?? performance.now()) - at)) / 1000;
}

/** The seconds in the slots that the jobs have been given. */
export function slotSeconds(jobs: readonly Job[]): number {
  return jobs.reduce((sum, { starts, ms }) => sum + starts.length * ms, 0) / 1000;
}
