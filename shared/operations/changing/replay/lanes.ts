import type { Deployment, Operations } from '../../port/port.ts';
import { statusOf } from '../../reading/status.ts';
import type { LaneName, LaneStatus } from '../../responses/index.ts';
import { laneInWords, laneLabel, oneLine, pauseInWords } from '../../wording/format.ts';
import { isRetired } from '../../wording/lane-state.ts';

/**
 * The most lanes to check. A sender cannot exceed it by inventing types, because only types that once had a handler
 * have Processed messages.
 */
const MAX_LANES = 500;

/** What a replay needs to know about the lanes of its messages. */
export interface LaneFacts {
  /** A warning, if the lane is paused, or no worker serves it any more. */
  heldUp(lane: LaneName): string | undefined;
  isPaused(lane: LaneName): boolean;
}

export async function laneFactsOf(
  store: Operations,
  lanes: readonly LaneName[],
  deployment: Deployment,
): Promise<LaneFacts> {
  const distinct = new Map(lanes.map((lane) => [JSON.stringify(lane), lane]));
  const statuses = await statusOf(store, [...distinct.values()].slice(0, MAX_LANES), deployment);
  const warnings = new Map(statuses.map((status) => [JSON.stringify(status.lane), warningOf(status)]));
  const paused = new Set(statuses.filter(({ pause }) => pause).map(({ lane }) => JSON.stringify(lane)));
  return {
    heldUp: (lane) => warnings.get(JSON.stringify(lane)),
    isPaused: (lane) => paused.has(JSON.stringify(lane)),
  };
}

function warningOf(status: LaneStatus): string | undefined {
  const { lane, pause } = status;
  const warnings = [
    isRetired(status) && unservedWarning(lane),
    pause &&
      `The replayed messages wait until ${laneInWords(lane)} is resumed. It was paused ${pauseInWords(pause)}.`,
  ];
  return warnings.filter(Boolean).join(' ') || undefined;
}

function unservedWarning(lane: LaneName): string {
  const name = oneLine(laneLabel(lane), 200);
  const [missing, remedy] =
    lane.box === 'inbox'
      ? [`No handler seems to serve the type "${name}"`, 'Deploy a handler for it']
      : [`No running relay knows the destination "${name}"`, 'Configure the destination'];
  return `${missing}. Its replayed messages stay pending, and hold up every later message of their keys. ${remedy}, or leave those messages out. If they are already replayed, discard them.`;
}
