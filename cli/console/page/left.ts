/** What a discard says about the messages that it has not taken. */
import { countLeft, isUnfinished, type Removal } from '../../../shared/operations/requests/removal.ts';
import type { Left, ListedMessage } from '../../../shared/operations/responses/index.ts';
import { sentences } from '../../../shared/operations/wording/format.ts';
import { leftNote } from '../../../shared/operations/wording/left.ts';
import type { Request } from '../../target.ts';
import { ask } from './api.ts';
import { filterOf, type Params } from './route.ts';

/** What to count after a discard. */
export interface Recount extends Removal {
  /** The words before the counts, for a view that has no filters. */
  readonly lead?: string;
}

const UNKNOWN: Left = { found: [], isComplete: false };

/** Undefined for a list without filters, which matches everything. */
export function recountOfList(params: Params): Recount | undefined {
  const { box, ...filter } = filterOf(params);
  const isFiltered = Object.values(filter).some(Boolean);
  return isFiltered ? { filter, boxes: [box === 'outbox' ? 'outbox' : 'inbox'] } : undefined;
}

/** The page of a message has no filters, so its tenant or its correlation id stands in. */
export function recountOfMessage({ lane, tenant, correlationId }: ListedMessage): Recount | undefined {
  const boxes = [lane.box];
  if (tenant) return { filter: { tenant }, boxes, lead: 'Its tenant still has' };
  if (correlationId) return { filter: { correlationId }, boxes, lead: 'Its correlation id still matches' };
  return undefined;
}

/** Adds what is left to a discard's result. The messages have changed by now, so neither an error nor Stop may hide that. */
export async function withLeft(result: string, recount: Recount, signal: AbortSignal): Promise<string> {
  function list(request: Request<'list'>) {
    signal.throwIfAborted();
    return ask(request);
  }
  const left = await countLeft(list, recount).catch(() => UNKNOWN);
  const note = leftNote(left, recount.state, recount.lead);
  if (!isUnfinished(recount, left)) return sentences(result, note);
  return sentences(
    'The removal is not finished.',
    result,
    note,
    'Remove the tenant again, until nothing is left.',
  );
}
