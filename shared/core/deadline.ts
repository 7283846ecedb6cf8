/** A moment on both the wall clock and the monotonic clock. Either may stand still while a sandbox is frozen. */
export interface Instant {
  readonly wall: number;
  readonly monotonic: number;
}

export function instant(): Instant {
  return { wall: Date.now(), monotonic: performance.now() };
}

/** Milliseconds since then, by the clock that has advanced more. */
export function since(then: Instant): number {
  return Math.max(Date.now() - then.wall, performance.now() - then.monotonic);
}

/** A deadline that errs on the early side. */
export class Deadline {
  /** If true, the time left never shrinks, so each task and each statement gets the full limit. */
  readonly slides: boolean;
  readonly #start = instant();
  readonly #ms: number;

  private constructor(ms: number, slides = false) {
    this.#ms = ms;
    this.slides = slides;
  }

  static in(ms: number): Deadline {
    return new Deadline(ms);
  }

  static sliding(ms: number): Deadline {
    return new Deadline(ms, true);
  }

  /** Milliseconds left; negative once it has passed. */
  remainingMs(): number {
    return this.slides ? this.#ms : this.#ms - since(this.#start);
  }
}
