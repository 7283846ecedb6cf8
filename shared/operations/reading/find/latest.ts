import type { Operations, ScanQuery } from '../../port/port.ts';
import { demand, type RequestOf } from '../../requests/requests.ts';
import type { FindResponse, ListedMessage } from '../../responses/index.ts';
import { newestFirst } from '../../wording/found.ts';
import { isSchedule } from '../../wording/schedules.ts';
import { foundIn, positionAfter, scansOf } from './scans.ts';

/** Failed messages are not read by time, so the latest are looked for among this many. */
const FAILED_ROWS = 200;
/** Ended messages are not read by lane, so a lane's are looked for among this many. */
const ENDED_ROWS = 5000;

/**
 * The latest messages in any state, for the console's live list. It reads one page of each scan, and no contents. It
 * leaves out schedules, because what happens is their runs.
 */
export async function latest(store: Operations, request: RequestOf<'find'>): Promise<FindResponse> {
  const { since, until, after, limit } = request;
  demand(
    (since ?? until ?? after) === undefined,
    'Invalid find request: containing is missing. Give it the text to search for.',
  );
  const found: ListedMessage[] = [];
  let searchedTo: string | null = null;
  for (const scan of scansOf(request, {}).map((one) => sized(one, limit))) {
    const rows = await store.scan(scan);
    const wanted = rows
      .filter((row) => row.flag('wanted'))
      .map((row) => foundIn(scan, row))
      .filter((message) => !isSchedule(message));
    found.push(...wanted);
    const last = rows.at(-1);
    const gaveUp = wanted.length < limit && positionAfter(last, scan) !== null;
    if (scan.state === 'ended' && gaveUp) searchedTo = last?.text('ended_at') ?? null;
  }
  return { messages: newestFirst(found).slice(0, limit), next: null, searchedTo };
}

function sized(scan: ScanQuery, most: number): ScanQuery {
  if (scan.state === 'failed') return { ...scan, limit: FAILED_ROWS, most: FAILED_ROWS };
  const ofLane = (scan.destination ?? scan.messageType ?? scan.consumer) !== undefined;
  return { ...scan, limit: scan.state === 'ended' && ofLane ? ENDED_ROWS : most, most };
}
