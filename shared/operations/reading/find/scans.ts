import type { ScanQuery } from '../../port/port.ts';
import type { Row } from '../../port/rows.ts';
import { namedBox, type RequestOf } from '../../requests/requests.ts';
import type { Box, ListedMessage } from '../../responses/index.ts';
import { schedulesOf } from '../../wording/schedules.ts';
import { cursorOf, listed, queryOf } from '../list.ts';

const PAGE_ROWS = 1000;
const LISTED_ERROR = 500;

export type Period = Pick<ScanQuery, 'since' | 'until'>;

/** The scans that together cover a request, in the order of a message's life. Only the last ones have a period. */
export function scansOf(request: RequestOf<'find'>, period: Period): ScanQuery[] {
  const { destination, messageType, consumer } = request;
  const isNarrowed = (request.box ?? destination ?? messageType ?? consumer) !== undefined;
  const boxes: readonly Box[] = isNarrowed ? [namedBox(request)] : ['inbox', 'outbox'];
  const scans: ScanQuery[] = (['pending', 'failed', 'ended'] as const).flatMap((state) =>
    boxes.map((box) => ({
      // No index has Failed messages by time.
      ...queryOf({
        box,
        destination,
        messageType,
        consumer,
        state,
        order: state === 'failed' ? 'id' : 'newest',
      }),
      ...(state === 'ended' && period),
      descending: true,
      limit: PAGE_ROWS,
      most: PAGE_ROWS,
    })),
  );
  // A search in a type also covers its schedules, which hold the payloads of its next runs.
  const [pending] = scans;
  const schedules = request.containing === undefined ? undefined : schedulesOf(messageType);
  return schedules && pending?.box === 'inbox' ? [{ ...pending, messageType: schedules }, ...scans] : scans;
}

/** Where the scan goes on after this row. Null if no row follows. */
export function positionAfter(row: Row | undefined, scan: ScanQuery): readonly string[] | null {
  if (row === undefined) return null;
  const isLast = row.number('ordinal') === row.number('seen') && row.number('seen') < scan.limit;
  return isLast ? null : (cursorOf(row, scan) ?? null);
}

/** A scanned row as a list shows it, without its contents. */
export function foundIn({ box }: ScanQuery, row: Row): ListedMessage {
  const message = listed(box, row);
  return { ...message, lastError: message.lastError?.slice(0, LISTED_ERROR).toWellFormed() ?? null };
}
