import { StartLog } from '../inbox/worker/limits/start-log.ts';
import { laneLabel } from './format.ts';
import { isUnreadable } from './lane-state.ts';
import { laneOf } from './list.ts';
import type { Deployment, Operations } from './port.ts';
import {
  type Box,
  type BreakerStatus,
  type Count,
  countLimit,
  type LaneName,
  type LaneStatus,
  type Pause,
  type StatusResponse,
} from './responses.ts';
import type { Row } from './rows.ts';
import { lastOwnerOf, sharingOf } from './sharing/sharing.ts';

/** Lanes of one box that get figures. */
const MAX_LANES = 500;
/** Lanes that one index scan finds, at most. Lanes with a row in a lanes table are always found. */
export const scannedLanes = 5000;
/** If a lane has too many Failed messages to count, its blocked keys are searched for separately, in this many rows. */
export const blockedSearch = 200_000;
/** No index holds the age that a refunded attempt keeps. It is read from this many retries of a type, and as many keys. */
export const refundedSearch = 1000;
/**
 * No row records its first attempt, so a failing outbox message counts its age from its creation. It does so only after
 * this many retries, or one refusal of a delayed or replayed message would make its lane late.
 */
export const persistentRetries = 3;
/** No index holds the retry count. Failing messages are searched for among the next waiting rows of each bucket. */
export const retriedSearch = 16;
/** An empty type is no longer listed once no handler has asked for it for this long. */
export const retiredDays = 7;

/** The figures of every lane. */
export async function status(store: Operations, deployment: Deployment = {}): Promise<StatusResponse> {
  const lanes: LaneStatus[] = [];
  let more = false;
  for (const box of ['outbox', 'inbox'] as const) {
    const found = byImportance(box, await store.lanes(box), deployment.isConfigured);
    more ||= found.length > MAX_LANES;
    lanes.push(...(await statusOf(store, found.slice(0, MAX_LANES), deployment)).sort(forDisplay));
  }
  return { lanes, more };
}

/** The figures of these lanes, with one statement for each box. */
export async function statusOf(
  store: Operations,
  lanes: readonly LaneName[],
  { isConfigured }: Deployment,
): Promise<LaneStatus[]> {
  const statuses: LaneStatus[] = [];
  for (const [box, ofBox] of Map.groupBy(distinct(lanes), ({ box }) => box)) {
    const rows = await store.figures(box, ofBox);
    statuses.push(...rows.map((row) => laneStatus(box, row, isConfigured)));
  }
  return statuses;
}

/** The names of the deployments that served these lanes last. */
export async function servicesOf(store: Operations, lanes: readonly LaneName[]): Promise<string[]> {
  const rows: Row[] = [];
  for (const [box, ofBox] of Map.groupBy(lanes, ({ box }) => box))
    rows.push(...(await store.figures(box, ofBox)));
  return [...new Set(rows.flatMap((row) => lastOwnerOf(row) ?? []))].sort();
}

function distinct(lanes: readonly LaneName[]): LaneName[] {
  return [...new Map(lanes.map((lane) => [JSON.stringify(lane), lane])).values()];
}

/** A sender chooses the names of types, so names must not decide which lanes are cut off. */
function byImportance(box: Box, rows: readonly Row[], isConfigured: Deployment['isConfigured']): LaneName[] {
  const ranked = rows.map((row) => {
    const lane = laneOf(box, row);
    return {
      lane,
      known: Number(row.flag('known') || isUnreadable(lane) || isConfigured?.(lane) === true),
      age: row.numberOrNull('age') ?? -1,
    };
  });
  ranked.sort((a, b) => b.known - a.known || b.age - a.age);
  return distinct(ranked.map(({ lane }) => lane));
}

function forDisplay(a: LaneStatus, b: LaneStatus): number {
  const age = ({ known, oldestDueSeconds }: LaneStatus) => (known ? 0 : (oldestDueSeconds ?? -1));
  return (
    Number(b.known) - Number(a.known) ||
    age(b) - age(a) ||
    laneLabel(a.lane).localeCompare(laneLabel(b.lane), 'en')
  );
}

/** An engine counts each index separately. The outbox has no `keys_` columns. */
const due = ['ready_due', 'come_due', 'keys_due', 'keys_come'];
const busy = ['ready_busy', 'come_busy', 'keys_busy', 'keys_come_busy', 'keys_waiting_busy'];

export function laneStatus(box: Box, row: Row, isConfigured?: Deployment['isConfigured']): LaneStatus {
  const [lane, pause, breaker] = [laneOf(box, row), pauseOf(row), breakerOf(row)];
  const limits = limitsOf(row);
  const sharing = sharingOf(row);
  const deployed = box === 'inbox' && !isUnreadable(lane) ? isConfigured?.(lane) : undefined;
  const lastClaimSeconds = row.numberOrNull('last_claim_seconds');
  const sum = (columns: readonly string[]) =>
    columns.reduce((total, name) => total + (row.numberOrNull(name) ?? 0), 0);
  // A count may be too low if the scan it came from hit the limit.
  const count = (columns: readonly string[], scanned = columns): Count => ({
    count: Math.min(sum(columns), countLimit),
    more: sum(scanned) > countLimit,
  });
  return {
    lane,
    known:
      box === 'outbox' ||
      lastClaimSeconds !== null ||
      pause !== null ||
      isUnreadable(lane) ||
      deployed === true,
    state: pause ? 'paused' : breaker ? 'unavailable' : limits.throttled ? 'throttled' : 'ready',
    pause,
    ...(pause && { pausedSeconds: row.numberOrNull('paused_seconds') ?? 0 }),
    breaker,
    ...limits,
    due: count(due, [...due, ...busy]),
    oldestDueSeconds: row.numberOrNull('oldest_due_seconds'),
    ...retryingOf(row),
    waiting: count(['waiting', 'keys_waiting']),
    parked: count(['parked'], ['parked_seen']),
    leased: count(busy, [...due, ...busy]),
    leasedBuckets: sum(['leased_buckets']),
    expiredLeases: count(['expired'], box === 'inbox' ? due : []),
    failed: count(['failed']),
    blockedKeys: count(['blocked'], ['failed']),
    onFailedMissed: count(['on_failed_missed'], box === 'inbox' ? ['failed'] : []),
    lastClaimSeconds,
    ...(deployed !== undefined && { deployed }),
    ...(box === 'outbox' && { served: row.flag('served') }),
    ...(sharing && { sharing }),
  };
}

function pauseOf(row: Row): Pause | null {
  if (!row.flag('paused')) return null;
  return {
    by: row.textOrNull('paused_by'),
    reason: row.textOrNull('paused_reason'),
    since: row.text('paused_at'),
    until: row.textOrNull('paused_until'),
  };
}

function breakerOf(row: Row): BreakerStatus | null {
  const until = row.textOrNull('unavailable_until');
  if (until === null) return null;
  return {
    failures: row.number('failures'),
    since: row.textOrNull('unavailable_since'),
    until,
    lastError: row.textOrNull('last_error'),
  };
}

function retryingOf(row: Row): Pick<LaneStatus, 'retrying'> {
  const seconds = row.numberOrNull('retrying_seconds');
  if (seconds === null) return {};
  const lastError = row.textOrNull('retrying_error');
  return { retrying: { seconds, retries: row.number('retrying_count'), lastError } };
}

function limitsOf(row: Row): Pick<LaneStatus, 'throttled' | 'rate'> {
  const [until, log] = [row.textOrNull('throttled_until'), row.textOrNull('start_log')];
  const starts = log === null ? undefined : StartLog.asWritten({ log, nowMs: row.number('now_ms') });
  return {
    ...(until !== null && { throttled: { until, reason: row.textOrNull('throttled_reason') } }),
    ...(starts && { rate: { ...starts.rate, used: starts.used } }),
  };
}
