/**
 * What one invocation of the relay knows about poison in a lane. Poison is a message that makes the broker fail or hang.
 *
 * | state        | what the relay has seen                       | what it does                                    |
 * |--------------|-----------------------------------------------|-------------------------------------------------|
 * | `clear`      | no sign of poison                             | takes unanswered messages for an outage         |
 * | `mixed`      | a message passed while others went unanswered | bypasses the poison before it reports an outage |
 * | `timing-out` | as `mixed`, and timeouts took up every call   | ends the session now, and bypasses the poison   |
 *
 * A bypass sends each due message alone, and skips those that go unanswered (`LaneSession.bypassPoison`). It returns
 * the lane to `clear`. So does a fault of the whole destination, because that explains the unanswered messages.
 *
 * With the defaults, on a simulated clock, a good message behind 1,000 poison messages waits up to 15 s. If those time
 * out, it waits up to 2 minutes.
 */
export class Recovery {
  /** The sequence of the probe message that passed. Good messages are likely to stand around it. */
  passedSequence: string | undefined;
  #state: 'clear' | 'mixed' | 'timing-out' = 'clear';

  get state() {
    return this.#state;
  }

  /** A message passed although others went unanswered. */
  notePoison(): void {
    this.#state = 'mixed';
  }

  /** @param timingOut so many of the batch's messages timed out that their retries could keep the relay busy for ever */
  noteBatch(timingOut: boolean): void {
    if (this.#state !== 'clear') this.#state = timingOut ? 'timing-out' : 'mixed';
  }

  clear(): void {
    this.#state = 'clear';
  }

  /** Whether good messages may be stuck behind poison, after a session that ended with or without an outage. */
  needsBypass(outage: boolean): boolean {
    return this.#state === 'timing-out' || (this.#state === 'mixed' && outage);
  }
}
