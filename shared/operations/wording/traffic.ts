/** Traffic in figures and words. It runs in the browser too: import nothing from Node. */
import type { GapCause, TrafficPoint, TrafficResponse } from '../responses/index.ts';

export type Figures = Omit<TrafficPoint, 'at'>;

const DAY_MS = 86_400_000;
/** Maintain usually runs once a minute, so a shorter lag is not worth a note. */
const LAG_MS = 300_000;

function measured(points: readonly Figures[], figure: keyof Figures): number[] {
  return points.flatMap((point) => point[figure] ?? []);
}

function sum(points: readonly Figures[], figure: keyof Figures): number | null {
  const values = measured(points, figure);
  return values.length > 0 ? values.reduce((total, value) => total + value) : null;
}

function peak(points: readonly Figures[], figure: keyof Figures): number | null {
  const values = measured(points, figure);
  return values.length > 0 ? Math.max(...values) : null;
}

function mean(points: readonly Figures[], figure: 'waitMs' | 'runMs'): number | null {
  const timed = points.filter((point) => point[figure] !== null);
  const messages = sum(timed, 'processed');
  const totalMs = timed.reduce((total, point) => total + (point[figure] ?? 0) * (point.processed ?? 0), 0);
  return messages ? totalMs / messages : null;
}

/** Several lanes' points of one step, as one. A figure is null if no lane has it. */
export function acrossLanes(points: readonly Figures[]): Figures {
  return {
    processed: sum(points, 'processed'),
    failed: sum(points, 'failed'),
    retrying: sum(points, 'retrying'),
    backlog: sum(points, 'backlog'),
    waitMs: mean(points, 'waitMs'),
    runMs: mean(points, 'runMs'),
    waiting: sum(points, 'waiting'),
  };
}

/** Consecutive points as one. A message stays in a backlog for many steps, so this takes the peak of that. */
export function overTime(points: readonly Figures[]): Figures {
  return { ...acrossLanes(points), retrying: peak(points, 'retrying'), backlog: peak(points, 'backlog') };
}

/** True if maintain has not counted the whole step, as with the newest one. Its counts would look like a drop. */
export function isPartial({ recorded, stepSeconds }: TrafficResponse, at: string): boolean {
  if (recorded === null) return true;
  const start = Date.parse(at);
  return start < Date.parse(recorded.since) || start + stepSeconds * 1000 > Date.parse(recorded.until);
}

/** The period to compare with: a day earlier, or a week for a longer one. */
export function earlier({ since, until }: TrafficResponse): Record<'since' | 'until' | 'name', string> {
  const days = Date.parse(until) - Date.parse(since) > 1.1 * DAY_MS ? 7 : 1;
  const back = (at: string) => new Date(Date.parse(at) - days * DAY_MS).toISOString();
  return { since: back(since), until: back(until), name: days === 1 ? 'day before' : 'week before' };
}

/** Points, with the answer that they are from. */
export interface Series {
  readonly answer: TrafficResponse;
  readonly points: readonly TrafficPoint[];
}

/**
 * `+4%`, `−60%` or `× 4.1`. It compares only the steps that were counted whole in both periods, so that a gap is no
 * drop. Null if those are fewer than half.
 */
export function change(figure: 'processed' | 'runMs', current: Series, before: Series): string | null {
  if (current.answer.stepSeconds !== before.answer.stepSeconds) return null;
  const inBoth = (_: unknown, step: number) => isWhole(current, step) && isWhole(before, step);
  const compared = current.points.filter(inBoth);
  if (compared.length < current.points.length / 2) return null;
  const is = overTime(compared)[figure];
  const was = overTime(before.points.filter(inBoth))[figure];
  if (is === null || !was) return null;
  if (is >= 2 * was) return `× ${(is / was).toFixed(1)}`;
  const percent = Math.round((is / was - 1) * 100);
  return `${percent < 0 ? '−' : '+'}${Math.abs(percent)}%`;
}

function isWhole({ answer, points }: Series, step: number): boolean {
  const point = points[step];
  return point !== undefined && point.processed !== null && !isPartial(answer, point.at);
}

const gapNotes: Record<GapCause, string> = {
  skipped: 'Maintain fell behind and skipped a part of this period, so the totals are too low.',
  failures: 'New failures were not counted while there were too many Failed messages to search.',
  removed: 'Messages that a relay deletes or archives with afterSuccess are not counted.',
};

/** What the answer leaves out, besides its `warnings`. */
export function trafficNotes(answer: TrafficResponse): string[] {
  const stopped =
    'The read stopped early, so some figures are missing. Choose one lane, or a shorter period.';
  return [...historyNotes(answer), ...(answer.more ? [stopped] : [])];
}

/** How much of the period's end maintain has yet to count. */
export function uncountedMs({ recorded, until, now }: TrafficResponse): number {
  return recorded
    ? Math.max(0, Math.min(Date.parse(until), Date.parse(now)) - Date.parse(recorded.until))
    : 0;
}

function historyNotes(answer: TrafficResponse): string[] {
  const { recorded, since, now, warnings, lanes } = answer;
  if (since >= now) return [];
  if (recorded === null)
    return warnings ? [] : ['Nothing is recorded yet. The maintain function records traffic in each cycle.'];
  const lagMs = uncountedMs(answer);
  // An empty answer would deny the messages that have just passed.
  const mayMislead = lanes.length === 0 && lagMs > 0 && lagMs <= LAG_MS;
  return [
    recorded.since > since && `Nothing is recorded before ${minuteOf(recorded.since)}.`,
    lagMs > LAG_MS && `Maintain has counted only until ${minuteOf(recorded.until)}.`,
    mayMislead && `The time after ${minuteOf(recorded.until)} is not counted yet.`,
    ...recorded.gaps.map((cause) => gapNotes[cause]),
  ].filter((note) => note !== false);
}

/** `2026-03-01T18:00Z`, which `--since` and `--until` accept. */
export function minuteOf(at: string): string {
  return `${at.slice(0, 16)}Z`;
}
