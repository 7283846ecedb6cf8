/** How far maintain has counted, and what it left out. It is stored as JSON, and moves together with the sums. */
import * as v from 'valibot';
import type { Entry, Period, Traffic } from '../port/traffic.ts';
import { type GapCause, gapCauses } from '../responses/index.ts';
import { HISTORY_DAYS, keptSince } from './entries.ts';

const period = { since: v.number(), until: v.number() };
const counted = v.object({
  ...period,
  /** More messages were waiting to be counted. */
  behind: v.boolean(),
  gaps: v.array(v.object({ ...period, cause: v.picklist(gapCauses) })),
});
const bookmark = v.object({
  outbox: counted,
  inbox: counted,
  /** The release that each deployment runs. */
  releases: v.array(v.object({ deployment: v.string(), name: v.string() })),
});
const stored = v.pipe(v.string(), v.parseJson(), bookmark);

export type Counted = v.InferOutput<typeof counted>;
export type Bookmark = v.InferOutput<typeof bookmark>;

/** With more gaps than this, the history before them is given up. */
const MAX_GAPS = 200;

export function bookmarkIn(text: string | null): Bookmark | undefined {
  const read = v.safeParse(stored, text);
  return read.success ? read.output : undefined;
}

export function startingAt(at: number): Bookmark {
  const nothing = { since: at, until: at, behind: false, gaps: [] };
  return { outbox: nothing, inbox: nothing, releases: [] };
}

export interface OpenBookmark {
  readonly bookmark: Bookmark;
  /** Writes both or neither. False if another cycle has moved the bookmark meanwhile. */
  save(change: Partial<Bookmark>, entries: readonly Entry[]): Promise<boolean>;
}

export async function openBookmark(traffic: Traffic, now: number): Promise<OpenBookmark> {
  const text = await traffic.bookmark();
  // After a damaged bookmark, a start at the migration would count messages twice.
  const start = text === null ? Math.min((await traffic.migratedAt()) ?? now, now) : now;
  const current = bookmarkIn(text) ?? startingAt(start);
  return {
    bookmark: current,
    save: (change, entries) => traffic.add(text, JSON.stringify({ ...current, ...change }), entries),
  };
}

/** Moves on to `until`, and notes what was not counted on the way. */
export function advanced(from: Counted, until: number, causes: readonly GapCause[]): Counted {
  let gaps = from.gaps.filter((gap) => gap.until > keptSince(until, HISTORY_DAYS));
  for (const cause of causes) {
    const open = gaps.find((gap) => gap.cause === cause && gap.until === from.until);
    gaps = [...gaps.filter((gap) => gap !== open), { since: open?.since ?? from.until, until, cause }];
  }
  const since = gaps.at(-1 - MAX_GAPS)?.until ?? from.since;
  return { since, until, behind: false, gaps: gaps.slice(-MAX_GAPS) };
}

export function overlap(a: Period, b: Period): boolean {
  return Math.max(a.since, b.since) < Math.min(a.until, b.until);
}

export function gapsIn({ gaps }: Counted, within: Period): GapCause[] {
  return gaps.filter((gap) => overlap(gap, within)).map(({ cause }) => cause);
}
