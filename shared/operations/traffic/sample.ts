/** Each lane's backlog and retries at one moment, mostly from the figures that the cycle has read anyway. */
import type { Deadline } from '../../core/deadline.ts';
import { UNHANDLED_LANE } from '../../message/envelope/names.ts';
import type { Operations } from '../port/port.ts';
import type { Entry } from '../port/traffic.ts';
import { backlogsOf } from '../reading/status.ts';
import { backlogLimit, type Count, countLimit, type LaneStatus } from '../responses/index.ts';
import { total } from '../wording/format.ts';
import { entry, laneColumns, UNCOUNTED } from './entries.ts';

const OTHER_TYPES = { kind: 'inbox', consumer: '', name: UNHANDLED_LANE } as const;

export async function sampleLanes(
  store: Operations,
  lanes: readonly LaneStatus[],
  now: number,
  deadline: Deadline,
): Promise<Entry[]> {
  const recounted = await recount(store, lanes, deadline);
  const backlogOf = ({ lane, due, parked }: LaneStatus) =>
    recounted.get(JSON.stringify(lane)) ?? total([due, parked]);
  // A sender chooses the names of unknown types, and those must not outlive their messages.
  const named = Map.groupBy(lanes, ({ known, lane }) => (known ? laneColumns(lane) : OTHER_TYPES));
  const entries = [entry({ kind: 'sample', at_ms: now })];
  for (const [columns, same] of named) {
    const backlog = capped(total(same.map(backlogOf)));
    const retrying = total(same.map(({ retries }) => retries)).count;
    if (backlog !== 0 || retrying > 0) entries.push(entry({ ...columns, at_ms: now, backlog, retrying }));
  }
  return entries;
}

function capped({ count, more }: Count): number {
  if (count >= backlogLimit) return backlogLimit;
  return more ? UNCOUNTED : count;
}

/** Counts further where `status` stopped, while there is time. */
async function recount(
  store: Operations,
  lanes: readonly LaneStatus[],
  deadline: Deadline,
): Promise<Map<string, Count>> {
  const isLarge = ({ lane, due, parked }: LaneStatus) => due.more || (lane.box === 'outbox' && parked.more);
  const turns = lanes.filter(isLarge).map((status) => [status]);
  // One scan finds the parked messages of all types. If it stopped early, any type may have more.
  const types = lanes.filter(({ lane }) => lane.box === 'inbox');
  if (types.some(({ parked }) => parked.more)) turns.push(types.filter((status) => !isLarge(status)));

  const counts = new Map<string, Count>();
  for (const turn of turns) {
    const names = turn.map(({ lane }) => lane);
    // The scan also passes leased messages, which are no backlog.
    for (const { lane, backlog } of await backlogsOf(store, names, backlogLimit + countLimit))
      counts.set(JSON.stringify(lane), backlog);
    if (deadline.remainingMs() <= 0) break;
  }
  return counts;
}
