import { Deadline } from '../core/deadline.ts';
import type { ClaimedOutboxMessage, ReadRequest, ReadResult } from './store/store.ts';

/** A key with this many messages in one read counts as busy. */
const BUSY_MESSAGES = 4;
/** After a search, no other starts for this many times its duration. So searches take about 2 % of the relay's time. */
const REST_FACTOR = 50;

/**
 * A bucket is read in sequence order, and a key's messages are sent one at a time. So one key's backlog would delay
 * everything behind it in its bucket. This finds those messages. No index skips a key, so a search scans the backlog.
 * With the defaults, on a simulated clock, a good message waits up to 23 s beside busy keys.
 */
export class BusyKeys {
  #rest = Deadline.in(0);

  /**
   * If `found` has a busy key, adds the first messages of other keys, and messages without a key. Call it only while no
   * batch is being sent or settled, or the search would return that batch's messages again.
   */
  async addOtherKeys(
    found: ReadResult,
    read: (request: Partial<ReadRequest>) => Promise<ReadResult>,
  ): Promise<ReadResult> {
    const { messages, more } = found;
    if (!more || this.#rest.remainingMs() > 0 || !hasBusyKey(messages)) return found;
    const began = performance.now();
    // The search is optional. If it times out, the busy key must still be published.
    const behind = await read({ sample: 'oldest', except: messages.map(({ id }) => id) }).catch(
      () => undefined,
    );
    this.#rest = Deadline.in(REST_FACTOR * (performance.now() - began));
    return { messages: [...messages, ...(behind?.messages ?? [])], more };
  }
}

function hasBusyKey(messages: readonly ClaimedOutboxMessage[]): boolean {
  const keys = Map.groupBy(messages, (message) => message.partitionKey ?? message);
  return [...keys.values()].some(({ length }) => length >= BUSY_MESSAGES);
}
