/** Reads what maintain has recorded. A quiet step has no entry, so this decides between 0 and "not measured". */
import { type Entry, type EntryFilter, isoOf, type Period, type Traffic } from '../port/traffic.ts';
import type { Box, Recorded, TrafficPoint, TrafficResponse } from '../responses/index.ts';
import { isScheduleLane } from '../wording/schedules.ts';
import { type Bookmark, bookmarkIn, type Counted, gapsIn, overlap } from './bookmark.ts';
import { HISTORY_DAYS, keptSince, laneIn, RELEASE_STEP, UNCOUNTED } from './entries.ts';
import type { Steps } from './period.ts';

/** About 4 MB of JSON. A function may answer with 6. */
export const MAX_POINTS = 28_000;
const MAX_RELEASES = 500;

export interface History extends Pick<TrafficResponse, 'releases' | 'recorded' | 'more'> {
  readonly bookmark?: Bookmark;
  /** The entries of each lane, by the lane as JSON. */
  readonly lanes: ReadonlyMap<string, readonly Entry[]>;
  /** The steps in which maintain looked at the backlogs. */
  readonly sampled: ReadonlySet<number>;
}

export const NO_HISTORY: History = {
  lanes: new Map(),
  sampled: new Set(),
  releases: [],
  recorded: null,
  more: false,
};

export async function readHistory(
  traffic: Traffic,
  { since, until, step }: Steps,
  filter: EntryFilter,
  now: number,
): Promise<History> {
  // The bookmark is read first, so that it promises no more than the entries hold.
  const stored = bookmarkIn(await traffic.bookmark());
  if (stored === undefined) return NO_HISTORY;
  const oldest = keptSince(now, HISTORY_DAYS);
  const kept = (box: Box) => ({ ...stored[box], since: Math.max(stored[box].since, oldest) });
  const bookmark = { ...stored, outbox: kept('outbox'), inbox: kept('inbox') };

  const query = { since: Math.max(since, oldest), until, ...filter };
  const entries = await traffic.entries({ ...query, step, rows: MAX_POINTS + 1 });
  const releases = await traffic.entries({ ...query, step: RELEASE_STEP, rows: MAX_RELEASES });
  const { samples = [], ofLanes = [] } = Object.groupBy(entries, ({ kind }) =>
    kind === 'sample' ? 'samples' : 'ofLanes',
  );
  // The row of a schedule is no traffic, although it can be due, and ends as Processed. Its runs are.
  const ofMessages = ofLanes.filter((entry) => !isScheduleLane(laneIn(entry)));
  const lanes = Map.groupBy(ofMessages, (entry) => JSON.stringify(laneIn(entry)));
  // The unread steps of a lane that was cut off would look quiet.
  const cutOff = entries[MAX_POINTS];
  if (cutOff) lanes.delete(JSON.stringify(laneIn(cutOff)));
  return {
    bookmark,
    lanes,
    sampled: new Set(samples.map(({ at_ms }) => at_ms)),
    releases: releases.map(({ at_ms, name }) => ({ at: isoOf(at_ms), name })).reverse(),
    recorded: recordedIn(bookmark, query),
    more: cutOff !== undefined || releases.length === MAX_RELEASES,
  };
}

function recordedIn(bookmark: Bookmark, query: Period & EntryFilter): Recorded {
  const asked = (['outbox', 'inbox'] as const).filter((box) => box === (query.kind ?? box));
  const boxes = asked.map((box) => bookmark[box]);
  return {
    since: isoOf(Math.max(...boxes.map(({ since }) => since))),
    until: isoOf(Math.min(...boxes.map(({ until }) => until))),
    gaps: [...new Set(boxes.flatMap((counted) => gapsIn(counted, query)))],
  };
}

/** A point for every step, from the entries of one lane of this box. */
export function pointsOf(
  history: History,
  box: Box,
  ofLane: readonly Entry[],
  { starts, step }: Steps,
): TrafficPoint[] {
  const entries = new Map(ofLane.map((entry) => [entry.at_ms, entry]));
  return starts.map((since) => {
    const entry = entries.get(since);
    const isSampled = history.sampled.has(since);
    return {
      at: isoOf(since),
      ...countsOf(entry, history.bookmark?.[box], { since, until: since + step * 1000 }),
      retrying: isSampled ? (entry?.retrying ?? 0) : null,
      backlog: isSampled && entry?.backlog !== UNCOUNTED ? (entry?.backlog ?? 0) : null,
      waitMs: entry?.waits ? Math.round(entry.wait_ms / entry.waits) : null,
      runMs: entry?.runs ? Math.round(entry.run_ms / entry.runs) : null,
      waiting: null,
    };
  });
}

function countsOf(
  entry: Entry | undefined,
  counted: Counted | undefined,
  step: Period,
): Pick<TrafficPoint, 'processed' | 'failed'> {
  const unknown = { processed: null, failed: null };
  if (counted === undefined || !overlap(counted, step)) return unknown;
  const gaps = gapsIn(counted, step);
  if (gaps.includes('skipped') || (counted.behind && counted.until < step.until)) return unknown;
  const { processed = 0, failed = 0 } = entry ?? {};
  return {
    // Published rows show that this destination's relay is not the one that removes them.
    processed: processed === 0 && gaps.includes('removed') ? null : processed,
    failed: gaps.includes('failures') ? null : failed,
  };
}
