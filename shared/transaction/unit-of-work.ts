import type { Deadline } from '../core/deadline.ts';
import { TransactionError } from '../core/errors.ts';
import { clampMs, untilDeadline } from '../core/time-limit.ts';
import type { Nesting } from './nesting.ts';
import { TransactionScope } from './scope.ts';
import type { Transaction, TransactionLimits } from './transaction.ts';
import { limitsOf } from './transaction.ts';

export const TIMED_OUT = 'the invocation ran out of time';

/** The transaction of one call of `withTransaction`, or one invocation behind `transactional()`. It begins at its first use and ends exactly once. */
export class UnitOfWork<Tx> {
  readonly deadline: Deadline;
  readonly scope: TransactionScope<Tx>;
  #transaction: Promise<Transaction<Tx>> | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(deadline: Deadline, begin: (limits: TransactionLimits) => Promise<Transaction<Tx>>) {
    this.deadline = deadline;
    this.scope = new TransactionScope(() => {
      // Middy's own timeout can be turned off, and a silent database would then outlast the invocation.
      this.#timer ??= setTimeout(() => this.abandon(TIMED_OUT), clampMs(deadline.remainingMs())).unref();
      this.#transaction ??= untilDeadline(deadline, () => begin(limitsOf(deadline.remainingMs())));
      return this.#transaction;
    });
  }

  /** Rejects unless all of the work is known to be committed. */
  async commit(): Promise<void> {
    if (this.#transaction) this.scope.assertOpen();
    const incomplete = await this.scope.seal();
    clearTimeout(this.#timer);
    if (incomplete) {
      this.#destroy();
      throw incomplete;
    }
    await untilDeadline(this.deadline, async () => (await this.#transaction)?.commit());
  }

  /**
   * Ends work that has returned a failure. It never commits, because a server does not know of every write, such as
   * one to a foreign table.
   * @param returnedFailure is thrown unless the work is known to have written nothing
   */
  async endUnwritten(returnedFailure: Error, writes: Pick<Nesting, 'mayHaveWritten'>): Promise<void> {
    if (this.#transaction) this.scope.assertOpen();
    const incomplete = await this.scope.seal(false);
    clearTimeout(this.#timer);
    if (incomplete) {
      this.#destroy();
      throw this.#transaction ? returnedFailure : incomplete;
    }
    const transaction = await this.#transaction?.catch(() => undefined);
    const wrote = await untilDeadline(this.deadline, async () => {
      const sentWrite = transaction !== undefined && (await writes.mayHaveWritten(transaction.executor));
      await transaction?.rollback();
      return sentWrite;
    });
    if (wrote || this.scope.hasUnflushed) throw returnedFailure;
  }

  /**
   * Never rejects. Returns an error if the handler ended the transaction itself, so that some work may be committed.
   * @param thrown what the work threw
   */
  async rollback(thrown?: unknown): Promise<TransactionError | undefined> {
    this.scope.current?.abort?.restoreCause(thrown);
    const reason = 'it was rolled back because the invocation failed';
    // A ROLLBACK would wait behind a running statement. Closing the connection does not.
    if (this.scope.pending > 0) this.abandon(reason);
    if (this.scope.closed) return undefined;
    this.#close(reason);
    const transaction = await this.#transaction?.catch(() => undefined);
    await untilDeadline(this.deadline, () => transaction?.rollback());
    const ended = transaction?.endedInside?.();
    return ended === undefined ? undefined : new TransactionError(ended);
  }

  /** Closes the connection without waiting for it. */
  abandon(reason: string): void {
    if (this.scope.closed) return;
    this.#close(reason);
    this.#destroy();
  }

  #close(reason: string): void {
    clearTimeout(this.#timer);
    this.scope.close(reason);
  }

  #destroy(): void {
    this.#transaction?.then((transaction) => transaction.destroy()).catch(() => undefined);
  }
}
