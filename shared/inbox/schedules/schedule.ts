/** When a job repeats. `relaybox/schedule` has `cron` and `monthly`, and any object with this method will do. */
export interface Schedule {
  /** The first time that is later than `after`, or undefined to end the schedule. It must depend on nothing else. */
  next(after: Date): Date | undefined;
}

/** The databases store no later time. */
const LAST_TIME = Date.UTC(9999, 11, 31);

/** A schedule's first time after `after`, or Infinity if it has none. Both are in milliseconds. */
export function timeAfter(schedule: Schedule, after: number): number {
  const found = schedule.next(new Date(after));
  if (found === undefined || found === null) return Infinity;
  const time = found.getTime?.();
  if (time > after && time <= LAST_TIME) return time;
  throw new Error('next(after) must return a Date that is later than after, or undefined');
}

/** The times on both sides of a moment. `next` is Infinity if the schedule has ended. */
export interface Times {
  readonly due: number | undefined;
  readonly next: number;
}

/**
 * The last time in `(after, now]`, and the first one after `now`. It halves the span, so a schedule for every minute needs
 * about 40 calls after an outage of a year, and not 525,600.
 */
export function timesAround(schedule: Schedule, after: number, now: number): Times {
  let due: number | undefined;
  let next = timeAfter(schedule, after);
  // No time lies in `(end, now]`.
  let end = now;
  while (next <= now) {
    const gap = due === undefined ? undefined : next - due;
    due = next;
    if (gap !== undefined) {
      // Whole gaps keep the rhythm of a schedule that counts from its last time.
      const middle = due + gap * Math.max(0, Math.floor((end - due) / 2 / gap));
      const probe = timeAfter(schedule, middle);
      if (probe <= now) due = probe;
      else end = middle;
    }
    next = timeAfter(schedule, due);
  }
  return { due, next };
}
