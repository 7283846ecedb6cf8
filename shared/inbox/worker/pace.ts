/** If the function dies, every claimed message loses an attempt and waits out its lease. So claim little. */
const START_WITHIN_MS = 10_000;
/** The fastest messages end first, so a claim may only be this many times as large as what has been seen. */
const GROWTH = 4;

/** What a function remembers about a type from one run to the next. */
export interface Remembered {
  /** The slowest successful transaction of the latest run that had one. */
  slowestMs?: number;
}

/** How long a type's transactions take, and so how much a claim may take. */
export class Pace {
  readonly #remembered: Remembered;
  #slowestMs = 0;
  #averageMs = 0;
  #seen = 0;

  constructor(remembered: Remembered = {}) {
    this.#remembered = remembered;
  }

  /** Undefined until one has succeeded. */
  get slowestMs(): number | undefined {
    return this.#remembered.slowestMs;
  }

  note(ms: number, succeeded: boolean): void {
    this.#seen++;
    this.#averageMs += (ms - this.#averageMs) / Math.min(this.#seen, 10);
    if (!succeeded) return;
    this.#slowestMs = Math.max(this.#slowestMs, ms);
    this.#remembered.slowestMs = this.#slowestMs;
  }

  /** How many transactions these slots would start soon, and before `leftMs` is over. */
  startable(slots: number, leftMs: number): number {
    const inTime = (slots * Math.min(START_WITHIN_MS, leftMs)) / Math.max(this.#averageMs, 0.001);
    return Math.min(Math.floor(inTime), this.#seen * GROWTH);
  }
}
