/** The manual's rules for a schedule's times, worked out from the list of those times. They owe nothing to `planOf`. */
import { DAY_MS, QUARTER_MS, type Rule, timesOf } from './times.ts';

/** A schedule's payload. The zone `Mars` breaks it, and it has no time after `until`. */
export interface Plan extends Rule {
  readonly until?: number;
}

/** The handler that is deployed. It moves every time by `shiftMs`. A broken one throws for every key. */
export interface Release {
  readonly shiftMs: number;
  readonly isBroken?: true;
}

export const releases: readonly Release[] = [
  { shiftMs: 0 },
  { shiftMs: QUARTER_MS },
  { shiftMs: 3 * QUARTER_MS },
  { shiftMs: -QUARTER_MS },
  { shiftMs: 0, isBroken: true },
];

/** How far a schedule has come. */
export interface Progress {
  /** The time that it waits for. */
  readonly planned?: number | undefined;
  /** Its last run, or its start. */
  readonly after?: number | undefined;
  readonly savedAt: number;
}

export interface Move {
  readonly run: number | undefined;
  /** Undefined if the schedule has run out. */
  readonly next: number | undefined;
  readonly after: number;
  /** Names the rule that has applied, if it is a rare one. */
  readonly rule?: string | undefined;
}

/** Every pattern here has two times within this span. */
const AHEAD_MS = 2 * DAY_MS + 12 * QUARTER_MS;

/** What a worker must do at `now`. */
export function expectedMove(progress: Progress, plan: Plan, release: Release, now: number): Move | 'broken' {
  if (release.isBroken || plan.zone === 'Mars') return 'broken';
  const { shiftMs } = release;
  const timesIn = (from: number, to: number) =>
    timesOf(plan, from - shiftMs, Math.min(to, plan.until ?? Infinity) - shiftMs).map(
      (time) => time + shiftMs,
    );
  const { planned, after, savedAt } = progress;
  const [next, nextButOne] = timesIn(now, now + AHEAD_MS);

  // A change makes up no run for the past. Missed times merge into one, for the latest.
  const isUnchanged = after !== undefined && timesIn(after, savedAt).length === 0;
  const start = planned ?? (isUnchanged ? after : savedAt);
  const missed = timesIn(start, now);
  const latest = missed.at(-1);
  if (latest !== undefined) {
    const merges = missed.length > 1 || planned !== undefined;
    return { run: latest, next, after: latest, rule: merges ? 'missed times merge' : undefined };
  }
  if (planned === undefined || after === undefined || next === undefined)
    return { run: planned, next, after: start };

  // A planned time that the schedule no longer has gives way to its nearest time, if that is under half a period later.
  const delay = next - planned;
  const isNearest = timesIn(Math.max(after, planned - delay), planned).length === 0;
  const givesWay = isNearest && nextButOne !== undefined && delay < (nextButOne - next) / 2;
  return {
    run: givesWay ? undefined : planned,
    next,
    after: start,
    rule: givesWay ? 'a time gives way' : undefined,
  };
}
