/** What becomes of one schedule, as a pure function of its row and the time. All times are in milliseconds. */
import type { Headers } from '../../message/message.ts';
import { scheduleHeaders } from '../../message/schedule.ts';
import { RUN_NOW } from '../store/move.ts';
import { type Schedule, type Times, timeAfter, timesAround } from './schedule.ts';

/** How far a schedule has come. */
export interface Progress {
  /** The time that it has waited for. A save removes it, unless it had come. */
  readonly planned: number | undefined;
  /** The last time that ran, or the schedule's start. A schedule such as "every two hours" counts from it. */
  readonly after: number | undefined;
  /** When it was saved. Of several saves that no worker has seen, the first counts. */
  readonly saved: number;
  /** STORED BY 0.19.0: its operator has asked for a run now. */
  readonly runNow: boolean;
}

/** The time of the run to add, if one is due, and the schedule's new times. */
export interface Plan extends Times, Pick<Progress, 'after'> {}

export function progressOf(headers: Headers, saved: number): Progress {
  const { [scheduleHeaders.scheduledAt]: planned, [scheduleHeaders.progress]: progress = '{}' } = headers;
  // STORED BY 0.19.0: a schedule that it found broken has its planned time in `owed`, or else the time of its save in `owedAfter`.
  const { after, owed, owedAfter } = JSON.parse(progress);
  return {
    planned: planned === undefined ? owed : Date.parse(planned),
    after,
    saved: owedAfter ?? saved,
    runNow: RUN_NOW in headers,
  };
}

/** Throws what the schedule throws. */
export function planOf(progress: Progress, schedule: Schedule, now: number): Plan {
  const { planned, after, runNow } = progress;
  if (runNow && planned !== undefined && planned > now) return { due: now, next: planned, after };
  const start = planned ?? startOf(progress, schedule);
  // The database has found the schedule due, although this clock may be behind.
  const { due: latest, next } = timesAround(schedule, start, Math.max(now, start));
  const due = latest ?? (givesWay(progress, schedule) ? undefined : planned);
  return { due, next, after: due ?? start };
}

/** A new payload or schedule makes up no run for the time before its save. An unchanged one keeps its rhythm. */
function startOf({ after, saved }: Progress, schedule: Schedule): number {
  return after !== undefined && timeAfter(schedule, after) > saved ? after : saved;
}

/**
 * A planned time that the schedule no longer has gives way to its nearest time, if that is under half a period later.
 *
 * A release moves a daily schedule from 06:00 to 09:00. The planned 06:00 then gives way, or the day would have two runs.
 * If it moves to 05:00, the nearest time has passed. So 06:00 still runs, or the day would have none.
 */
function givesWay({ planned, after }: Progress, schedule: Schedule): boolean {
  if (planned === undefined || after === undefined || timeAfter(schedule, after) === planned) return false;
  const next = timeAfter(schedule, planned);
  if (next === Infinity) return false;
  const delay = next - planned;
  const isNearest = timeAfter(schedule, Math.max(after, planned - delay)) === next;
  // A schedule's last time has no period. It would take the place of any owed run, however much later it is.
  const period = timeAfter(schedule, next) - next;
  return isNearest && period < Infinity && delay < period / 2;
}
