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
    const alike = planned.filter((entry) => isAlike(entry, own));
    const described = alike.find(({ fifo }) => fifo === true);
    if (described) planned[planned.indexOf(described)] = { ...described, ...own };
    else if (alike.some(({ fifo }) => fifo === undefined)) throw undecided(destination);
    else planned.push({ id: `Inbox-${destination}`, ...own });
  }
  return planned;
}

function isAlike(entry: PlannedInbox, own: PlannedInbox): boolean {
  const isFree = entry.destination === undefined && entry.queue === undefined;
  const hasSameNames = entry.source === own.source && (entry.consumer ?? '') === (own.consumer ?? '');
  return isFree && hasSameNames && (own.id === undefined || own.id === entry.id);
}

/** To merge the two could strand a deployed queue's messages. To keep both could leave a queue to which nothing sends. */
function undecided(destination: string): Error {
  return new Error(
    `The destination ${destination} creates a FIFO inbox for this service's own source, and an entry of \`inboxes\` creates a standard one. If that entry is already deployed, or you need both, set \`fifo: false\` on it. Otherwise remove it, and pass its options to Destination.inbox().`,
  );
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
