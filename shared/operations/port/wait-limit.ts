import { Deadline } from '../../core/deadline.ts';
import { timeLimit } from '../../core/time-limit.ts';

/**
 * The time kept free before the function's timeout: for one more lock wait, the answer, the audit line and the
 * wakes.
 */
const CLOSING_MS = 5000;

export const OUT_OF_TIME =
  'The maintain function ran out of time before it reached this message. Run the command again.';

/**
 * When a request must stop starting work, so that it answers before Lambda kills the function. A killed request would
 * have changed messages without a record. Outside a function, that time never comes.
 */
export function closingTime(): Deadline {
  const leftMs = timeLimit(Number.POSITIVE_INFINITY);
  return Deadline.in(leftMs - Math.min(CLOSING_MS, leftMs / 4));
}

/** How long one request may wait for buckets and locks. */
export class WaitLimit {
  readonly #closing = closingTime();
  readonly #waitSeconds: number;
  readonly #signal: AbortSignal | undefined;

  constructor(waitSeconds: number, signal?: AbortSignal) {
    this.#waitSeconds = waitSeconds;
    this.#signal = signal;
  }

  get isOver(): boolean {
    return this.#closing.remainingMs() <= 0 || this.#signal?.aborted === true;
  }

  /** The end of a wait for buckets that starts now. */
  forBuckets(): Deadline {
    return Deadline.in(Math.min(this.#waitSeconds * 1000, this.#closing.remainingMs()));
  }

  /** The reason to report for a message whose bucket stayed leased during the whole wait. */
  busyBucket(): string {
    const release = "waiting for a relay to release this message's bucket";
    const advice = 'Try again, or pause the destination first.';
    return this.isOver
      ? `The maintain function ran out of time while ${release}. ${advice}`
      : `Timed out after ${this.#waitSeconds} s ${release}. ${advice}`;
  }
}
