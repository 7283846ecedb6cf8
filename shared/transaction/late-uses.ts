import { afterMicrotasks } from './after-microtasks.ts';

/** On SQL Server, Knex and Kysely get the answer of a read only after a tick, and reach `tx` again before the next. */
const TICKS = 2;

/**
 * Sorts the uses of a transaction that arrive after its work has returned. An ORM needs many microtasks to reach `tx`,
 * so a statement that was not awaited arrives only then. The states are:
 *
 * - `off`: the work is running, or the wait for late uses is over.
 * - `listening`: the work has just returned, or a late read has just ended. A use belongs to the work.
 * - `holding`: a late read is running. A use comes from a timer or from I/O. It is held until the transaction is
 *   closed, so that its outcome does not depend on how long the read takes.
 */
export class LateUses {
  state: 'off' | 'listening' | 'holding' = 'off';
  #wake: (() => void) | undefined;
  #closing: PromiseWithResolvers<void> | undefined;

  /** Resolves when all code that waits for neither a timer nor I/O has run. */
  async listen(): Promise<void> {
    this.state = 'listening';
    for (let tick = 0; tick < TICKS; tick++) await afterMicrotasks();
  }

  /** Holds all uses, and resolves at the next `noteEnd`. */
  holdUntilEnd(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.state = 'holding';
    this.#wake = resolve;
    return promise;
  }

  /** Call it when a statement ends, before its caller can go on. */
  noteEnd(): void {
    if (this.state !== 'holding') return;
    this.state = 'listening';
    this.#wake?.();
  }

  /** Calls `use` after `close`. */
  hold<T>(use: () => Promise<T>): Promise<T> {
    this.#closing ??= Promise.withResolvers();
    return this.#closing.promise.then(use);
  }

  /** Call it once the transaction refuses all use. */
  close(): void {
    this.state = 'off';
    this.#wake?.();
    this.#closing?.resolve();
  }
}
