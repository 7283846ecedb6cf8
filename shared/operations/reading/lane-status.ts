/** Turns a lane's figures into its part of the answer. */
import { StartLog } from '../../inbox/worker/limits/start-log.ts';
import { type Figures, type LaneState, waitsSearch } from '../port/figures.ts';
import type { Deployment } from '../port/port.ts';
import { type Count, countLimit, type LaneStatus } from '../responses/index.ts';
import { isUnreadable } from '../wording/lane-state.ts';
import type { Ages } from './ages.ts';
import { wasLeftBy } from './removed.ts';
import { sharingOf } from './sharing.ts';

export function laneStatus(figures: Figures, ages: Ages, deployment: Deployment): LaneStatus {
  const { lane, state, counts, waits, failed, parked } = figures;
  const { pause, throttled, lastClaimSeconds } = state;
  const isInbox = lane.box === 'inbox';
  const dueOrLeased = counts.due + counts.leased;
  // A worker ends an outage, or takes over a lease, only when it has a message to try. Until then, both stay stored.
  const hasWork = dueOrLeased + waits.retries > 0;
  const breaker = hasWork ? state.breaker : null;
  const sharing = sharingOf(state);
  const deployed = isInbox && !isUnreadable(lane) ? deployment.isConfigured?.(lane) : undefined;
  const removed = deployed === false && wasLeftBy(deployment, state);
  return {
    lane,
    known: !isInbox || lastClaimSeconds !== null || pause !== null || isUnreadable(lane) || deployed === true,
    state: pause ? 'paused' : breaker ? 'unavailable' : throttled ? 'throttled' : 'ready',
    pause,
    ...(pause && { pausedSeconds: state.pausedSeconds }),
    breaker,
    ...(throttled && { throttled }),
    ...rateOf(state),
    due: counted(counts.due, dueOrLeased),
    ...ages,
    ...(waits.retrying && { retrying: waits.retrying }),
    waiting: counted(counts.waiting),
    ...waitsOf(figures),
    parked: counted(parked.count, parked.seen),
    ...(parked.heldUp > 0 && { heldUp: parked.heldUp }),
    leased: counted(counts.leased, dueOrLeased),
    leasedBuckets: counts.leasedBuckets,
    expiredLeases: counted(hasWork ? counts.expired : 0, isInbox ? counts.due : 0),
    failed: counted(failed.count),
    blockedKeys: counted(failed.blockedKeys, failed.count),
    onFailedMissed: counted(failed.onFailedMissed, isInbox ? failed.count : 0),
    lastClaimSeconds,
    ...(deployed !== undefined && { deployed }),
    ...(removed && { removed }),
    ...(!isInbox && { served: state.served }),
    ...(sharing && { sharing }),
  };
}

/** A count may be too low if the scan that it came from has hit the limit. */
function counted(count: number, scanned = count): Count {
  return { count: Math.min(count, countLimit), more: scanned > countLimit };
}

function rateOf({ startLog: log, nowMs }: LaneState): Pick<LaneStatus, 'rate'> {
  const starts = log === null ? undefined : StartLog.asWritten({ log, nowMs });
  return starts ? { rate: { ...starts.rate, used: starts.used } } : {};
}

function waitsOf(figures: Figures): Pick<LaneStatus, 'retries' | 'waits'> {
  const { waits, parked } = figures;
  const stopped = stoppedSearches(figures);
  const found = (count: number, hasStopped: boolean): Count => counted(count, hasStopped ? Infinity : count);
  const retries = found(waits.retries, stopped.due || stopped.waiting);
  const [nextAt] = [waits.nextAt, parked.nextAt].filter((at) => at !== null).sort();
  if (nextAt === undefined) return { retries };
  const scheduled = found(waits.scheduled + parked.jobs, stopped.waiting);
  const notYet = found(waits.notYet, stopped.waiting);
  return { retries, waits: { scheduled, notYet, nextAt, ...(parked.jobs > 0 && { parked: parked.jobs }) } };
}

/** Whether the lane has more messages than the search has read: among those whose time has come, and those that wait. */
function stoppedSearches({ lane, counts, waits }: Figures): Record<'due' | 'waiting', boolean> {
  const { rows, keys } = counts.timed;
  if (lane.box === 'outbox') {
    const stopped = waits.searched < rows.come + rows.waiting;
    return { due: stopped, waiting: stopped };
  }
  return {
    due: rows.come > countLimit || keys.come > waitsSearch,
    waiting: rows.waiting > countLimit || keys.waiting > waitsSearch,
  };
}
