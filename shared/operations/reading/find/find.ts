/** Searches both boxes for a text. As in `erase`, the text is matched here, and never reaches the database. */
import { Deadline } from '../../../core/deadline.ts';
import type { Operations, ScanQuery } from '../../port/port.ts';
import type { Row } from '../../port/rows.ts';
import { closingTime } from '../../port/wait-limit.ts';
import { type RequestOf, rowIdIn } from '../../requests/requests.ts';
import { searcher } from '../../requests/search-text.ts';
import type { FindResponse, ListedMessage } from '../../responses/index.ts';
import { newestFirst } from '../../wording/found.ts';
import { storedMessage, textsOf } from '../stored.ts';
import { type Cursor, decodeCursor, encodeCursor, type Position } from './cursor.ts';
import { latest } from './latest.ts';
import { foundIn, positionAfter, scansOf } from './scans.ts';

type Request = RequestOf<'find'>;
type Matcher = (scan: ScanQuery, row: Row) => boolean;

/** A request stops at the first of these limits, and returns a cursor. */
const MOST = { pages: 50, ms: 5000 };
const PAGE_BYTES = 8 * 2 ** 20;
const DAY_MS = 86_400_000;

export async function find(store: Operations, request: Request): Promise<FindResponse> {
  if (request.containing === undefined) return await latest(store, request);
  const matches = matcherOf(request.containing);
  const deadline = Deadline.in(Math.min(MOST.ms, closingTime().remainingMs()));
  const { startMs, positions } = await cursorFor(store, request);
  const period = periodOf(request, startMs);
  const scans = scansOf(request, period);
  const found: ListedMessage[] = [];
  let turn = nextTurn(scans, positions);
  for (let pages = 0; turn && pages < MOST.pages; pages++) {
    const page = await searchPage(store, turn.scan, matches, request.limit - found.length);
    found.push(...page.found);
    positions[turn.at] = page.position;
    turn = nextTurn(scans, positions);
    if (found.length === request.limit || deadline.remainingMs() <= 0) break;
  }
  const messages = newestFirst(found);
  if (!turn) return { messages, next: null, searchedTo: period.since };
  const searchedTo = Number.isFinite(turn.reachedMs) ? new Date(turn.reachedMs).toISOString() : null;
  return { messages, next: encodeCursor({ startMs, positions }), searchedTo };
}

async function cursorFor(store: Operations, request: Request): Promise<Cursor> {
  const scans = scansOf(request, {});
  if (request.after !== undefined) return decodeCursor(request.after, scans);
  const [now] = await store.replays.period({ since: 0 });
  return { startMs: Date.parse(now?.text('since') ?? ''), positions: scans.map(() => []) };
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
  const isIn = searcher(search);
  const id = rowIdIn(search);
  return ({ box, state }, row) => {
    if (!row.flag('wanted')) return false;
    const message = storedMessage(box, row);
    // The scan of Failed messages has met it already.
    if (state === 'ended' && message.place === 'failed') return false;
    return (id !== undefined && message.id.endsWith(id)) || textsOf(message).some(isIn);
  };
}

/** The scan to go on with. Those of ended messages take turns, so that both boxes go back in time together. */
function nextTurn(scans: readonly ScanQuery[], positions: readonly Position[]) {
  const open = scans.flatMap((scan, at) => {
    const position = positions[at];
    if (!position) return [];
    const after = position.length > 0 ? position : undefined;
    return { at, scan: { ...scan, after }, reachedMs: reachedBy(scan, position) };
  });
  const latestMs = Math.max(...open.map(({ reachedMs }) => reachedMs));
  return open.find(({ reachedMs }) => reachedMs === latestMs);
}

/** The end time that a scan has gone back to. Infinite if it has none. */
function reachedBy({ state }: ScanQuery, [time = '']: readonly string[]): number {
  const ms = Date.parse(time);
  return state === 'ended' && !Number.isNaN(ms) ? ms : Number.POSITIVE_INFINITY;
}

/** Reads one page, and returns up to `room` matches. */
async function searchPage(store: Operations, scan: ScanQuery, matches: Matcher, room: number) {
  const rows = await store.scan({ ...scan, bytes: PAGE_BYTES });
  const matching = rows.filter((row) => matches(scan, row));
  const last = matching.length > room ? matching[room - 1] : rows.at(-1);
  return {
    found: matching.slice(0, room).map((row) => foundIn(scan, row)),
    position: positionAfter(last, scan),
  };
}
