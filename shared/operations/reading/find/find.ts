/** Searches both boxes for a text. As in `erase`, the text is matched here, and never reaches the database. */
import { Deadline } from '../../../core/deadline.ts';
import type { Operations, ScanQuery } from '../../port/port.ts';
import type { Row } from '../../port/rows.ts';
import { closingTime } from '../../port/wait-limit.ts';
import { type RequestOf, rowIdIn } from '../../requests/requests.ts';
import type { FindResponse, FoundMessage } from '../../responses/index.ts';
import { newestFirst } from '../../wording/found.ts';
import { storedMessage, textsOf } from '../stored.ts';
import { type Cursor, decodeCursor, encodeCursor, firstCursor } from './cursor.ts';
import { latest } from './latest.ts';
import { Progress } from './progress.ts';
import { foundIn, positionAfter, scansOf } from './scans.ts';
import { anySpellingOf } from './spellings.ts';

type Request = RequestOf<'find'>;
/** Names the parts of the row that contain the text. */
type Matcher = (scan: ScanQuery, row: Row) => readonly string[];

/** A request stops at the first of these limits, and returns a cursor. */
const MOST = { pages: 50, ms: 5000 };
const PAGE_BYTES = 8 * 2 ** 20;
const DAY_MS = 86_400_000;

export async function find(store: Operations, request: Request): Promise<FindResponse> {
  if (request.containing === undefined) return await latest(store, request);
  const partsOf = matcherOf(request.containing);
  const deadline = Deadline.in(Math.min(MOST.ms, closingTime().remainingMs()));
  const cursor = await cursorFor(store, request);
  const period = periodOf(request, cursor.startMs);
  const progress = new Progress(scansOf(request, period), cursor);
  const matches: Matcher = (scan, row) => {
    const parts = partsOf(scan, row);
    return parts.length > 0 && progress.hasReported(foundIn(scan, row)) ? [] : parts;
  };
  const found: FoundMessage[] = [];
  let pages = 0;
  for (const { scan, moveTo } of progress.turns()) {
    const page = await searchPage(store, scan, matches, request.limit - found.length);
    moveTo(page.position);
    for (const message of page.found) progress.report(message);
    found.push(...page.found);
    pages++;
    if (found.length === request.limit || pages === MOST.pages || deadline.remainingMs() <= 0) break;
  }
  const messages = newestFirst(found);
  if (progress.isComplete) return { messages, next: null, searchedTo: period.since };
  const { reachedMs } = progress;
  const searchedTo = Number.isFinite(reachedMs) ? new Date(reachedMs).toISOString() : null;
  return { messages, next: encodeCursor(progress.cursor), searchedTo };
}

async function cursorFor(store: Operations, request: Request): Promise<Cursor> {
  const scans = scansOf(request, {});
  if (request.after !== undefined) return decodeCursor(request.after, scans);
  const [now] = await store.replays.period({ since: 0 });
  return firstCursor(Date.parse(now?.text('since') ?? ''), scans);
}

/** Without `since`, the period is the day before its end. */
function periodOf({ since, until }: Request, startMs: number) {
  const msOf = (time: string | number): number =>
    typeof time === 'number' ? startMs - time * 1000 : Date.parse(withOffsetMinutes(time));
  const sinceMs = since === undefined ? msOf(until ?? 0) - DAY_MS : msOf(since);
  return {
    since: new Date(sinceMs).toISOString(),
    until: until === undefined ? undefined : new Date(msOf(until)).toISOString(),
  };
}

/** ISO 8601 allows an offset such as `+02`, which JavaScript cannot read. */
function withOffsetMinutes(time: string): string {
  return time.replace(/ ?([+-]\d\d):?(\d\d)?$/, (_, hours, minutes = '00') => `${hours}:${minutes}`);
}

function matcherOf(search: string): Matcher {
  const isIn = anySpellingOf(search);
  const id = rowIdIn(search);
  return ({ box, state }, row) => {
    if (!row.flag('wanted')) return [];
    const message = storedMessage(box, row);
    // The scan of Failed messages meets it.
    if (state === 'ended' && message.place === 'failed') return [];
    const parts = textsOf(message).flatMap(([name, text]) => (isIn(text) ? name : []));
    return id !== undefined && message.id.endsWith(id) ? ['id', ...parts] : parts;
  };
}

/** Reads one page, and returns up to `room` matches. */
async function searchPage(store: Operations, scan: ScanQuery, matches: Matcher, room: number) {
  const rows = await store.scan({ ...scan, bytes: PAGE_BYTES });
  const matching = rows
    .map((row) => ({ row, matchedIn: matches(scan, row) }))
    .filter(({ matchedIn }) => matchedIn.length > 0);
  const last = matching.length > room ? matching[room - 1]?.row : rows.at(-1);
  return {
    found: matching.slice(0, room).map(({ row, matchedIn }) => ({ ...foundIn(scan, row), matchedIn })),
    position: positionAfter(last, scan),
  };
}
