/**
 * The doctor's check for messages that are retried for one reason. It tells of many, and of a few if none gets through
 * in their lane. The reason of Failed messages is part of their lane's finding.
 */
import { type Found, nextStep } from '../port/findings.ts';
import type { Operations } from '../port/port.ts';
import { recentIn, uncountedAmong } from '../reading/throughput.ts';
import type { Box, Count, LaneName, LaneStatus } from '../responses/index.ts';
import { laneTitle, oneLine, plural, total } from '../wording/format.ts';
import { isScheduleLane, runLane } from '../wording/schedules.ts';
import {
  type Alike,
  type Reasons,
  reasonClause,
  SAMPLED_LANES,
  type SampledStatus,
} from './reason-samples.ts';

const MIN_ALIKE = 10;
/** If no lane has enough alike messages by itself, those of this many lanes are added up. */
const ADDED_LANES = 5;

const UNAVAILABLE =
  'If a service that the handler calls is down, let the handler throw Unavailable, which uses up no retries.';

interface Group extends Alike {
  readonly lanes: readonly LaneStatus[];
}

export async function ofAlikeFailures(
  store: Operations,
  { lanes, reasons, error }: SampledStatus,
): Promise<Found[]> {
  if (error) throw error;
  const found: Found[] = [];
  for (const [box, ofBox] of Map.groupBy(lanes, ({ lane }) => lane.box))
    found.push(...(await ofLanes(store, box, ofBox, reasons.retrying)));
  return found;
}

async function ofLanes(
  store: Operations,
  box: Box,
  lanes: readonly LaneStatus[],
  reasons: Reasons,
): Promise<Found[]> {
  const byLane = lanes
    .toSorted((a, b) => b.retries.count - a.retries.count)
    .map((status) => (reasons.get(status.lane) ?? []).map((alike) => ({ ...alike, lanes: [status] })));
  const many = worthTelling(byLane);
  const few = await withoutSuccess(store, box, byLane, many);
  const found = [...many, ...few].map((group) => ofRetrying(box, group, reasons));
  const others = lanes.filter(({ retries }) => retries.count >= MIN_ALIKE).slice(SAMPLED_LANES).length;
  return others > 0 ? [...found, ofOtherLanes(box, others)] : found;
}

/** Each lane gives only its largest group, so that a lane with many reasons hides no other. */
function worthTelling(byLane: readonly Group[][]): Group[] {
  const largest = (groups: readonly Group[]): Group[] =>
    groups
      .filter(({ count }) => count.count >= MIN_ALIKE)
      .sort((a, b) => b.count.count - a.count.count)
      .slice(0, 1);
  const own = acrossLanes(byLane.flatMap(largest));
  return own.length > 0 ? own : largest(acrossLanes(byLane.slice(0, ADDED_LANES).flat()));
}

/** The largest group of each lane that is not `told` of yet, and in which no message gets through. */
async function withoutSuccess(
  store: Operations,
  box: Box,
  byLane: readonly Group[][],
  told: readonly Group[],
): Promise<Group[]> {
  const named = told.flatMap(({ lanes }) => lanes);
  const largest = byLane.flatMap((groups) => groups.slice(0, 1));
  const untold = largest.flatMap(({ lanes }) => lanes).filter((status) => !named.includes(status));
  let processedIn: ((lane: LaneName) => Count) | undefined;
  const quiet: LaneName[] = [];
  for (const { lane, recentlyProcessed } of untold) {
    if (!recentlyProcessed) processedIn ??= await recentIn(store, box);
    // Only its runs show that a schedule has got through.
    const processed = recentlyProcessed ?? processedIn?.(runLane(lane));
    // A count that was cut short proves nothing.
    if (processed?.count === 0 && !processed.more) quiet.push(lane);
  }
  const isUncounted = await uncountedAmong(store, quiet);
  const isStuck = ({ lane }: LaneStatus): boolean => quiet.includes(lane) && !isUncounted(lane);
  return acrossLanes(largest.filter(({ lanes }) => lanes.every(isStuck)));
}

/** One reason in several lanes is one finding. */
function acrossLanes(groups: readonly Group[]): Group[] {
  return [...Map.groupBy(groups, ({ pattern }) => pattern)].map(([pattern, same]) => ({
    pattern,
    lanes: same.flatMap(({ lanes }) => lanes),
    count: total(same.map(({ count }) => count)),
  }));
}

function ofRetrying(box: Box, group: Group, reasons: Reasons): Found {
  const { lanes } = group;
  const all = total(lanes.map(({ retries }) => retries));
  const names = lanes.map(({ lane }) => oneLine(laneTitle(lane), 100)).join(', ');
  const hasOthers = lanes.some(({ lane }) => reasons.get(lane)?.length !== 1);
  const [first, ...others] = lanes;
  const verb = all.count === 1 && !all.more ? 'is' : 'are';
  return {
    severity: 'warning',
    what: `${plural(all, 'message')} in ${names} ${verb} being retried${reasonClause(all, group, hasOthers)}`,
    ...nextStep(adviceFor(box, lanes), {
      kind: 'list',
      box,
      state: 'retrying',
      ...(first && others.length === 0 && { lane: first.lane }),
    }),
  };
}

function adviceFor(box: Box, lanes: readonly LaneStatus[]): string {
  // A schedule's retries never run out, and `--now` would add a run once it works again.
  if (lanes.every(({ lane }) => isScheduleLane(lane)))
    return 'Fix the cause. The schedules then go on by themselves.';
  const pause = {
    outbox: 'Pause the lane to stop the retries, then fix the cause.',
    inbox: 'Pause the lane before the retries run out, then fix the cause.',
  }[box];
  return [
    lanes.every((status) => status.pause) ? 'Fix the cause, then resume the lane.' : pause,
    'After the fix, requeue the messages with --now to end their wait.',
    ...(box === 'inbox' ? [UNAVAILABLE] : []),
  ].join(' ');
}

function ofOtherLanes(box: Box, count: number): Found {
  return {
    severity: 'warning',
    what: `Not checked: ${plural(count, 'more lane')} of the ${box} with ${MIN_ALIKE} or more retrying messages.`,
    ...nextStep('Run "relaybox status" to see which ones.', { kind: 'list', box, state: 'retrying' }),
  };
}
