import { Deadline } from '../../core/deadline.ts';
import type { SqlExecutor } from '../../core/executor.ts';
import type { Transaction } from '../../transaction/transaction.ts';
import { hasKey, type KeyLease, keyOf } from './keys.ts';
import type { LockedKeys } from './locked-keys.ts';

/** How long an attempt may last, and the signal for a shutdown. */
interface Limits {
  readonly limitMs: number;
  readonly signal: AbortSignal;
}

/** The executor carries this past the store's port. A store that wraps a built-in one keeps it, even with another `tx`. */
const allowed = new WeakMap<SqlExecutor, SkippedKeys>();

/**
 * The keys that an attempt's mark has skipped, because another transaction had locked them.
 *
 * A handler's transaction holds the application's locks, so a mark that waited for a key could deadlock. The mark leaves
 * such a key leased, and the worker gives it back after the commit, when it holds no lock. If the process ends between
 * the two, the key waits for its lease to expire. The next claim reads the head again, so the order holds.
 *
 * The handler's `inbox.add` may skip the key too. See `beforeAdd`.
 *
 * Other callers of the store give nothing back, so their marks wait for the key.
 */
export class SkippedKeys {
  readonly #limit: Deadline;
  readonly #shutdown: AbortSignal;
  #skipped: { readonly keys: readonly KeyLease[]; readonly owner: LockedKeys }[] = [];
  /** The token of each key that the attempt has leased. */
  #tokens = new Map<string | undefined, KeyLease['lockToken']>();
  /** An add of this transaction has locked a key. */
  #holdsKey = false;

  constructor({ limitMs, signal }: Limits) {
    this.#limit = Deadline.in(limitMs);
    this.#shutdown = signal;
  }

  /** Where a mark in this transaction notes the keys that it skips. Undefined if it must wait for them. */
  static of(transaction: Transaction<unknown>): SkippedKeys | undefined {
    return allowed.get(transaction.executor);
  }

  /** Lets this transaction skip the keys that it has `leased`. It replaces the attempt's previous one, which was undone. */
  allowIn(transaction: Transaction<unknown>, leased: readonly KeyLease[]): void {
    this.#skipped = [];
    this.#tokens = new Map(leased.filter(hasKey).map((key) => [keyOf(key), key.lockToken]));
    this.#holdsKey = false;
    // A store of the application's may have left the executor out.
    if (transaction.executor) allowed.set(transaction.executor, this);
  }

  /**
   * Call it before an add to these keys. Returns the tokens of the leased ones, whose locks it can do without.
   *
   * The first add that locks a key takes all of its keys in sorted order. A later one may find the handler's own key held
   * by a request that waits for a key of the first. It is safe to go on without that lock: others see the handler's
   * message as unfinished until the commit, so they neither delete the key nor move it on.
   */
  beforeAdd(keys: readonly KeyLease[]): string[] {
    if (this.#holdsKey) return [...new Set(keys.flatMap((key) => this.#tokens.get(keyOf(key)) ?? []))];
    this.#holdsKey = keys.some(hasKey);
    return [];
  }

  note(keys: readonly KeyLease[], owner: LockedKeys): void {
    if (keys.length > 0) this.#skipped.push({ keys, owner });
  }

  /**
   * Call it after the commit. Returns the types now due in the keys, and never rejects. It waits for as long as the
   * attempt may last, because the next invocation may reach another process, which does not know of these keys.
   */
  async giveBack(): Promise<readonly string[]> {
    const leftMs = (): number => (this.#shutdown.aborted ? 0 : this.#limit.remainingMs());
    const nextTypes: string[] = [];
    for (const { keys, owner } of this.#skipped)
      nextTypes.push(...(await owner.queueToGiveBack(keys, leftMs)));
    return nextTypes;
  }
}
