import { EventEmitter, once } from 'node:events';
import { Deadline } from '../../core/deadline.ts';

/** A message that kills its process mostly does so early. A long job must not stop the sheltered handlers until it ends. */
const HOLD_MS = 10_000;

/**
 * Keeps a process's handlers with `onLeaseLost: 'fail'` away from the start of a message that has lost a lease. If that
 * message kills the process again, each message that they hold becomes Failed. Other handlers only lose an attempt, so
 * they go on.
 */
export class Shelter {
  readonly #holds = new Set<Deadline>();
  readonly #changes = new EventEmitter().setMaxListeners(0);
  /** The sheltered claims that are worth waiting for. */
  readonly #claims = new Set<symbol>();

  /** True while the sheltered handlers must start nothing. */
  get holdsBack(): boolean {
    return [...this.#holds].some((hold) => hold.remainingMs() > 0);
  }

  /** Runs the claim of a sheltered handler. */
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

  /** Runs a message that has lost a lease. It first waits up to `waitMs` for the sheltered handlers' claims to end. */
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
    // What is left is a long job. A kill leaves many lost messages, and they must not each wait for it in turn.
    this.#claims.clear();
  }
}
