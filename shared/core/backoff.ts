import { defaults } from './defaults.ts';

/** Exponential backoff settings. */
export interface Backoff {
  /** The first wait, from 0 to 86,400. */
  readonly firstSeconds: number;
  /** How many times as long each further wait is, from 1 to 100. */
  readonly factor: number;
  /** The longest wait, from 0 to 604,800. */
  readonly maxSeconds: number;
}

/** The delay between attempts: 5 s, doubling up to 5 min. */
export const retryBackoff: Backoff = {
  firstSeconds: defaults.firstRetrySeconds,
  factor: defaults.retryFactor,
  maxSeconds: defaults.maxRetrySeconds,
};

/** The delay between probes: 1 s, doubling up to 1 min. */
export const breakerBackoff: Backoff = {
  firstSeconds: defaults.breakerFirstSeconds,
  factor: 2,
  maxSeconds: defaults.breakerMaxSeconds,
};

/** Fills in a partial backoff from `base`. An inherited cap never shortens the first wait. */
export function completeBackoff(base: Backoff, given: Partial<Backoff> = {}): Backoff {
  const { firstSeconds = base.firstSeconds, factor = base.factor } = given;
  return { firstSeconds, factor, maxSeconds: given.maxSeconds ?? Math.max(base.maxSeconds, firstSeconds) };
}

/**
 * Seconds to wait after the nth failure, counted from 1. Jitter takes up to a fifth off, so rows that failed together
 * do not return together and no wait exceeds the cap.
 */
export function backoffSeconds(
  failure: number,
  backoff: Backoff = retryBackoff,
  random: () => number = Math.random,
): number {
  if (backoff.firstSeconds === 0) return 0;
  // A large exponent overflows to Infinity, which the cap absorbs.
  const full = Math.min(
    backoff.maxSeconds,
    backoff.firstSeconds * backoff.factor ** Math.max(0, failure - 1),
  );
  return full * (1 - 0.2 * random());
}
