import { withFirstError } from './aborted.ts';
import type { AttemptFailure } from './causes.ts';
import type { ClassifyOptions } from './classify.ts';
import type { AttemptLimits } from './limits.ts';

/** What is known of an attempt that did not commit. */
export interface Facts {
  /** What its steps threw. Undefined if they were cut off first. */
  readonly thrown: AttemptFailure | undefined;
  /** What Relaybox has refused the application's code. That code may have caught it, and failed in another way. */
  readonly refusal: AttemptFailure | undefined;
  /** The application's code has returned without awaiting all of its statements. */
  readonly leftUnawaited: boolean;
  /** How the application's code has ended the transaction itself. */
  readonly endedInside: string | undefined;
  /** The error's text, if a second connection has failed too. */
  readonly outage: string | undefined;
  readonly lostConnection: boolean;
  /** The work's signal was aborted, because of the time limit or an `interruption`. */
  readonly askedToStop: boolean;
  readonly interruption: AttemptFailure | undefined;
  /** A database statement was running when the work was asked to stop. */
  readonly stoppedInStatement: boolean;
  /** The database's error that the work had caught by then. */
  readonly caught: Error | undefined;
}

type Options = Pick<AttemptLimits, 'fullTime' | 'limitMs'> & ClassifyOptions;

/** An attempt's one failure. If the handler's own work may have succeeded, `onFailed` must not compensate it. */
export function whyFailed(facts: Facts, options: Options): AttemptFailure {
  const failure = chooseCause(facts, options);
  const { cause } = failure;
  const mayHaveSucceeded = cause === 'refused' || cause === 'partly committed' || facts.leftUnawaited;
  return mayHaveSucceeded ? { ...failure, withoutOnFailed: true } : failure;
}

/** The first rule that applies decides. */
function chooseCause(facts: Facts, options: Options): AttemptFailure {
  const { thrown, refusal, endedInside, outage } = facts;
  if (thrown?.cause === 'no connection') return thrown;
  if (endedInside !== undefined)
    return { cause: 'partly committed', reason: `The message will not be retried: ${endedInside}` };
  // With `Rejected`, the handler says that its work has failed, so `onFailed` must run.
  if (refusal) return thrown?.cause === 'rejected' ? thrown : { ...refusal, cause: 'refused' };
  if (outage !== undefined)
    return { cause: thrown?.cause === 'not started' ? 'not started' : 'database down', reason: outage };
  if (facts.askedToStop || !thrown)
    return facts.interruption ?? withFirstError(outOfTime(facts, options), facts.caught, options);
  if (thrown.cause === 'error' && facts.lostConnection) return { ...thrown, cause: 'connection lost' };
  return thrown;
}

/** Ignores what the work threw after it was asked to stop, except for `Unavailable`, which means that a service hung. */
function outOfTime({ thrown, stoppedInStatement }: Facts, { fullTime, limitMs }: Options): AttemptFailure {
  if (!fullTime) return { cause: 'cut short', reason: 'The invocation ran out of time' };
  const seconds = Math.round(limitMs / 100) / 10;
  if (thrown?.cause === 'service down')
    return { ...thrown, cause: 'service hung', reason: `Timed out after ${seconds} s: ${thrown.reason}` };
  const advice = stoppedInStatement
    ? "A database statement was still running, perhaps behind a lock. Look for a migration or another long transaction. If there was none, speed up the handler's statements, or raise the function's timeout. If your handlers compute, set parallelism to 1."
    : "Make the handler faster, or raise the function's timeout. If the handler calls withTransaction, first check whether that call waits for a row that tx has locked.";
  return {
    cause: 'timed out',
    reason: `Timed out: the handler did not finish within ${seconds} s. ${advice}`,
  };
}
