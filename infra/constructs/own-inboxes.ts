/** Turns each `Destination.inbox()` into an inbox, and then into the destination of that inbox's queue. */
import { defined } from '../../shared/core/input.ts';
import { Destination, InboxDestination } from './destination.ts';
import type { Ingest, PlannedInbox } from './ingest.ts';
import type { RelayboxProps } from './relaybox-props.ts';

/** The entries of `inboxes`, and then an inbox for each `Destination.inbox()` that no entry describes. */
export function planInboxes({ source, inboxes = [], destinations = {} }: RelayboxProps): PlannedInbox[] {
  const planned: PlannedInbox[] = [...inboxes];
  for (const [destination, to] of Object.entries(destinations)) {
    if (!(to instanceof InboxDestination)) continue;
    const { keyed, onFailedKey, ...options } = to.options;
    const own = { ...defined(options), source, fifo: true, destination };
    const place = planned.findIndex((entry) => describes(entry, own));
    if (place < 0) planned.push({ id: `Inbox-${destination}`, ...own });
    else planned[place] = { ...planned[place], ...own };
  }
  return planned;
}

/** Such an entry would otherwise get a second queue, to which nothing sends. */
function describes(entry: PlannedInbox, own: PlannedInbox): boolean {
  const isFree = entry.destination === undefined && entry.queue === undefined;
  const canBeFifo = entry.fifo !== false && entry.maxBatchingWindow === undefined;
  const hasSameNames = entry.source === own.source && (entry.consumer ?? '') === (own.consumer ?? '');
  return isFree && canBeFifo && hasSameNames && (own.id === undefined || own.id === entry.id);
}

/** The destinations, with its inbox's queue in place of each `Destination.inbox()`. */
export function withInboxQueues(
  destinations: Record<string, Destination>,
  ingests: readonly Ingest[],
): Record<string, Destination> {
  const bound = { ...destinations };
  for (const { destination, queue } of ingests) {
    if (destination === undefined) continue;
    const { keyed, onFailedKey } = destinations[destination]?.options ?? {};
    bound[destination] = Destination.queue(queue, defined({ keyed, onFailedKey }));
  }
  return bound;
}
