import type { Deadline } from '../../core/deadline.ts';
import type { GiveBackKeys, KeySkipping } from './incoming.ts';
import { hasKey, type KeyLease, keyOf } from './keys.ts';

/**
 * The keys that one transaction's mark has skipped, because another transaction had locked them.
 *
 * A handler's transaction holds the application's locks, so a mark that waited for a key could deadlock. The mark leaves
 * such a key leased, and the worker gives it back after the commit, when it holds no lock. If the process ends between
 * the two, the key waits for its lease to expire. The next claim reads the head again, so the order holds.
 *
 * The handler's `inbox.add` may skip the key too. See `beforeAdd`.
 *
 * Other callers of the store give nothing back. They pass no `SkippedKeys`, so their marks wait for the key.
 */
export class SkippedKeys implements KeySkipping {
  readonly #limit: Deadline;
  readonly #shutdown: AbortSignal;
  readonly #skipped: GiveBackKeys[] = [];
  /** The token of each key that the attempt has leased. */
  readonly #tokens: ReadonlyMap<string | undefined, KeyLease['lockToken']>;
  /** An add of this transaction has locked a key. */
  #holdsKey = false;

  /** @param limit the end of the attempt */
  constructor(leased: readonly KeyLease[], limit: Deadline, shutdown: AbortSignal) {
    this.#tokens = new Map(leased.filter(hasKey).map((key) => [keyOf(key), key.lockToken]));
    this.#limit = limit;
    this.#shutdown = shutdown;
  }

  /**
   * The first add that locks a key takes all of its keys in sorted order. A later one may find the handler's own key held
   * by a request that waits for a key of the first. It is safe to go on without that lock: others see the handler's
   * message as unfinished until the commit, so they neither delete the key nor move it on. PostgreSQL's store checks
   * once whether that request is waiting. The two still deadlock if it starts to wait later, or locked the key in a
   * savepoint that it has released. SQL Server has no such check.
   */
  beforeAdd(keys: readonly KeyLease[]): string[] {
    if (this.#holdsKey) return [...new Set(keys.flatMap((key) => this.#tokens.get(keyOf(key)) ?? []))];
    this.#holdsKey = keys.some(hasKey);
    return [];
  }

  noteSkipped(giveBack: GiveBackKeys): void {
    this.#skipped.push(giveBack);
  }

  /**
   * Call it after the commit. Returns the types now due in the keys, and never rejects. It waits for as long as the
   * attempt may last, because the next invocation may reach another process, which does not know of these keys.
   */
  async giveBack(): Promise<readonly string[]> {
    const nextTypes: string[] = [];
    for (const giveBack of this.#skipped)
      nextTypes.push(...(await giveBack(() => (this.#shutdown.aborted ? 0 : this.#limit.remainingMs()))));
    return nextTypes;
  }
}
