import type { Period } from '../port/traffic.ts';
import { demand, type RequestOf } from '../requests/requests.ts';
import { DAY_MS, HISTORY_DAYS, keptSince, resolutions, startOf } from './entries.ts';

/** A period gets the finest resolution at which it has at most this many steps. */
const MAX_STEPS = 200;
const REACH_MS = HISTORY_DAYS * DAY_MS;
const CENTURY_MS = 36_525 * DAY_MS;

/** A period of whole steps. */
export interface Steps extends Period {
  /** In seconds. */
  readonly step: number;
  /** The start of each step. */
  readonly starts: readonly number[];
  /** The request reaches into the future. */
  readonly looksAhead: boolean;
  /** It reaches further than this period. */
  readonly isCut: boolean;
}

export function stepsOf(request: RequestOf<'traffic'>, now: number): Steps {
  const asked = askedPeriod(request, now);
  const from = Math.max(asked.since, Math.min(asked.until, now) - REACH_MS);
  const to = Math.min(asked.until, Math.max(asked.since, now) + REACH_MS);
  demand(from < to, 'The period is empty: since must be earlier than until.');
  demand(Math.abs(from - now) < CENTURY_MS, 'The period must be within 100 years of today.');
  const fitting = resolutions.find(
    ({ step, days }) => to - from <= MAX_STEPS * step * 1000 && from >= keptSince(now, days),
  );
  const { step } = fitting ?? resolutions[2];
  const since = startOf(from, step);
  const starts: number[] = [];
  for (let at = since; at < to; at += step * 1000) starts.push(at);
  const until = since + starts.length * step * 1000;
  return { since, until, step, starts, looksAhead: to > now, isCut: to < asked.until };
}

/** By default, the last day. A start in the future gets the day that follows it. */
function askedPeriod(request: RequestOf<'traffic'>, now: number): Period {
  const since = msOf(request.since, now);
  const usualEnd = since !== undefined && since >= now ? since + DAY_MS : now;
  const until = msOf(request.until, now) ?? usualEnd;
  return { since: since ?? Math.min(until, now) - DAY_MS, until };
}

function msOf(time: string | number | undefined, now: number): number | undefined {
  if (typeof time === 'number') return now - time * 1000;
  // ISO 8601 allows an offset without minutes, which JavaScript does not read.
  return time === undefined ? undefined : Date.parse(time.replace(/[+-]\d\d$/, '$&:00'));
}
