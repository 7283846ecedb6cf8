/**
 * How much time a task gets, and whether it may start.
 *
 * A task gets what is left of its invocation and of its lease. It starts only with time to spare, the *reserve*. That
 * is what its type's slowest recent task took, and more if the tasks are uneven, up to half the timeout. With
 * `onLeaseLost: 'fail'`, the reserve is at least a quarter of the timeout, or 30 s if that is less.
 *
 * The exceptions:
 *
 * - A task always starts if a new invocation would offer hardly more. For the same reason, a short timeout has less
 *   reserve.
 * - If no invocation follows at once, the time that this one leaves is lost. So it learns no reserve.
 * - The halves of a failed batch need no reserve, because they use the one that was kept for the batch.
 * - An invocation without an end needs none either. Each task gets the whole timeout, or goes back if its lease is too
 *   short.
 *
 * With or without a reserve, a task needs as much time as the slowest success of the latest invocation took.
 */
import { Deadline } from '../../../core/deadline.ts';
import { fits, isFullTime, noticeMs } from '../../attempt/slots.ts';
import type { InvocationState } from '../invocation-state.ts';
import type { LaneSettings } from '../options.ts';
import type { Durations } from './durations.ts';

/** The reserve is the peak, plus this many times the gap between the peak and a typical task. */
const HEADROOM = 4;
const AT_MOST_ONCE_MS = 30_000;
/** No reserve takes this part of a timeout, so that an invocation has time to start tasks after its margins. */
const UNRESERVED_MS = 4_000;
/** A task that has this share of the time of its claim's first task counts as having all of it. */
const WHOLE = 0.99;

type Timing = Pick<
  LaneSettings<unknown, unknown>,
  'deadline' | 'marginMs' | 'leaseMs' | 'keepLeased' | 'onLeaseLost' | 'followed'
>;

/** The time of one claim's tasks. */
export interface ClaimTime {
  /** The limit of a task that starts now. */
  leftMs(): number;
  /** True if a new invocation would offer hardly more. Only then does a timeout use up an attempt. */
  isFull(): boolean;
  /** @param halved the task is part of a batch that has failed */
  mayStart(halved: boolean): boolean;
}

/** Applies these rules to one type during one invocation. */
export class TaskTime {
  readonly #timing: Timing;
  readonly #durations: Durations;
  readonly #invocation: Pick<InvocationState, 'fullMs'>;
  readonly #timeoutMs: number;

  constructor(timing: Timing, durations: Durations, invocation: Pick<InvocationState, 'fullMs'>) {
    this.#timing = timing;
    this.#durations = durations;
    this.#invocation = invocation;
    this.#timeoutMs = timing.deadline.remainingMs();
  }

  /** True if a message that is claimed now would have the time to start. */
  get allowsClaim(): boolean {
    return this.#fitsInvocation() && this.#hasReserve(this.leftMs());
  }

  /** True if only the reserve keeps the type from a claim, and the next invocation would follow at once. */
  get prefersNextInvocation(): boolean {
    return this.#timing.followed && this.#fitsInvocation() && !this.#hasReserve(this.leftMs());
  }

  /**
   * When the tasks of a claim must have ended. Call it before the claim is sent, so that this passes before the
   * database's lease does. Even under a renewed lease, a task waits for a slot no longer than one timeout.
   */
  newLease(): Deadline {
    const { keepLeased, leaseMs, marginMs } = this.#timing;
    return Deadline.in(Math.min(2 * this.#timeoutMs, keepLeased ? Infinity : leaseMs) - marginMs);
  }

  /** The limit of a task that starts now. */
  leftMs(lease?: Deadline): number {
    const { deadline, marginMs } = this.#timing;
    return Math.min(deadline.remainingMs() - marginMs, lease?.remainingMs() ?? Infinity);
  }

  /** For about how long tasks may still start under this lease. */
  startWithinMs(lease: Deadline): number {
    if (this.#timing.deadline.slides) return lease.remainingMs() - this.leftMs();
    return this.leftMs(lease) - this.#reserveMs();
  }

  /** Call it when the claim has returned. */
  ofClaim(lease: Deadline): ClaimTime {
    const firstMs = this.leftMs(lease);
    return {
      leftMs: () => this.leftMs(lease),
      isFull: () => isFullTime(this.leftMs(lease), this.#invocation.fullMs),
      mayStart: (halved) => {
        const leftMs = this.leftMs(lease);
        if (!fits(leftMs, this.#invocation.fullMs, this.#durations.slowestMs ?? 0)) return false;
        if (halved) return true;
        return this.#timing.deadline.slides ? leftMs >= firstMs * WHOLE : this.#hasReserve(leftMs);
      },
    };
  }

  #fitsInvocation(): boolean {
    // With `onLeaseLost: 'fail'`, a message that runs out of time becomes Failed. So until we know how long the
    // handler takes, a message starts only if nearly all of the invocation's time is left.
    const unknownMs = this.#timing.onLeaseLost === 'fail' ? Infinity : 0;
    return fits(this.leftMs(), this.#invocation.fullMs, this.#durations.slowestMs ?? unknownMs);
  }

  /** The reserve must end before the task's signal is aborted. */
  #hasReserve(leftMs: number): boolean {
    return isFullTime(leftMs, this.#invocation.fullMs) || leftMs - noticeMs(leftMs) >= this.#reserveMs();
  }

  #reserveMs(): number {
    const { followed, onLeaseLost } = this.#timing;
    const { peakMs, typicalMs } = this.#durations;
    const learnedMs = followed ? peakMs + HEADROOM * (peakMs - typicalMs) : 0;
    const leastMs = onLeaseLost === 'fail' ? Math.min(this.#timeoutMs / 4, AT_MOST_ONCE_MS) : 0;
    const mostMs = Math.min(this.#timeoutMs / 2, Math.max(0, this.#timeoutMs - UNRESERVED_MS));
    return Math.min(Math.max(learnedMs, leastMs), mostMs);
  }
}
