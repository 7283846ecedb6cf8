import { setTimeout as sleep } from 'node:timers/promises';
import { TransactionError } from '../../../core/errors.ts';
import { clampMs } from '../../../core/time-limit.ts';
import type { Gate, Patience } from '../../../inbox/attempt/slots.ts';

/** Stands for one attempt's transaction. */
type Scope = object;

/** An attempt whose code is running. */
interface Attempt {
  /** Makes it end as `unsafe join`. */
  interrupt(reason: string): void;
  /** False under `onLeaseLost: 'fail'`, where a second run may repeat a payment. */
  readonly repeatable: boolean;
}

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
 * An attempt that is undone here runs on undisturbed, and rolls back when its code ends. An earlier error could reject a
 * promise that the code has not awaited yet, which ends the process. And the code could still add a task to a limiter,
 * which would join the next attempt.
 */
export class OneAtATime implements Gate {
  #single = false;
  #attempts = 0;
  readonly #waiting = new Set<() => void>();
  /** Not a `Map`, whose outgrown tables would keep ended attempts until a full collection. */
  #running: readonly (readonly [Scope, Attempt])[] = [];
  /** Why each of these must roll back. */
  readonly #undone = new WeakMap<Scope, string>();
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

  /** Calls the handler's code. It throws if the transaction was undone meanwhile. */
  async call<Result>(scope: Scope, attempt: Attempt, code: () => Result): Promise<Result> {
    const began = performance.now();
    this.#running = [...this.#running, [scope, attempt]];
    try {
      // This attempt passed the gate before the first join, and has only now got its connection.
      if (this.#single && this.#running.length > 1) this.#undone.set(scope, CROWDED);
      this.#refuseUndone(scope);
      const result = await code();
      this.#refuseUndone(scope);
      this.#freeRuns = 0;
      return result;
    } catch (error) {
      if (this.#refusals.has(error as object)) await this.#recover(scope, performance.now() - began);
      const reason = this.#undone.get(scope);
      if (reason !== undefined) attempt.interrupt(reason);
      throw error;
    } finally {
      this.#running = this.#running.filter(([other]) => other !== scope);
    }
  }

  /** Call it for each join that finds one of this handler's transactions. Throws `TransactionError` to refuse it. */
  admit(scope: Scope): void {
    this.#single = true;
    // The join may come from any of them. One alone is not undone: the only other writes that it can hold are those of
    // attempts that will not run again.
    const repeatable = this.#running.filter(([, attempt]) => attempt.repeatable);
    if (repeatable.length > 1) for (const [each] of repeatable) this.#undone.set(each, CROWDED);
    if (this.#isRunning(scope)) return;
    const refusal = new TransactionError(this.#undone.get(scope) ?? TOO_LATE);
    this.#refusals.add(refusal);
    this.#lastRefusalAt = performance.now();
    throw refusal;
  }

  /**
   * Call it for a join in the context of a call that has returned. It commits alone, as work that was left behind must.
   * But it may be a running call's task, and a busy limiter would keep that context for all later ones.
   */
  noteStrayJoin(): void {
    if (this.#running.length > 0) this.#single = true;
  }

  #isRunning(scope: Scope): boolean {
    return this.#running.some(([other]) => other === scope);
  }

  #refuseUndone(scope: Scope): void {
    const reason = this.#undone.get(scope);
    if (reason !== undefined) throw new TransactionError(reason);
  }

  /**
   * The code got a refusal that was meant for another attempt, so its task stood behind that one's in a limiter. It runs
   * again for free. Its own other tasks would do the same to the next attempt, so first wait until the refusals stop.
   */
  async #recover(scope: Scope, tookMs: number): Promise<void> {
    if (this.#undone.has(scope) || !this.#isRunning(scope) || this.#freeRuns === MAX_FREE_RUNS) return;
    this.#freeRuns++;
    this.#undone.set(scope, FOREIGN);
    // It has waited for at least one task, so that is a measure of the time between two refusals.
    const quietMs = Math.min(2 * tookMs, MAX_QUIET_MS);
    const leftMs = (): number => this.#lastRefusalAt + quietMs - performance.now();
    while (leftMs() > 0 && this.#isRunning(scope))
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
    this.#running = [];
    const [next] = this.#waiting;
    if (!next) return;
    this.#waiting.delete(next);
    this.#attempts++;
    next();
  }
}
