import { setTimeout as sleep } from 'node:timers/promises';
import { TransactionError } from '../../../core/errors.ts';
import { clampMs } from '../../../core/time-limit.ts';
import type { Gate, Patience } from '../../../inbox/attempt/slots.ts';
import type { TransactionScope } from '../../../transaction/scope.ts';

type Scope = Pick<TransactionScope<unknown>, 'fail'>;

const CROWDED =
  "The handler has used nested: 'join' while several of its transactions were open. They run again, one at a time";
const FOREIGN =
  "A call with nested: 'join' ran in the async context of an attempt that had ended, as it can behind a limiter";
const TOO_LATE =
  "withTransaction was called with nested: 'join' after the handler around it had thrown an error or was cut off, so nothing was written. Await all parallel work before you throw";

/** A context may be stuck for good. After this many free runs in a row, its refusals count as ordinary failures. */
const MAX_FREE_RUNS = 3;
const MAX_QUIET_MS = 10_000;

/**
 * Keeps the transactions of one handler function apart, once it has used `nested: 'join'`. With only one of them open,
 * a join cannot find another message's. It covers all of the function's types and invocations in this process, because
 * they share the module's limiters.
 *
 * | state    | an attempt starts                  | what ends it            |
 * |----------|------------------------------------|-------------------------|
 * | parallel | at once, and is only counted       | the first nested join   |
 * | single   | when every earlier one has ended   | the end of the process  |
 *
 * An attempt that is rolled back here still ends only when its code does, or at its time limit. Otherwise that code
 * could add a task to a limiter, which would join the next attempt.
 */
export class OneAtATime implements Gate {
  #single = false;
  #attempts = 0;
  readonly #waiting = new Set<() => void>();
  /** The transactions whose code is running, each with the way to interrupt its attempt. */
  readonly #running = new Map<Scope, (reason: string) => void>();
  readonly #undone = new WeakMap<Scope, TransactionError>();
  readonly #refusals = new WeakSet<object>();
  #lastRefusalAt = 0;
  #freeRuns = 0;

  get single(): boolean {
    return this.#single;
  }

  async pass<Result>(patience: Patience, attempt: () => Promise<Result>): Promise<Result | undefined> {
    if (!this.#single || this.#attempts === 0) this.#attempts++;
    else if (!(await this.#waitForTurn(patience))) return undefined;
    try {
      return await attempt();
    } finally {
      this.#leave();
    }
  }

  /** Calls the handler's code. It throws if the transaction was undone meanwhile, even if the code caught that error. */
  async call<Result>(scope: Scope, interrupt: (reason: string) => void, code: () => Result): Promise<Result> {
    const began = performance.now();
    this.#running.set(scope, interrupt);
    try {
      // This attempt passed the gate before the first join, and has only now got its connection.
      if (this.#single && this.#running.size > 1) throw this.#undo(scope, CROWDED);
      const result = await code();
      if (this.#undone.has(scope)) throw this.#undone.get(scope);
      this.#freeRuns = 0;
      return result;
    } catch (error) {
      if (this.#refusals.has(error as object)) await this.#recover(scope, performance.now() - began);
      throw error;
    } finally {
      this.#running.delete(scope);
    }
  }

  /** Call it for each join that finds one of this handler's transactions. Throws `TransactionError` to refuse it. */
  admit(scope: Scope): void {
    this.#single = true;
    // The join may come from any of them.
    if (this.#running.size > 1) for (const each of [...this.#running.keys()]) this.#undo(each, CROWDED);
    if (this.#running.has(scope) && !this.#undone.has(scope)) return;
    const refusal = new TransactionError(this.#undone.get(scope)?.message ?? TOO_LATE);
    this.#refusals.add(refusal);
    this.#lastRefusalAt = performance.now();
    throw refusal;
  }

  /**
   * Call it for a join in the context of a call that has returned. It commits alone, as work that was left behind must.
   * But it may be a running call's task, and a busy limiter would keep that context for all later ones.
   */
  noteStrayJoin(): void {
    if (this.#running.size > 0) this.#single = true;
  }

  #undo(scope: Scope, reason: string): TransactionError {
    const known = this.#undone.get(scope);
    if (known) return known;
    const error = scope.fail(reason);
    this.#undone.set(scope, error);
    this.#running.get(scope)?.(reason);
    return error;
  }

  /**
   * The code got a refusal that was meant for another attempt, so its task stood behind that one's in a limiter. It runs
   * again for free. Its own other tasks would do the same to the next attempt, so first wait until the refusals stop.
   */
  async #recover(scope: Scope, tookMs: number): Promise<void> {
    if (this.#undone.has(scope) || !this.#running.has(scope) || this.#freeRuns === MAX_FREE_RUNS) return;
    this.#freeRuns++;
    this.#undo(scope, FOREIGN);
    // It has waited for at least one task, so that is a measure of the time between two refusals.
    const quietMs = Math.min(2 * tookMs, MAX_QUIET_MS);
    const leftMs = (): number => this.#lastRefusalAt + quietMs - performance.now();
    while (leftMs() > 0 && this.#running.has(scope))
      await sleep(Math.ceil(leftMs()), undefined, { ref: false });
  }

  async #waitForTurn({ limitMs, signal }: Patience): Promise<boolean> {
    if (signal?.aborted) return false;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const start = (): void => resolve(true);
    const giveUp = (): void => {
      this.#waiting.delete(start);
      resolve(false);
    };
    // Many listeners on the run's own signal would make Node warn of a leak.
    const stop = AbortSignal.any(signal ? [signal] : []);
    const timer = setTimeout(giveUp, clampMs(limitMs));
    stop.addEventListener('abort', giveUp);
    this.#waiting.add(start);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      stop.removeEventListener('abort', giveUp);
    }
  }

  #leave(): void {
    if (--this.#attempts > 0) return;
    // Code that is still running was cut off. It may never end, so nothing waits for it.
    if (this.#running.size > 0) this.#running.clear();
    const [next] = this.#waiting;
    if (!next) return;
    this.#waiting.delete(next);
    this.#attempts++;
    next();
  }
}
