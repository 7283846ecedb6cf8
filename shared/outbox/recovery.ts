/**
 * What one run of the relay knows about poison in a lane. Poison is a message that makes the broker fail or hang.
 *
 * | state     | what the relay has seen                                   | when a session stops                    |
 * |-----------|-----------------------------------------------------------|-----------------------------------------|
 * | `clear`   | no sign of poison                                         | unanswered messages mean an outage      |
 * | `mixed`   | a message passed after, or beside, unanswered ones        | bypass first, if messages went unanswered |
 * | `timing-out` | as `mixed`, and the last batch's timeouts took every slot | stop now, and bypass                      |
 *
 * A bypass returns the lane to `clear`. So does a fault of the whole destination, which explains the silence.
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

  /** @param timingOut so many of the batch's messages timed out that their retries could keep the relay busy for good */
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
