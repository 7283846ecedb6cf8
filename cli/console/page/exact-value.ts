import { ask } from './api.ts';
import { laneIn, type Params } from './route.ts';

/** The filters that compare a whole value. */
export type ExactFilter = 'partitionKey' | 'tenant' | 'correlationId';

/** Nothing else shows the spaces at the ends of a key or an id. */
export function withSpacesShown(value: string): string {
  return value === value.trim() ? value : `"${value}"`;
}

/**
 * What the operator means by a typed key, tenant or correlation id. Outer spaces usually come with a paste, but a sender can
 * also store them. So they stay only if a message `among` those of the view has them.
 */
export async function meantValue(filter: ExactFilter, typed: string, among: Params): Promise<string> {
  const unquoted = typed.trim().slice(1, -1);
  if (typed.trim() === withSpacesShown(unquoted) && unquoted !== '') return unquoted;
  if (typed === typed.trim()) return typed;
  const boxes = among.box ? [among.box] : ['inbox', 'outbox'];
  const request = {
    command: 'list',
    ...laneIn(among),
    state: among.state,
    [filter]: typed,
    limit: 1,
  } as const;
  try {
    const pages = await Promise.all(boxes.map((box) => ask({ ...request, box })));
    return pages.some(({ messages }) => messages.length > 0) ? typed : typed.trim();
  } catch {
    // Without an answer, the shorter value could be that of other messages.
    return typed;
  }
}
