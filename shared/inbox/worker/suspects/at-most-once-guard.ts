import { EventEmitter, once } from 'node:events';
import { Deadline } from '../../../core/deadline.ts';

/**
 * The longest time for which one suspect holds back the guarded handlers. A message that crashes its process
 * usually does so early, and a long task must not stop those handlers until it ends.
 */
const HOLD_MS = 10_000;

/**
 * Holds back a process's handlers with `onLeaseLost: 'fail'` while a suspect starts. If the suspect crashes the
 * process again, every message that those handlers have claimed becomes Failed. Other handlers would only lose an
 * attempt, so they keep running.
 */
export class AtMostOnceGuard {
  readonly #holds = new Set<Deadline>();
  readonly #changes = new EventEmitter().setMaxListeners(0);
  /** The guarded handlers' open claims, except those that a suspect has already given up waiting for. */
  readonly #claims = new Set<symbol>();

  /** True while the guarded handlers must start no message. */
  get holdsBack(): boolean {
    return [...this.#holds].some((hold) => hold.remainingMs() > 0);
  }

  /** Runs the claim of a guarded handler, and registers it so that a suspect waits for it. */
  async protect(work: () => Promise<void>): Promise<void> {
    const claim = Symbol();
    this.#claims.add(claim);
    try {
      await work();
    } finally {
      this.#claims.delete(claim);
      if (this.#claims.size === 0) this.#changes.emit('empty');
    }
  }

  /** Runs a suspect. It first waits up to `waitMs` for the guarded handlers' claims to end. */
  async runSuspect(waitMs: number, work: () => Promise<void>): Promise<void> {
    const hold = Deadline.in(HOLD_MS);
    this.#holds.add(hold);
    try {
      if (this.#claims.size > 0) await this.#untilEmpty(Math.min(waitMs, HOLD_MS / 2));
      await work();
    } finally {
      this.#holds.delete(hold);
    }
  }

  async #untilEmpty(ms: number): Promise<void> {
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), Math.max(0, ms));
    await once(this.#changes, 'empty', { signal: late.signal }).catch(() => undefined);
    clearTimeout(timer);
    // Any claim that is still open is a long task. Forget it, or each of a crash's many suspects would wait for it
    // again.
    this.#claims.clear();
  }
}
