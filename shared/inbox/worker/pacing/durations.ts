import type { Remembered } from './remembered.ts';

/** The average follows about this many of the latest transactions. */
const AVERAGE_OVER = 10;
/** The peak fades by this factor with each transaction, so it halves after about 350 of them. */
const FADE = 0.998;

/** How long a type's transactions take. */
export class Durations {
  readonly #remembered: Remembered;
  #slowestMs = 0;
  #averageMs = 0;
  #seen = 0;

  constructor(remembered: Remembered) {
    this.#remembered = remembered;
  }

  /** The duration of the slowest successful transaction. Undefined until one has succeeded on this instance. */
  get slowestMs(): number | undefined {
    return this.#remembered.slowestMs;
  }

  /** The longest recent transaction, in this invocation or an earlier one. */
  get peakMs(): number {
    return this.#remembered.peakMs ?? 0;
  }

  /** The average of the latest transactions, in this invocation or an earlier one. */
  get typicalMs(): number {
    return this.#remembered.typicalMs ?? 0;
  }

  /** The average of this invocation's latest transactions. */
  get averageMs(): number {
    return this.#averageMs;
  }

  /** How many transactions have ended in this invocation. */
  get seen(): number {
    return this.#seen;
  }

  /** Notes a transaction whose length later tasks of the type may have too. */
  learn(ms: number): void {
    const { peakMs = ms, typicalMs = ms } = this.#remembered;
    this.#remembered.peakMs = Math.max(ms, peakMs * FADE);
    this.#remembered.typicalMs = typicalMs + (ms - typicalMs) / AVERAGE_OVER;
  }

  /** After a pause, the next tasks may be of another length. So the first claim is as small as in a new invocation. */
  startOver(): void {
    this.#seen = 0;
    this.#slowestMs = 0;
  }

  note(ms: number, succeeded: boolean): void {
    this.#seen++;
    this.#averageMs += (ms - this.#averageMs) / Math.min(this.#seen, AVERAGE_OVER);
    if (!succeeded) return;
    this.#slowestMs = Math.max(this.#slowestMs, ms);
    this.#remembered.slowestMs = this.#slowestMs;
  }

  /**
   * Notes a transaction that ended with `NotYet`. Otherwise a type that only polls would start too late in an
   * invocation, and be cut off. It never lowers `slowestMs`, because the work that follows a poll may take far longer.
   */
  notePoll(ms: number): void {
    this.note(ms, ms >= (this.slowestMs ?? 0));
  }
}
