/** What will be due. It is read from the waiting messages and never stored, so it names every type, as `status` does. */
import { Deadline } from '../../core/deadline.ts';
import type { Operations } from '../port/port.ts';
import type { EntryFilter } from '../port/traffic.ts';
import { closingTime } from '../port/wait-limit.ts';
import { lanesWithMessages } from '../reading/status.ts';
import { backlogLimit, type LaneName } from '../responses/index.ts';
import { runLane } from '../wording/schedules.ts';
import { laneColumns } from './entries.ts';
import type { Steps } from './period.ts';

const MAX_LANES = 500;
const MAX_MS = 10_000;

export interface Upcoming {
  /** The messages by the start of their step, for each lane as JSON. A schedule's next run counts in its own lane. */
  readonly lanes: ReadonlyMap<string, ReadonlyMap<number, number>>;
  /** The lanes that were not read to their end. */
  readonly unfinished: ReadonlySet<string>;
}

export async function readUpcoming(
  store: Operations,
  { since, until, step }: Steps,
  filter: EntryFilter,
  now: number,
): Promise<Upcoming> {
  const deadline = Deadline.in(Math.min(MAX_MS, closingTime().remainingMs()));
  const asked = (await lanesWithMessages(store)).filter((lane) => matches(runLane(lane), filter));
  const query = { since: Math.max(since, now), until, step, rows: backlogLimit };
  const lanes = new Map<string, Map<number, number>>();
  const unfinished = new Set(asked);
  for (const lane of asked.slice(0, MAX_LANES)) {
    if (deadline.remainingMs() <= 0) break;
    const counts = await store.traffic.upcoming(lane, query);
    const messages = [...counts.values()].reduce((total, count) => total + count, 0);
    const sums = lanes.get(keyOf(lane)) ?? new Map<number, number>();
    for (const [start, count] of counts) sums.set(start, count + (sums.get(start) ?? 0));
    if (messages > 0) lanes.set(keyOf(lane), sums);
    if (messages < query.rows) unfinished.delete(lane);
  }
  return { lanes, unfinished: new Set([...unfinished].map(keyOf)) };
}

function keyOf(lane: LaneName): string {
  return JSON.stringify(runLane(lane));
}

function matches(lane: LaneName, filter: EntryFilter): boolean {
  const columns = laneColumns(lane);
  const fields = ['kind', 'consumer', 'name'] as const;
  return fields.every((field) => filter[field] === null || filter[field] === columns[field]);
}
