/**
 * What maintain tells the alarms. It writes each notice as the dimensions of a metric, and CloudWatch
 * notifies once for each set of dimensions. CloudWatch also keeps them for 15 months. So a notice holds only our own words,
 * the names of known lanes, and what `error-name.ts` lets through.
 */

/** Each is the name of an alarm, and of its metric. */
export const causeAlarms = ['DatabaseCause', 'FailureCause', 'OtherCause'] as const;
export type CauseAlarm = (typeof causeAlarms)[number];

/** One notification. */
export interface Notice {
  readonly alarm: CauseAlarm;
  readonly text: string;
  /** The arguments of the `relaybox` command to run next. */
  readonly run: string;
}

/** Something that is wrong in this cycle. `notices.ts` decides whether it is news. */
export interface Cause extends Omit<Notice, 'text'> {
  /** What is affected, such as a lane's flow. Its notices end together, when it has no cause left. */
  readonly subject: string;
  /** A subject gets one notice for each kind. */
  readonly kind: string;
  /** The lane's name, as a notice may show it. */
  readonly name: string;
  /** @param lanes the names of all lanes that share the notice */
  words(lanes: string): string;
  /** How long this kind must have lasted before it is told. */
  readonly confirmSeconds: number;
  /** It may only be the aftermath of another kind, so it is no news for a subject that has a notice. */
  readonly symptom?: boolean;
  /** Causes with the same `key` share a notice if they begin together. With `always`, they also share it later. */
  readonly shared?: { readonly key: string; readonly always?: boolean };
}

/** A value for CloudWatch. */
export interface Gauge {
  readonly metric: CauseAlarm | 'DatabaseOutage';
  /** 1 for a notice that holds, and 0 for one that has just ended. Without a notice, it is for a plain alarm. */
  readonly value: number;
  readonly notice?: Notice;
}

/** The values of `DatabaseOutage`. Alarms on queues and producers read it, and leave an outage to `DatabaseCause`. */
export const outageLevels = { none: 0, thisCycle: 1, lasting: 2 } as const;

/** How maintain runs. */
export interface Schedule {
  readonly intervalSeconds: number;
  /** A lane is late once a message has waited this long. */
  readonly lateSeconds: number;
}

/** A backlog notifies nobody if it will clear within this time. */
export const DRAIN_SECONDS = 3600;
/** The time for things to settle after an outage or an operator's change. */
export const SETTLE_SECONDS = 300;
/** A `confirmSeconds` that needs one further cycle, however far apart the cycles are. */
export const NEXT_CYCLE = 1;

/** At a slower schedule, a further cycle is too long to wait for. */
export function isFrequent(intervalSeconds: number): boolean {
  return intervalSeconds < 300;
}

/** The database is out once so many cycles, out of so many, have failed. A failover spoils two at most. */
export function outageWindow(intervalSeconds: number): readonly [bad: number, outOf: number] {
  return isFrequent(intervalSeconds) ? [3, 5] : [2, 3];
}

/** How long an alarm stays on after the last cycle that reported its notice. */
export function alarmSeconds(intervalSeconds: number): number {
  return Math.max(300, 2 * intervalSeconds);
}
