/**
 * Cuts a list into slices along its index. No statement then reads more than one slice, however few of its rows pass
 * the filters, and whichever order it sorts them into.
 */
import { indexedPart, type ListQuery, type Operations } from '../port/port.ts';

/** A statement reads this many rows in about a second. */
export const SLICE_ROWS = 250_000;

/** Returns the query for the slice that begins where `query` does. The last slice has no `through`. */
export async function sliceOf(store: Operations, query: ListQuery): Promise<ListQuery> {
  const [last] = await store.lastOfPage({ ...indexedPart(query), through: undefined, limit: SLICE_ROWS });
  return { ...query, through: last && query.sort.map((_, at) => last.text(`sort_${at}`)) };
}
