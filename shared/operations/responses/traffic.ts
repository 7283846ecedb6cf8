import type { Box, LaneName } from './lanes.ts';

/** A backlog is counted up to here. */
export const backlogLimit = 100_000;

/** A lane's figures for the step that begins at `at`. What was not measured is null. */
export interface TrafficPoint {
  readonly at: string;
  /** Messages that were published or handled. */
  readonly processed: number | null;
  /** Messages that became Failed. */
  readonly failed: number | null;
  /** The most messages that maintain saw retrying. */
  readonly retrying: number | null;
  /** The most messages that maintain saw due or parked, up to 100,000. */
  readonly backlog: number | null;
  /** The mean time from being due until the handler started, or until the message was published. */
  readonly waitMs: number | null;
  /** The mean time of the handler's attempts that succeeded. */
  readonly runMs: number | null;
  /** For a step in the future: the waiting messages that will be due in it, and each schedule's next run. */
  readonly waiting: number | null;
}

export interface LaneTraffic {
  readonly lane: LaneName;
  /** One for every step of the period, oldest first. */
  readonly points: readonly TrafficPoint[];
}

export interface TrafficResponse {
  /** The period that was asked for, widened to whole steps. */
  readonly since: string;
  readonly until: string;
  readonly stepSeconds: number;
  /** The lanes in which something was seen during the period. */
  readonly lanes: readonly LaneTraffic[];
  /** When maintain first ran with each value of `RELAYBOX_RELEASE`, oldest first. */
  readonly releases: readonly { readonly at: string; readonly name: string }[];
  /** The read stopped early. Some lanes or releases are missing, or `waiting` is too low. */
  readonly more: boolean;
  /** Why no history is recorded, and what to do about it. */
  readonly warnings?: readonly string[];
  /** The database's time. */
  readonly now: string;
  /** What maintain has counted. Null before its first cycle. */
  readonly recorded: Recorded | null;
}

export interface Recorded {
  readonly since: string;
  readonly until: string;
  /** Why counts are missing within the period. */
  readonly gaps: readonly GapCause[];
  /** The points of a lane in which nothing was seen. Missing if the read stopped early. */
  readonly quiet?: Readonly<Record<Box, readonly TrafficPoint[]>>;
}

/**
 * - `skipped`: maintain fell behind, and counted nothing
 * - `failures`: there were too many Failed messages to find the new ones
 * - `removed`: a relay may have deleted or archived what it published
 */
export const gapCauses = ['skipped', 'failures', 'removed'] as const;
export type GapCause = (typeof gapCauses)[number];
