import { Deadline } from '../../../core/deadline.ts';
import type { InvocationState } from '../invocation-state.ts';
import { POLL_MS } from '../wakes/due-tracker.ts';

interface WaitingLane {
  readonly couldStart: boolean;
  /** It wants a claim, but only the next invocation has the time for its reserve. */
  readonly prefersNextInvocation: boolean;
  hasUnclaimed(): Promise<boolean>;
}

/** A type leaves its slots empty for at most this much longer than its own slowest task takes. */
const GRACE_MS = 5_000;

/**
 * Ends an invocation early for a type that has due messages but lacks its reserve. Another type's backlog would
 * otherwise keep that type out for half of each invocation. The other types stop claiming, unless a long task keeps the
 * invocation going anyway.
 */
export class WindDown {
  readonly #invocation: Pick<InvocationState, 'busy' | 'busyForMs'>;
  readonly #lanes: readonly WaitingLane[];
  #nextPoll = Deadline.in(0);
  #wanted = false;

  constructor(invocation: Pick<InvocationState, 'busy' | 'busyForMs'>, lanes: readonly WaitingLane[]) {
    this.#invocation = invocation;
    this.#lanes = lanes;
  }

  /** True once the invocation can end. */
  get done(): boolean {
    return this.#wanted && !this.#invocation.busy;
  }

  get wantsPoll(): boolean {
    if (this.#nextPoll.remainingMs() > 0 || !this.#lanes.some((lane) => lane.couldStart)) return false;
    return this.#wanted || this.#lanes.some((lane) => lane.prefersNextInvocation);
  }

  /** Asks the store whether such a type has a message. Never rejects. */
  async poll(): Promise<void> {
    this.#wanted = false;
    for (const lane of this.#lanes)
      this.#wanted ||= lane.prefersNextInvocation && (await lane.hasUnclaimed());
    this.#nextPoll = Deadline.in(POLL_MS);
  }

  /** True if a type whose slowest task takes this long must not claim now. */
  stops(peakMs: number): boolean {
    return this.#wanted && this.#invocation.busyForMs < peakMs + GRACE_MS;
  }
}
