/** A lane's figures, and how they are read from the engines' rows. No other file knows the names of those columns. */
import { type OwnerRecord, ownersIn } from '../../core/owners.ts';
import type { BreakerStatus, LaneName, LaneStatus, Pause } from '../responses/index.ts';
import type { Row } from './rows.ts';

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

/** How long a message has waited. */
export interface Age {
  readonly seconds: number;
  /** The queue whose hold or cap would explain it. For a parked message, that is the queue of its key's head. */
  readonly queue: Queue;
}

/** A message that is parked behind its key's running head, and waits for nothing else. */
export interface Follower extends Age {
  readonly lane: InboxLane;
}

/** A queue's front, and what `relaybox_tenants` stores about it. */
export interface QueueFigures {
  readonly queue: Queue;
  /** How long its first message without a lease has been due. */
  readonly frontSeconds: number | null;
  /** Set while it is held. */
  readonly heldUntil: string | null;
  /** As many of its messages have a lease as its cap allows. */
  readonly isAtCap: boolean;
  /** The time since its last hold ended, which is 0 during one, and since it last reached its cap. */
  readonly sinceHoldSeconds: number | null;
  readonly sinceCapSeconds: number | null;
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
  /** Its tenant, in the inbox. */
  readonly frontTenant: string | null;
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
  /** False only if none of the due or leased messages that were counted has a tenant. */
  readonly hasTenants: boolean;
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
  /** Inbox: for each tenant, the greatest age that a message has kept through a refunded attempt. */
  readonly kept: readonly Age[];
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
  /** For each queue, the age of the oldest one behind a head that waits, and the longest wait of a `Follower`. */
  readonly behindWaiting: readonly Age[];
  readonly behindRunning: readonly Age[];
  /** The inbox has more rows with a key than were read, in whichever lanes. */
  readonly isCut: boolean;
}

/**
 * An engine has one statement for each. Its rows name their type by `consumer` and `message_type`. `waits` and `parked` have
 * a further row for each tenant with an age, and a type's counts are the sums of its rows.
 */
export type InboxQuestion = 'state' | 'counts' | 'waits' | 'failed' | 'parked' | 'front';

type Rows = readonly Row[];

/** Asks the questions one after the other, so that they can share a connection. */
export async function inboxFigures(ask: (question: InboxQuestion) => Promise<Rows>): Promise<Figures[]> {
  async function answerTo(question: InboxQuestion): Promise<(lane: InboxLane) => Rows> {
    const rows = Map.groupBy(await ask(question), (row) => JSON.stringify(inboxLaneIn(row)));
    return (lane) => rows.get(JSON.stringify(lane)) ?? [];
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
      ...frontIn(front(lane)),
    };
  });
}

/** One row answers all questions about a destination. It lacks the columns that only a type has. */
export function outboxFigures(row: Row): Figures {
  return {
    lane: { box: 'outbox', destination: row.text('destination') },
    state: stateIn(row),
    counts: countsIn([row], [row]),
    waits: waitsIn([row]),
    failed: failedIn([row]),
    parked: parkedIn([row]),
    ...frontIn([row]),
  };
}

export function followerIn(row: Row): Follower {
  return { lane: inboxLaneIn(row), seconds: row.numberOrNull('follower_seconds') ?? 0, queue: queueIn(row) };
}

/** A row about parked messages also has the type of their key's head. */
export function queueIn(row: Row): Queue {
  const messageType = row.textOrNull('head_type') ?? row.text('message_type');
  return { consumer: row.text('consumer'), messageType, tenant: row.textOrNull('tenant') };
}

export function queueFiguresIn(row: Row): QueueFigures {
  return {
    queue: queueIn(row),
    frontSeconds: row.numberOrNull('oldest_due_seconds'),
    heldUntil: row.textOrNull('held_until'),
    isAtCap: row.flag('at_cap'),
    sinceHoldSeconds: row.numberOrNull('since_hold_seconds'),
    sinceCapSeconds: row.numberOrNull('since_cap_seconds'),
  };
}

function inboxLaneIn(row: Row): InboxLane {
  return { box: 'inbox', consumer: row.text('consumer'), messageType: row.text('message_type') };
}

/** A column that is null or missing counts as 0. */
function sumOf(rows: Rows, ...columns: string[]): number {
  const numbers = rows.flatMap((row) => columns.map((name) => row.numberOrNull(name) ?? 0));
  return numbers.reduce((total, number) => total + number, 0);
}

function earliestOf(rows: Rows, column: string): string | null {
  return rows.flatMap((row) => row.textOrNull(column) ?? []).sort()[0] ?? null;
}

function agesIn(rows: Rows, column: string): Age[] {
  return rows.flatMap((row) => {
    const seconds = row.numberOrNull(column);
    return seconds === null ? [] : { seconds, queue: queueIn(row) };
  });
}

function stateIn(row: Row): LaneState {
  const until = row.textOrNull('throttled_until');
  return {
    pause: pauseIn(row),
    pausedSeconds: row.numberOrNull('paused_seconds') ?? 0,
    breaker: breakerIn(row),
    throttled: until === null ? undefined : { until, reason: row.textOrNull('throttled_reason') },
    startLog: row.textOrNull('start_log'),
    lastClaimSeconds: row.numberOrNull('last_claim_seconds'),
    served: row.flag('served'),
    owners: ownersIn(row.textOrNull('owners')),
    nowMs: row.numberOrNull('now_ms') ?? 0,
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
function countsIn(rows: Rows, waits: Rows): Counts {
  const waitingRows = sumOf(waits, 'waiting');
  return {
    due: sumOf(rows, 'ready_due', 'come_due', 'keys_due', 'keys_come'),
    leased: sumOf(rows, 'ready_busy', 'come_busy', 'keys_busy', 'keys_come_busy', 'keys_waiting_busy'),
    waiting: waitingRows + sumOf(rows, 'keys_waiting'),
    expired: sumOf(rows, 'expired'),
    leasedBuckets: sumOf(rows, 'leased_buckets'),
    hasTenants: rows.some((row) => row.flag('has_tenants')),
    timed: {
      rows: { come: sumOf(rows, 'come_due', 'come_busy'), waiting: waitingRows },
      keys: {
        come: sumOf(rows, 'keys_come', 'keys_come_busy'),
        waiting: sumOf(rows, 'keys_waiting', 'keys_waiting_busy'),
      },
    },
  };
}

function waitsIn(rows: Rows): Waits {
  return {
    retries: sumOf(rows, 'retries'),
    scheduled: sumOf(rows, 'waits_scheduled'),
    notYet: sumOf(rows, 'waits_not_yet'),
    nextAt: earliestOf(rows, 'waits_next_at'),
    kept: agesIn(rows, 'kept_seconds'),
    searched: sumOf(rows, 'searched'),
    retrying: rows[0] && retryingIn(rows[0]),
  };
}

function retryingIn(row: Row): Waits['retrying'] {
  const seconds = row.numberOrNull('retrying_seconds');
  if (seconds === null) return undefined;
  return { seconds, retries: row.number('retrying_count'), lastError: row.textOrNull('retrying_error') };
}

function failedIn(rows: Rows): Failed {
  return {
    count: sumOf(rows, 'failed'),
    blockedKeys: sumOf(rows, 'blocked'),
    onFailedMissed: sumOf(rows, 'on_failed_missed'),
  };
}

/** `parked_seen` is the size of a sample that all lanes share. `beyond_sample` counts the lane's rows that a second search found. */
function parkedIn(rows: Rows): Parked {
  const sampled = rows.reduce((most, row) => Math.max(most, row.numberOrNull('parked_seen') ?? 0), 0);
  return {
    count: sumOf(rows, 'parked'),
    seen: Math.max(sampled, sumOf(rows, 'beyond_sample')),
    heldUp: sumOf(rows, 'held_up'),
    jobs: sumOf(rows, 'parked_jobs'),
    nextAt: earliestOf(rows, 'parked_next_at'),
    behindWaiting: agesIn(rows, 'held_seconds'),
    behindRunning: agesIn(rows, 'follower_seconds'),
    isCut: rows.some((row) => row.flag('is_cut')),
  };
}

function frontIn([row]: Rows): Pick<Figures, 'frontSeconds' | 'frontTenant'> {
  return {
    frontSeconds: row?.numberOrNull('oldest_due_seconds') ?? null,
    frontTenant: row?.textOrNull('tenant') ?? null,
  };
}
