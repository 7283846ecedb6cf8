/**
 * The doctor's check for messages that fail for one reason, whether they are Failed or still retrying. It tells of many,
 * and of a few if none gets through in their lane.
 */
import { type Found, nextStep } from '../port/findings.ts';
import type { Operations } from '../port/port.ts';
import { recentIn, uncountedAmong } from '../reading/throughput.ts';
import {
  type Box,
  type Count,
  countLimit,
  type LaneName,
  type LaneStatus,
  type StatusResponse,
} from '../responses/index.ts';
import { amount, laneTitle, oneLine, plural, total } from '../wording/format.ts';
import { patternOf } from '../wording/reasons.ts';

const MIN_ALIKE = 10;
/** The check compares this many reasons of a lane. */
const SAMPLE_ROWS = 1000;
/** It looks into this many lanes of each box, for each of the two states. */
const MAX_LANES = 20;
/** If no lane has enough alike messages by itself, those of this many lanes are added up. */
const ADDED_LANES = 5;
/** Where `status` gave up among scheduled messages, the check reads on. The lanes of a box share this many rows. */
const FURTHER_ROWS = 200_000;

const UNAVAILABLE =
  'If a service that the handler calls is down, let the handler throw Unavailable, which uses up no retries.';

type State = 'retrying' | 'failed';

/** Messages whose reasons look alike. */
interface Alike {
  readonly pattern: string;
  readonly lanes: readonly LaneName[];
  readonly count: Count;
}

export async function ofAlikeFailures(store: Operations, { lanes }: StatusResponse): Promise<Found[]> {
  const found: Found[] = [];
  for (const state of ['retrying', 'failed'] as const) {
    for (const [box, ofBox] of Map.groupBy(lanes, ({ lane }) => lane.box))
      found.push(...(await ofLanes(store, box, state, ofBox)));
  }
  return found;
}

async function ofLanes(
  store: Operations,
  box: Box,
  state: State,
  lanes: readonly LaneStatus[],
): Promise<Found[]> {
  const counted = lanes
    .map(({ lane, failed, retries }) => ({ lane, ...(state === 'failed' ? failed : retries) }))
    .filter(({ count, more }) => count > 0 || more)
    .sort((a, b) => b.count - a.count);
  const chosen = counted.slice(0, MAX_LANES);
  const rows = Math.max(
    countLimit,
    Math.floor(FURTHER_ROWS / Math.max(1, chosen.filter(({ more }) => more).length)),
  );
  const byLane: Alike[][] = [];
  for (const { lane } of chosen) {
    const sample = await (state === 'failed'
      ? store.list({ ...lane, state, sort: [], limit: SAMPLE_ROWS, brief: true })
      : store.sample({ lane, state, rows, most: SAMPLE_ROWS }));
    const reasons = sample.map((row) => row.textOrNull('last_error'));
    byLane.push(groupsIn(lane, reasons));
  }
  const paused = lanes.filter(({ pause }) => pause !== null).map(({ lane }) => lane);
  const many = worthTelling(byLane);
  const few = await withoutSuccess(store, box, byLane, many);
  const found = [...many, ...few].map((alike) =>
    state === 'failed' ? ofFailed(box, alike) : ofRetrying(box, alike, paused),
  );
  // Each lane with Failed messages has a finding of the check `lane` anyway.
  const others = counted.slice(MAX_LANES).filter(({ count }) => count >= MIN_ALIKE).length;
  return state === 'retrying' && others > 0 ? [...found, ofOtherLanes(box, others)] : found;
}

/** Each lane gives only its largest group, so that a lane with many reasons hides no other. */
function worthTelling(byLane: readonly Alike[][]): Alike[] {
  const largest = (groups: readonly Alike[]): Alike[] =>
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
  byLane: readonly Alike[][],
  told: readonly Alike[],
): Promise<Alike[]> {
  const groups = byLane
    .flatMap((ofLane) => ofLane.toSorted((a, b) => b.count.count - a.count.count).slice(0, 1))
    .filter(({ lanes: [lane] }) => !told.some(({ lanes }) => lanes.some((other) => other === lane)));
  if (groups.length === 0) return [];
  const processedIn = await recentIn(store, box);
  // A count that was cut short proves nothing.
  const quiet = groups.filter(({ lanes }) =>
    lanes.map(processedIn).every(({ count, more }) => count === 0 && !more),
  );
  const isUncounted = await uncountedAmong(
    store,
    quiet.flatMap(({ lanes }) => lanes),
  );
  return acrossLanes(quiet.filter(({ lanes }) => !lanes.some(isUncounted)));
}

function groupsIn(lane: LaneName, reasons: readonly (string | null)[]): Alike[] {
  return [...Map.groupBy(reasons, patternOf)].map(([pattern, { length }]) => ({
    pattern,
    lanes: [lane],
    count: { count: length, more: reasons.length === SAMPLE_ROWS },
  }));
}

/** One reason in several lanes is one finding. */
function acrossLanes(groups: readonly Alike[]): Alike[] {
  return [...Map.groupBy(groups, ({ pattern }) => pattern)].map(([pattern, same]) => ({
    pattern,
    lanes: same.flatMap(({ lanes }) => lanes),
    count: total(same.map(({ count }) => count)),
  }));
}

function what({ pattern, lanes, count }: Alike, verb: string, verbOfOne = verb): string {
  const names = lanes.map((lane) => oneLine(laneTitle(lane), 100)).join(', ');
  if (count.count === 1) return `1 message in ${names} ${verbOfOne}: ${oneLine(pattern, 300)}`;
  return `${count.more ? 'Many' : amount(count)} messages in ${names} ${verb} for the same reason: ${oneLine(pattern, 300)}`;
}

function ofFailed(box: Box, alike: Alike): Found {
  return {
    severity: 'warning',
    what: what(alike, 'failed'),
    ...nextStep('Fix the cause, then requeue the whole group.', { kind: 'groups', box }),
  };
}

function ofRetrying(box: Box, alike: Alike, paused: readonly LaneName[]): Found {
  const pause = {
    outbox: 'Pause the lane to stop the retries, then fix the cause.',
    inbox: 'Pause the lane before the retries run out, then fix the cause.',
  }[box];
  const advice = [
    alike.lanes.every((lane) => paused.includes(lane)) ? 'Fix the cause, then resume the lane.' : pause,
    'After the fix, requeue the messages with --now to end their wait.',
    ...(box === 'inbox' ? [UNAVAILABLE] : []),
  ].join(' ');
  const [lane, ...others] = alike.lanes;
  return {
    severity: 'warning',
    what: what(alike, 'are being retried', 'is being retried'),
    ...nextStep(advice, {
      kind: 'list',
      box,
      state: 'retrying',
      ...(lane && others.length === 0 && { lane }),
    }),
  };
}

function ofOtherLanes(box: Box, count: number): Found {
  return {
    severity: 'warning',
    what: `Not checked: ${plural(count, 'more lane')} of the ${box} with ${MIN_ALIKE} or more retrying messages.`,
    ...nextStep('Run "relaybox status" to see which ones.', { kind: 'list', box, state: 'retrying' }),
  };
}
