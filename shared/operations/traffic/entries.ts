/** What the table of traffic holds, and for how long. */
import { type Entry, peaks, sums } from '../port/traffic.ts';
import type { LaneName } from '../responses/index.ts';

export const DAY_MS = 86_400_000;
export const HISTORY_DAYS = 35;

/** Every figure is stored at each of these steps, in seconds. So a long period takes as few rows as a short one. */
export const resolutions = [
  { step: 60, days: 2 },
  { step: 900, days: 16 },
  { step: 7200, days: HISTORY_DAYS },
] as const;

/** A release keeps its exact time. */
export const RELEASE_STEP = 0;

/** The `backlog` of a lane that maintain could not count. Any count in the same step is greater, and replaces it. */
export const UNCOUNTED = -1;

/** An entry with these figures, and no others. */
export function entry(given: Pick<Entry, 'kind' | 'at_ms'> & Partial<Entry>): Entry {
  const counts = { processed: 0, failed: 0, waits: 0, wait_ms: 0, runs: 0, run_ms: 0 };
  return { step: 60, consumer: '', name: '', ...counts, backlog: null, retrying: null, ...given };
}

export function laneColumns(lane: LaneName): Pick<Entry, 'kind' | 'consumer' | 'name'> {
  if (lane.box === 'outbox') return { kind: 'outbox', consumer: '', name: lane.destination };
  return { kind: 'inbox', consumer: lane.consumer, name: lane.messageType };
}

export function laneIn({ kind, consumer, name }: Entry): LaneName {
  return kind === 'outbox' ? { box: kind, destination: name } : { box: 'inbox', consumer, messageType: name };
}

/** The start of the step that contains a time. */
export function startOf(ms: number, step: number): number {
  return Math.floor(ms / (step * 1000)) * step * 1000;
}

/** The start of the oldest step that is kept. */
export function keptSince(now: number, days: number): number {
  return startOf(now - days * DAY_MS, resolutions[2].step);
}

/** The entries at each resolution that still keeps their time, with one for each lane and step. */
export function atEveryStep(entries: readonly Entry[], now: number): Entry[] {
  const merged = new Map<string, Entry>();
  for (const { step, days } of resolutions) {
    for (const one of entries.filter(({ at_ms }) => at_ms >= keptSince(now, days))) {
      const at_ms = startOf(one.at_ms, step);
      const key = JSON.stringify([step, at_ms, one.kind, one.consumer, one.name]);
      const total = merged.get(key);
      if (total) addTo(total, one);
      else merged.set(key, { ...one, step, at_ms });
    }
  }
  return [...merged.values()];
}

function addTo(total: Entry, one: Entry): void {
  for (const name of sums) total[name] += one[name];
  for (const name of peaks) {
    const value = one[name];
    if (value !== null) total[name] = Math.max(total[name] ?? value, value);
  }
}
