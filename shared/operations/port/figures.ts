/** A lane's figures, and how they are read from the engines' rows. No other file knows the names of those columns. */
import { type OwnerRecord, ownersIn } from '../../core/owners.ts';
import type { BreakerStatus, LaneName, LaneStatus, Pause } from '../responses/index.ts';
import { Row } from './rows.ts';

/**
 * No index says why a message waits, or holds the age that it keeps through a refunded attempt. So `status` reads the
 * messages that are due first: those without a key as far as it counts them, and the heads of this many keys.
 */
export const waitsSearch = 1000;

/** A key that is far behind comes first in its queue. So `Operations.busyKeys` reads this many keys, and rows behind each. */
export const busySearch = { keys: 10, rows: 20 } as const;

export type InboxLane = Extract<LaneName, { box: 'inbox' }>;

/** One tenant's messages of a type, or those without a tenant. */
export interface Queue {
  readonly consumer: string;
  readonly messageType: string;
  readonly tenant: string | null;
}

/** A message that is parked behind its key's running head, and waits for nothing else. */
export interface Follower {
  readonly lane: InboxLane;
  readonly seconds: number;
}

/** Each count stops at the limit of its scan. */
export interface Figures {
  readonly lane: LaneName;
  readonly state: LaneState;
  readonly counts: Counts;
  readonly waits: Waits;
  readonly failed: Failed;
  readonly parked: Parked;
  /** How long the first message that a worker could take has been due. */
  readonly frontSeconds: number | null;
}

/** What the lane's own row stores. */
export interface LaneState {
  readonly pause: Pause | null;
  readonly pausedSeconds: number;
  readonly breaker: BreakerStatus | null;
  readonly throttled: LaneStatus['throttled'];
  readonly startLog: string | null;
  readonly lastClaimSeconds: number | null;
  readonly served: boolean;
  readonly owners: readonly OwnerRecord[];
  /** The database's clock. */
  readonly nowMs: number;
}

/** The messages that are not parked. */
export interface Counts {
  readonly due: number;
  readonly leased: number;
  readonly waiting: number;
  readonly expired: number;
  readonly leasedBuckets: number;
  /** The rows and the keys that have a due time, leased or not: those whose time has come, and the others. */
  readonly timed: Readonly<Record<'rows' | 'keys', { readonly come: number; readonly waiting: number }>>;
}

/** Why the messages that are due first have a due time. */
export interface Waits {
  readonly retries: number;
  readonly scheduled: number;
  readonly notYet: number;
  /** When the first of `scheduled` and `notYet` is due. */
  readonly nextAt: string | null;
  /** Inbox: the greatest age that a message has kept through a refunded attempt. */
  readonly keptSeconds: number | null;
  /** Outbox: how many rows were read. */
  readonly searched: number;
  readonly retrying: LaneStatus['retrying'];
}

export interface Failed {
  readonly count: number;
  readonly blockedKeys: number;
  readonly onFailedMissed: number;
}

export interface Parked {
  readonly count: number;
  /** How many rows were read to find them. */
  readonly seen: number;
  /** Those behind another type's message that is not just taking its turn. */
  readonly heldUp: number;
  /** Those that are scheduled too, and when the first of them is due. */
  readonly jobs: number;
  readonly nextAt: string | null;
  /** The age of the oldest one behind a head that waits. */
  readonly heldSeconds: number | null;
  /** The longest wait of a `Follower`. */
  readonly followerSeconds: number | null;
  /** The inbox has more rows with a key than were read, in whichever lanes. */
  readonly isCut: boolean;
}

/** An engine has one statement for each. It returns a row for each type, with its `consumer` and `message_type`. */
export type InboxQuestion = 'state' | 'counts' | 'waits' | 'failed' | 'parked' | 'front';

const NO_ROW = new Row({});

/** Asks the questions one after the other, so that they can share a connection. */
export async function inboxFigures(
  ask: (question: InboxQuestion) => Promise<readonly Row[]>,
): Promise<Figures[]> {
  async function answerTo(question: InboxQuestion): Promise<(lane: InboxLane) => Row> {
    const rows = new Map((await ask(question)).map((row) => [JSON.stringify(inboxLaneIn(row)), row]));
    return (lane) => rows.get(JSON.stringify(lane)) ?? NO_ROW;
  }
  const states = await ask('state');
  const counts = await answerTo('counts');
  const waits = await answerTo('waits');
  const failed = await answerTo('failed');
  const parked = await answerTo('parked');
  const front = await answerTo('front');
  return states.map((state) => {
    const lane = inboxLaneIn(state);
    return {
      lane,
      state: stateIn(state),
      counts: countsIn(counts(lane), waits(lane)),
      waits: waitsIn(waits(lane)),
      failed: failedIn(failed(lane)),
      parked: parkedIn(parked(lane)),
      frontSeconds: front(lane).numberOrNull('oldest_due_seconds'),
    };
  });
}

/** One row answers all questions about a destination. It lacks the columns that only a type has. */
export function outboxFigures(row: Row): Figures {
  return {
    lane: { box: 'outbox', destination: row.text('destination') },
    state: stateIn(row),
    counts: countsIn(row, row),
    waits: waitsIn(row),
    failed: failedIn(row),
    parked: parkedIn(row),
    frontSeconds: row.numberOrNull('oldest_due_seconds'),
  };
}

export function followerIn(row: Row): Follower {
  return { lane: inboxLaneIn(row), seconds: sumOf(row, 'follower_seconds') };
}

function inboxLaneIn(row: Row): InboxLane {
  return { box: 'inbox', consumer: row.text('consumer'), messageType: row.text('message_type') };
}

/** A column that is null or missing counts as 0. */
function sumOf(row: Row, ...columns: string[]): number {
  return columns.reduce((total, name) => total + (row.numberOrNull(name) ?? 0), 0);
}

function stateIn(row: Row): LaneState {
  const until = row.textOrNull('throttled_until');
  return {
    pause: pauseIn(row),
    pausedSeconds: sumOf(row, 'paused_seconds'),
    breaker: breakerIn(row),
    throttled: until === null ? undefined : { until, reason: row.textOrNull('throttled_reason') },
    startLog: row.textOrNull('start_log'),
    lastClaimSeconds: row.numberOrNull('last_claim_seconds'),
    served: row.flag('served'),
    owners: ownersIn(row.textOrNull('owners')),
    nowMs: sumOf(row, 'now_ms'),
  };
}

function pauseIn(row: Row): Pause | null {
  if (!row.flag('paused')) return null;
  return {
    by: row.textOrNull('paused_by'),
    reason: row.textOrNull('paused_reason'),
    since: row.text('paused_at'),
    until: row.textOrNull('paused_until'),
  };
}

function breakerIn(row: Row): BreakerStatus | null {
  const until = row.textOrNull('unavailable_until');
  if (until === null) return null;
  return {
    failures: row.number('failures'),
    since: row.textOrNull('unavailable_since'),
    until,
    lastError: row.textOrNull('last_error'),
  };
}

/** An engine returns a free and a busy count for each index. The scan for `waits` counts the waiting rows too. */
function countsIn(row: Row, waits: Row): Counts {
  const waitingRows = sumOf(waits, 'waiting');
  return {
    due: sumOf(row, 'ready_due', 'come_due', 'keys_due', 'keys_come'),
    leased: sumOf(row, 'ready_busy', 'come_busy', 'keys_busy', 'keys_come_busy', 'keys_waiting_busy'),
    waiting: waitingRows + sumOf(row, 'keys_waiting'),
    expired: sumOf(row, 'expired'),
    leasedBuckets: sumOf(row, 'leased_buckets'),
    timed: {
      rows: { come: sumOf(row, 'come_due', 'come_busy'), waiting: waitingRows },
      keys: {
        come: sumOf(row, 'keys_come', 'keys_come_busy'),
        waiting: sumOf(row, 'keys_waiting', 'keys_waiting_busy'),
      },
    },
  };
}

function waitsIn(row: Row): Waits {
  return {
    retries: sumOf(row, 'retries'),
    scheduled: sumOf(row, 'waits_scheduled'),
    notYet: sumOf(row, 'waits_not_yet'),
    nextAt: row.textOrNull('waits_next_at'),
    keptSeconds: row.numberOrNull('kept_seconds'),
    searched: sumOf(row, 'searched'),
    retrying: retryingIn(row),
  };
}

function retryingIn(row: Row): Waits['retrying'] {
  const seconds = row.numberOrNull('retrying_seconds');
  if (seconds === null) return undefined;
  return { seconds, retries: row.number('retrying_count'), lastError: row.textOrNull('retrying_error') };
}

function failedIn(row: Row): Failed {
  return {
    count: sumOf(row, 'failed'),
    blockedKeys: sumOf(row, 'blocked'),
    onFailedMissed: sumOf(row, 'on_failed_missed'),
  };
}

function parkedIn(row: Row): Parked {
  return {
    count: sumOf(row, 'parked'),
    seen: sumOf(row, 'parked_seen'),
    heldUp: sumOf(row, 'held_up'),
    jobs: sumOf(row, 'parked_jobs'),
    nextAt: row.textOrNull('parked_next_at'),
    heldSeconds: row.numberOrNull('held_seconds'),
    followerSeconds: row.numberOrNull('follower_seconds'),
    isCut: row.flag('is_cut'),
  };
}
