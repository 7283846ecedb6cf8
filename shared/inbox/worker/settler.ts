import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '../../core/error-text.ts';
import type { Telemetry } from '../../core/telemetry.ts';
import type {
  ClaimedInboxMessage,
  FailedHandling,
  FailurePolicy,
  FullInboxStore,
  InboxSettleResult,
} from '../store/store.ts';
import { about, type Tally } from './tally.ts';

/** What a settler needs. */
export interface SettlerOptions extends FailurePolicy {
  readonly store: Pick<FullInboxStore, 'markFailed' | 'release' | 'reachable'>;
  readonly telemetry: Telemetry;
  readonly tally: Tally;
  /** Signals shutdown, which ends any wait for the database. */
  readonly signal: AbortSignal;
  /** How much longer it may wait for the database. */
  readonly leftMs: () => number;
  readonly onNextTypes: (types: readonly string[]) => void;
}

type Outcome = FailedHandling | { readonly message: ClaimedInboxMessage; readonly reason?: undefined };

/** Give up after this many tries. The database has answered before each retry, so the fault is not an outage. */
const TRIES = 3;
const POLL_MS = 500;
const MAX_REACH_MS = 30_000;

/**
 * Writes failures and releases. It starts immediately, so that a failure is not lost if the function dies. Outcomes that
 * arrive during a write share the next one.
 */
export class Settler {
  readonly #options: SettlerOptions;
  readonly #queue: Outcome[] = [];
  #writes = Promise.resolve();
  #error: string | undefined;

  constructor(options: SettlerOptions) {
    this.#options = options;
  }

  /** Why a write failed. Its leases will expire, which counts as an attempt. */
  get error(): string | undefined {
    return this.#error;
  }

  /** Queues a failure, or a release if it has no reason. */
  add(outcome: Outcome): void {
    if (this.#queue.push(outcome) === 1) this.#writes = this.#writes.then(() => this.#flush());
  }

  release(messages: readonly ClaimedInboxMessage[]): void {
    for (const message of messages) this.add({ message });
  }

  /** Resolves once everything queued so far is written. */
  written(): Promise<void> {
    return this.#writes;
  }

  async #flush(): Promise<void> {
    const { store, onFailedKey } = this.#options;
    const outcomes = this.#queue.splice(0);
    const failures = outcomes.filter((outcome) => outcome.reason !== undefined);
    const releases = outcomes.filter((outcome) => outcome.reason === undefined);
    // A policy without `hasOnFailed` is what skips the hook. So your own store need not know of refusals.
    for (const [withoutOnFailed, some] of Map.groupBy(failures, (failure) => failure.withoutOnFailed)) {
      const policy = withoutOnFailed ? { onFailedKey } : this.#options;
      await this.#write(some, () => store.markFailed(some, policy), policy);
    }
    await this.#write(releases, () => store.release(releases.map(({ message }) => message)));
  }

  async #write(
    outcomes: readonly Outcome[],
    write: () => Promise<InboxSettleResult>,
    policy: FailurePolicy = this.#options,
  ): Promise<void> {
    if (outcomes.length === 0) return;
    const { tally, telemetry, onNextTypes } = this.#options;
    try {
      const { lost, nextTypes } = await this.#persist(write);
      for (const outcome of outcomes) {
        if (lost.includes(outcome.message.rowId)) tally.lost(outcome.message, outcome.reason);
        else if (outcome.reason === undefined) tally.add('released', outcome.message);
        else tally.failure(outcome, policy);
      }
      onNextTypes(nextTypes);
    } catch (error) {
      this.#error = errorText(error);
      telemetry.logger.error('Could not record the outcomes of some messages, so their leases will expire', {
        messages: outcomes.length,
        first: outcomes.slice(0, 5).map(({ message, reason }) => ({ ...about(message), reason })),
        reason: this.#error,
      });
    }
  }

  /**
   * Writes, and retries through a short outage. A repeat is safe: if the first write succeeded and only its answer
   * was lost, the lease token no longer matches, so nothing changes.
   */
  async #persist(write: () => Promise<InboxSettleResult>): Promise<InboxSettleResult> {
    for (let tries = 1; ; tries++) {
      try {
        return await write();
      } catch (error) {
        if (tries === TRIES || !(await this.#waitForDatabase())) throw error;
      }
    }
  }

  async #waitForDatabase(): Promise<boolean> {
    const { store, signal, leftMs } = this.#options;
    while (!signal.aborted && leftMs() > 0) {
      const ms = Math.min(leftMs(), MAX_REACH_MS);
      if (await Promise.race([store.reachable(), sleep(ms, false, { ref: false })])) return true;
      await sleep(Math.max(0, Math.min(POLL_MS, leftMs())));
    }
    return false;
  }
}
