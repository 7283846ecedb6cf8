/**
 * Rounds the timeouts that stand in a `SET`, by at most about 3%. Before PostgreSQL 18, each different text takes an
 * entry in pg_stat_statements, and exact values would evict the application's entries.
 *
 * `set_config` takes a parameter, but it pins an RDS Proxy. It also takes a snapshot, after which a handler can no
 * longer raise its isolation level.
 */
import { clampMs } from '../../../core/time-limit.ts';

export function roundedUp(ms: number): number {
  return rounded(ms, Math.ceil);
}

export function roundedDown(ms: number): number {
  return rounded(ms, Math.floor);
}

/** Zero would mean "no limit", so the minimum is one. */
function rounded(ms: number, round: (steps: number) => number): number {
  const whole = clampMs(ms, 1);
  const step = stepAt(whole);
  return clampMs(round(whole / step) * step);
}

/** For example: 250 ms from 10 s on, 500 ms from 15 s, 1 s from 30 s, 2 s from 60 s, and 2.5 s from 100 s. */
function stepAt(ms: number): number {
  const unit = 10 ** Math.max(0, String(ms).length - 2);
  if (ms < 15 * unit) return unit / 4;
  if (ms < 30 * unit) return unit / 2;
  return ms < 60 * unit ? unit : 2 * unit;
}
