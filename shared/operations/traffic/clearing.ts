import type { Operations } from '../port/port.ts';
import type { LaneStatus } from '../responses/index.ts';
import { SWEEP_SECONDS } from '../wording/lane-state.ts';
import { TREND_SECONDS, timeToClear } from '../wording/time-to-clear.ts';
import { traffic } from './traffic.ts';

/** Adds to each lane when its backlog will clear, if that is known. It reads nothing while all lanes keep up. */
export async function withClearing(
  store: Operations,
  lanes: readonly LaneStatus[],
): Promise<readonly LaneStatus[]> {
  if (!lanes.some(isBehind)) return lanes;
  const recent = await traffic(store, { since: TREND_SECONDS });
  const points = new Map(recent.lanes.map((one) => [JSON.stringify(one.lane), one.points]));
  return lanes.map((status) => {
    const clearing = timeToClear(recent, points.get(JSON.stringify(status.lane)) ?? []);
    return clearing ? { ...status, clearing } : status;
  });
}

function isBehind({ oldestDueSeconds, tenants }: LaneStatus): boolean {
  return Math.max(oldestDueSeconds ?? 0, tenants?.cappedSeconds ?? 0) > SWEEP_SECONDS;
}
