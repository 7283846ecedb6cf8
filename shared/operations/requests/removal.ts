/**
 * A discard by filters: the state `any`, and the count of what is left. Both take several requests, so the client drives
 * them. It runs in the browser too: import nothing from Node.
 */
import {
  ANY_STATE,
  type Box,
  type Left,
  type Leftover,
  type ListedMessage,
  type ListResponse,
  leftoverKinds,
} from '../responses/index.ts';
import { isSchedule } from '../wording/schedules.ts';
import type { FilterName } from './filters.ts';
import { pagesOf } from './pages.ts';
import type { RequestFor } from './requests.ts';
import { type Choice, MAX_IDS } from './selection.ts';

/** What an operator has asked to discard. */
export interface Removal {
  readonly filter: { readonly [Name in FilterName | 'group']?: unknown };
  readonly boxes: readonly Box[];
  /** A discard's state, or `ANY_STATE`. @default failed */
  readonly state?: string | undefined;
}

type Ask = (request: RequestFor<'list'>) => Promise<ListResponse>;

/** How far the messages of one state and box are counted. */
const MAX_COUNTED = 100;

/** Handlers add to the outbox, so the inbox goes first. */
const BOXES = ['inbox', 'outbox'] as const;

/** The parts of a `Choice`. Failed messages go last, because the discard of one lets the rest of its key run. */
export function partsOf({ filter, boxes, state }: Removal): Choice['parts'] {
  const all = { ...filter, all: true, limit: MAX_IDS };
  if (state !== ANY_STATE) return boxes.map((box) => ({ ...all, box, state }));
  const ordered = BOXES.filter((box) => boxes.includes(box));
  return ['pending', 'failed'].flatMap((one) => ordered.map((box) => ({ ...all, box, state: one })));
}

/** Counts the pending and the Failed messages that the filters match, in each box to which those apply. */
export async function countLeft(ask: Ask, removal: Removal): Promise<Left> {
  const counts: Left[] = [];
  for (const box of searchedBoxes(removal)) {
    const count = (state: 'pending' | 'failed') => countIn(ask, removal, box, state);
    // A message can be requeued or fail between two searches. To escape all three, it would have to do both.
    let failed = await count('failed');
    const pending = await count('pending');
    if (removal.state === ANY_STATE && failed.found.length === 0) failed = await count('failed');
    counts.push(pending, failed);
  }
  return {
    found: counts.flatMap(({ found }) => found),
    isComplete: counts.every(({ isComplete }) => isComplete),
  };
}

/** True if a discard in any state has not certainly taken all that it should. Other discards are meant to leave some. */
export function isUnfinished({ state, boxes }: Removal, { found, isComplete }: Left): boolean {
  return state === ANY_STATE && (!isComplete || found.some(({ box }) => boxes.includes(box)));
}

/** A lane, a source and a handler belong to one box. Any other filter can match in both. */
function searchedBoxes({ filter, boxes }: Removal): readonly Box[] {
  const { destination, messageType, consumer, source, unhandled } = filter;
  const namesBox = (destination ?? messageType ?? consumer ?? source ?? unhandled) !== undefined;
  return BOXES.filter((box) => !namesBox || boxes.includes(box));
}

async function countIn(ask: Ask, removal: Removal, box: Box, state: 'pending' | 'failed'): Promise<Left> {
  // These are the orders of the indexes.
  const order = state === 'failed' ? 'id' : 'oldest';
  const request = { ...removal.filter, box, state, order, limit: MAX_COUNTED, thorough: true };
  const messages: ListedMessage[] = [];
  for await (const page of pagesOf((after) => ask({ command: 'list', ...request, after }))) {
    messages.push(...page.messages);
    if (page.next === null) break;
    if (messages.length >= MAX_COUNTED)
      return { found: [{ box, kind: state, count: { count: MAX_COUNTED, more: true } }], isComplete: true };
    // A small discard must not wait for a search through a large backlog.
    if (removal.state !== ANY_STATE) return { found: byKind(box, messages), isComplete: false };
  }
  return { found: byKind(box, messages), isComplete: true };
}

function byKind(box: Box, messages: readonly ListedMessage[]): Leftover[] {
  return leftoverKinds.flatMap((kind) => {
    const count = messages.filter((message) => kindOf(message) === kind).length;
    return count > 0 ? [{ box, kind, count: { count, more: false } }] : [];
  });
}

function kindOf(message: ListedMessage): Leftover['kind'] {
  if (message.place === 'failed') return 'failed';
  if (isSchedule(message)) return 'schedule';
  return message.place === 'leased' ? 'running' : 'pending';
}
