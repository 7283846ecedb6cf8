/**
 * Pages through the Failed messages that their keys have skipped, in the order of their sequence.
 *
 * No index has that order, and a sort for each page would make a requeue quadratic. So one read sorts the ids of many
 * pages, and this process keeps them. They may be stale, so each page checks its filters again. A request that reaches
 * another process sorts again, from its cursor.
 */
import { randomUUID } from 'node:crypto';
import type { Operations } from '../port/port.ts';
import { list, queryOf } from '../reading/list.ts';
import { demand, type RequestOf } from '../requests/requests.ts';

/** How many ids one read sorts. */
const READ_AHEAD = 100_000;
/** How many commands can take turns on one process without losing their ids. */
const MAX_KEPT = 3;
const CURSOR = /^(-?\d{1,19})\.([\da-f-]{36})\.[\da-f-]{36}$/;

interface Ahead {
  readonly positions: readonly { readonly id: string; readonly sequence: string }[];
  /** The selection ends with these. */
  readonly complete: boolean;
}

/** By the cursor of the next page. */
const kept = new Map<string, Ahead>();

/** The last page is never full, so the caller can add to it. */
export async function skippedPage(
  store: Operations,
  request: RequestOf<'requeue' | 'discard'>,
): Promise<{ readonly ids: readonly string[]; readonly next: string | null }> {
  const { after = '', limit } = request;
  const { positions, complete } = kept.get(after) ?? (await read(store, request));
  kept.delete(after);
  const page = positions.slice(0, limit);
  const last = page.at(-1);
  if (last === undefined) return { ids: [], next: null };
  const among = page.map(({ id }) => id);
  const { messages } = await list(store, {
    ...request,
    state: 'failed',
    order: 'id',
    after: undefined,
    among,
  });
  const matching = new Set(messages.map(({ id }) => id));
  const ids = among.filter((id) => matching.has(id));
  if (complete && page.length < limit) return { ids, next: null };
  // The random part tells two commands apart that have reached the same message.
  const next = `${last.sequence}.${last.id}.${randomUUID()}`;
  const rest = positions.slice(limit);
  if (complete || rest.length > 0) kept.set(next, { positions: rest, complete });
  for (const cursor of [...kept.keys()].slice(0, -MAX_KEPT)) kept.delete(cursor);
  return { ids, next };
}

async function read(store: Operations, request: RequestOf<'requeue' | 'discard'>): Promise<Ahead> {
  const after = request.after === undefined ? undefined : CURSOR.exec(request.after)?.slice(1);
  demand(after || !request.after, 'The cursor must come from an earlier page of the same list.');
  const query = queryOf({ ...request, state: 'failed', order: 'id' });
  const rows = await store.sequences({
    ...query,
    skipped: true,
    sort: ['sequence', 'id'],
    after,
    limit: READ_AHEAD,
  });
  const positions = rows.map((row) => ({ id: row.text('id'), sequence: row.text('sequence') }));
  return { positions, complete: rows.length < READ_AHEAD };
}
