/** Reads why the messages of each lane fail. No index holds a reason, so it compares a sample. */
import type { Operations } from '../port/port.ts';
import {
  type Count,
  countLimit,
  type LaneName,
  type LaneStatus,
  type StatusResponse,
} from '../responses/index.ts';
import { amount, oneLine } from '../wording/format.ts';
import { patternOf } from '../wording/reasons.ts';

/** The doctor compares this many reasons of a lane. */
const SAMPLE_ROWS = 1000;
/** It looks into this many lanes of each box, for each of the two states. */
export const SAMPLED_LANES = 20;
/** Where `status` gave up among scheduled messages, it reads on. The lanes of a box share this many rows. */
const FURTHER_ROWS = 200_000;

type State = 'retrying' | 'failed';

/** Sampled messages whose reasons look alike. */
export interface Alike {
  readonly pattern: string;
  readonly count: Count;
}

/** The groups of each sampled lane, largest first. */
export type Reasons = ReadonlyMap<LaneName, readonly Alike[]>;

export interface SampledStatus extends StatusResponse {
  readonly reasons: Readonly<Record<State, Reasons>>;
  /** Why some samples are missing. The figures are still worth their findings. */
  readonly error?: unknown;
}

export async function withReasons(store: Operations, status: StatusResponse): Promise<SampledStatus> {
  const reasons = { retrying: new Map<LaneName, Alike[]>(), failed: new Map<LaneName, Alike[]>() };
  try {
    for (const state of ['retrying', 'failed'] as const) {
      for (const ofBox of Map.groupBy(status.lanes, ({ lane }) => lane.box).values()) {
        const chosen = mostFirst(ofBox, state).slice(0, SAMPLED_LANES);
        const unfinished = chosen.filter(({ retries }) => retries.more).length;
        const rows = Math.max(countLimit, Math.floor(FURTHER_ROWS / Math.max(1, unfinished)));
        for (const { lane } of chosen) reasons[state].set(lane, await groupsIn(store, lane, state, rows));
      }
    }
  } catch (error) {
    return { ...status, reasons, error };
  }
  const lanes = status.lanes.map((each) => withHiddenRetries(each, reasons.retrying.get(each.lane) ?? []));
  return { ...status, lanes, reasons };
}

/** The lanes that may have messages in this state. */
function mostFirst(lanes: readonly LaneStatus[], state: State): LaneStatus[] {
  const countOf = ({ failed, retries }: LaneStatus): Count => (state === 'failed' ? failed : retries);
  return lanes
    .filter((status) => countOf(status).count > 0 || countOf(status).more)
    .sort((a, b) => countOf(b).count - countOf(a).count);
}

async function groupsIn(store: Operations, lane: LaneName, state: State, rows: number): Promise<Alike[]> {
  const sample = await (state === 'failed'
    ? store.list({ ...lane, state, sort: [], limit: SAMPLE_ROWS, brief: true })
    : store.sample({ lane, state, rows, most: SAMPLE_ROWS }));
  const more = sample.length === SAMPLE_ROWS;
  const groups = Map.groupBy(sample, (row) => patternOf(row.textOrNull('last_error')));
  return [...groups]
    .map(([pattern, { length }]) => ({ pattern, count: { count: length, more } }))
    .sort((a, b) => b.count.count - a.count.count);
}

/** The sample reads further than `status`, and a finding must not name retries that the lane's count lacks. */
function withHiddenRetries(status: LaneStatus, groups: readonly Alike[]): LaneStatus {
  const count = groups.reduce((sum, group) => sum + group.count.count, 0);
  const { retries } = status;
  return retries.more && count > retries.count ? { ...status, retries: { count, more: true } } : status;
}

/**
 * Ends a sentence about `all` messages, as in `, 12 of them for the same reason: …`. The sample is read later than
 * that count, so it gives a number of its own only if it has other reasons too, or was cut short.
 */
export function reasonClause(all: Count, { pattern, count }: Alike, hasOthers: boolean): string {
  const reason = oneLine(pattern, 300);
  if (all.count === 1) return `: ${reason}`;
  if (!hasOthers && !count.more) return ` for the same reason: ${reason}`;
  const share = amount({ ...count, count: Math.min(count.count, all.count) });
  return `, ${share} of them for ${count.count === 1 ? 'this' : 'the same'} reason: ${reason}`;
}
