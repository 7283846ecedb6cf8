/** Counts the messages that have ended since the bookmark, a page at a time. */
import type { Deadline } from '../../core/deadline.ts';
import { ownersIn } from '../../core/owners.ts';
import type { Entry, Traffic } from '../port/traffic.ts';
import type { Box, GapCause } from '../responses/index.ts';
import { advanced, type Counted, openBookmark, startingAt } from './bookmark.ts';
import { atEveryStep, DAY_MS, HISTORY_DAYS } from './entries.ts';

/** A row gets its end time just before its commit. This leaves the commit time to arrive. */
const SETTLE_MS = 15_000;
const PAGE_ROWS = 5000;
/** A page cannot end within a millisecond. If a script ended this many rows in one, they are left out. */
const MAX_ROWS = 500_000;
/** A cycle that runs out of time leaves this much to the next one, so that a burst makes no gap. */
const MAX_LAG_MS = 300_000;
/** A bookmark that is this far ahead was written under a wrong clock. */
const WRONG_CLOCK_MS = 3_600_000;

interface Counting {
  readonly box: Box;
  readonly now: number;
  readonly retentionDays: number;
  readonly deadline: Deadline;
}

/** Each page commits with the bookmark. So every message counts once, also if cycles overlap or are killed. */
export async function countEnded(traffic: Traffic, counting: Counting): Promise<void> {
  const { box, now, deadline } = counting;
  const goal = now - SETTLE_MS;
  for (let isLast = false; !isLast;) {
    const { bookmark, save } = await openBookmark(traffic, now);
    const from = resumed(bookmark[box], counting);
    if (from === bookmark[box] && from.until >= goal) return;
    const { counted, entries } = await readPage(traffic, box, from, goal);
    isLast = deadline.remainingMs() <= 0;
    const skips = isLast && goal - counted.until > MAX_LAG_MS;
    const next = skips ? advanced(counted, goal, ['skipped']) : counted;
    const saved = await save({ [box]: next }, atEveryStep(entries, now));
    if (saved && !next.behind) return;
  }
}

/** Where to go on. Retention may have removed older rows, and their time must not read as quiet. */
function resumed(counted: Counted, { box, now, retentionDays }: Counting): Counted {
  if (counted.until > now + WRONG_CLOCK_MS) return startingAt(now)[box];
  const oldest = now - Math.min(retentionDays, HISTORY_DAYS) * DAY_MS;
  return counted.until < oldest ? advanced(counted, oldest, ['skipped']) : counted;
}

async function readPage(
  traffic: Traffic,
  box: Box,
  from: Counted,
  goal: number,
): Promise<{ counted: Counted; entries: readonly Entry[] }> {
  const since = from.until;
  if (since >= goal) return { counted: from, entries: [] };
  const pageEnd = await traffic.pageEnd(box, { since, until: goal }, PAGE_ROWS);
  const until = Math.max(pageEnd ?? goal, since + 1);
  const { entries, rows, missesFailures } = await traffic.ended(box, { since, until }, MAX_ROWS);
  const gaps: GapCause[] = [];
  if (rows >= MAX_ROWS) gaps.push('skipped');
  if (missesFailures) gaps.push('failures');
  if (box === 'outbox' && (await mayHaveRemoved(traffic, since))) gaps.push('removed');
  return { counted: { ...advanced(from, until, gaps), behind: until < goal }, entries };
}

/** True unless every relay that may have run since then says that it keeps its rows. */
async function mayHaveRemoved(traffic: Traffic, since: number): Promise<boolean> {
  const relays = (await traffic.owners()).flatMap(ownersIn);
  return relays.some(({ deployment, until }) => until >= since && !deployment.keepsRows);
}
