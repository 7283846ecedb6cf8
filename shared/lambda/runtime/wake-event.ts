import { batchResponse } from '../../core/batch-response.ts';
import { defaults } from '../../core/defaults.ts';
import { ConfigurationError } from '../../core/errors.ts';
import type { Telemetry } from '../../core/telemetry.ts';
import { readWake, type Waker } from '../../publish/waker.ts';
import { isSweep, recordsOf, SWEEPS } from './event.ts';

/** Why a worker was started: by wakes, or by the scheduled sweep. */
export interface Trigger {
  /** How many wakes in a row brought no progress. 0 for a sweep. */
  readonly wakeHops: number;
  readonly sweep: boolean;
  /** How many records were not wakes. They come from a queue that this function must not read. */
  readonly strangers: number;
  /** The caller polls, so the invocation does not need to wake the next one. */
  readonly poll?: true;
  /** Set if all records are early wakes: the first time at which one is due. Pass it on, and leave the database alone. */
  readonly dueAt?: number;
}

/** The event that a host passes between sweeps. It counts as a wake. */
export const POLL = Object.freeze({});

/** What an invocation knows about the next one. */
export interface WorkReport {
  /** The invocation changed at least one message. */
  readonly progress: boolean;
  /** The invocation ran out of time with work still due. */
  readonly workLeft: boolean;
  /** Undefined if nothing is waiting. */
  readonly nextDueSeconds: number | undefined;
}

/** A wait this long cannot become a busy loop. */
export const CALM_SECONDS = 5;

/** Success for Lambda's SQS trigger, with or without partial batch responses. */
export interface Acknowledged {
  readonly batchItemFailures: readonly never[];
}

/** Reads the event of a relay or a handler. Throws `ConfigurationError` unless it is a sweep or an SQS event. */
export function readTrigger(event: unknown, who = 'This function'): Trigger {
  if (event === POLL) return { wakeHops: 0, sweep: false, strangers: 0, poll: true };
  const records = isSweep(event) ? [] : recordsOf(event, who, `wakes from its wake queue, or ${SWEEPS}`);
  const wakes = records.flatMap(({ body }) => readWake(body) ?? []);
  // The lowest count wins: a fresh wake means that there is new work.
  const wakeHops = wakes.length > 0 ? Math.min(...wakes.map((wake) => wake.wakeHops)) : 0;
  const dueAt = Math.min(...wakes.map((wake) => wake.dueAt ?? 0));
  const early = wakes.length > 0 && dueAt > Date.now();
  return {
    wakeHops,
    sweep: records.length === 0,
    strangers: records.length - wakes.length,
    ...(early && { dueAt }),
  };
}

/** Acknowledges wakes. Throws `ConfigurationError` if messages came with them, because any response may delete those. */
export function acknowledge({ strangers }: Trigger, who: string): Acknowledged {
  if (strangers === 0) return batchResponse([]);
  throw new ConfigurationError(
    `${who} was invoked with ${strangers} SQS ${strangers === 1 ? 'record that is not a wake' : 'records that are not wakes'}. ` +
      'The only queue that should trigger this function is its wake queue. To read messages from a queue, use an inbox or an sqsConsumer.',
  );
}

/**
 * Wakes the next invocation if it has work to do. A chain of immediate wakes without progress slows down at a limit, so
 * a fault cannot become a busy loop. It must not end there: the one wake stands for the timers of all waiting messages.
 */
export async function wakeNext(
  waker: Waker | undefined,
  report: WorkReport,
  trigger: Trigger,
  telemetry: Telemetry,
  lane?: string,
): Promise<void> {
  const due = report.workLeft ? 0 : report.nextDueSeconds;
  if (waker === undefined || due === undefined || trigger.poll) return;
  // Probes make no progress either, and several lanes' probes can be close together. Slow them down instead.
  const slowDown = due > 0 && !report.progress && trigger.wakeHops >= defaults.maxWakeHops / 2;
  const seconds = slowDown ? Math.max(due, CALM_SECONDS) : due;
  const wakeHops = report.progress || seconds >= CALM_SECONDS ? 0 : trigger.wakeHops + 1;
  if (wakeHops > defaults.maxWakeHops) {
    telemetry.count('WakeHopLimit', 1, lane);
    telemetry.logger.warn('Repeated wakes made no progress, so the next one is delayed', {
      lane,
      wakeHops,
    });
    return await waker.wakeIn(CALM_SECONDS, defaults.maxWakeHops);
  }
  if (seconds <= 0) await waker.wake(wakeHops);
  else await waker.wakeIn(seconds, wakeHops);
}
