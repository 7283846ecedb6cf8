import type { Deadline } from '../../../core/deadline.ts';
import { TransactionError } from '../../../core/errors.ts';
import { clampMs } from '../../../core/time-limit.ts';
import { JOINED_CALL, type TransactionScope } from '../../../transaction/scope.ts';

type Scope = Pick<TransactionScope<unknown>, 'join' | 'assertOpen' | 'onClose'>;

const NO_TURN = `${JOINED_CALL} was still waiting for its turn at the time limit. Joined calls run one after the other, so one must not wait for a later one, as it can through a cached promise or a DataLoader. Pass { tx, outbox } to the shared code instead`;

/**
 * The calls that have joined one transaction. They share its connection, so a row lock or a local setting does not keep
 * them apart. So the calls of one parent take turns. A call inside a joined call has that one as its parent, and does
 * not wait for it.
 */
export class JoinedCalls {
  readonly #scope: Scope;
  /** For each parent, the end of its latest call. The entry goes when no call of that parent is left. */
  readonly #latest = new Map<object, Promise<void>>();
  /** The calls that `catchUp` waits for. Each had to wait for its turn, or began beside one that had to. */
  readonly #delayed = new Set<Promise<void>>();
  /** Resolves to false at the time limit, or when the transaction has ended. */
  readonly #over = Promise.withResolvers<false>();
  #unfinished = 0;

  constructor(scope: Scope, timeLimit: AbortSignal | Deadline) {
    this.#scope = scope;
    const end = (): void => this.#over.resolve(false);
    let timer: NodeJS.Timeout | undefined;
    if (!(timeLimit instanceof AbortSignal)) timer = setTimeout(end, clampMs(timeLimit.remainingMs()));
    else if (timeLimit.aborted) end();
    else timeLimit.addEventListener('abort', end);
    // A waiting call may hold a limiter's slot, so it must not outlast the transaction.
    scope.onClose = () => {
      clearTimeout(timer);
      end();
    };
  }

  /** Runs `work` once the earlier calls of `parent` have ended. */
  run(parent: object, work: () => Promise<unknown>): Promise<unknown> {
    return this.#scope.join(async () => {
      const earlier = this.#latest.get(parent);
      const { promise: ended, resolve } = Promise.withResolvers<void>();
      this.#latest.set(parent, ended);
      this.#unfinished++;
      if (earlier || this.#delayed.size > 0) this.#delayed.add(ended);
      try {
        if (earlier) await this.#waitForTurn(earlier);
        return await work();
      } finally {
        if (this.#latest.get(parent) === ended) this.#latest.delete(parent);
        this.#unfinished--;
        this.#delayed.delete(ended);
        resolve();
      }
    });
  }

  /**
   * Call it when the transaction's owner has returned. A call that was not awaited may only be unfinished because it had
   * to wait for its turn. That must not fail the transaction, so this waits for such calls.
   */
  async catchUp(): Promise<void> {
    while (this.#unfinished > 0 && this.#unfinished === this.#delayed.size) {
      if (!(await this.#inTime(Promise.all(this.#delayed)))) return;
    }
  }

  async #waitForTurn(earlier: Promise<void>): Promise<void> {
    const inTime = await this.#inTime(earlier);
    this.#scope.assertOpen();
    if (!inTime) throw new TransactionError(NO_TURN);
  }

  #inTime(end: Promise<unknown>): Promise<boolean> {
    return Promise.race([this.#over.promise, end.then(() => true)]);
  }
}
