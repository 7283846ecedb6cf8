import { randomInt } from 'node:crypto';
import { Deadline } from '../../core/deadline.ts';
import type { TransactionLimits } from '../../transaction/transaction.ts';
import { type KeyLease, keyOf } from './keys.ts';
import { type SettleStatements, settlingLimits, type Write, type Written } from './settle.ts';

/** Limits of a worker's own changes to keys. Other keys' messages wait for those, so they wait for a lock only briefly. */
export const keyLimits: TransactionLimits = { ...settlingLimits, lockMs: 1_000 };

/** After a wait in vain, the time until a claim waits for the same lock again. */
export const LOCK_REST_MS = 4_000;

/** A process that owes a key asks for a wake after this long, to give the key back. */
const OWED_SECONDS = 1;

/** What an engine knows about locks on keys. */
export interface LockStatements extends Pick<SettleStatements, 'write' | 'lockedKeys'> {
  /** `SettleStatements.writeUnderKeys`, within these limits. */
  writeUnderKeys(keys: readonly KeyLease[], write: Write, limits?: TransactionLimits): Promise<Written>;
  /** True if a transaction was undone because it did not get a lock. */
  isLockTimeout(error: unknown): boolean;
}

/** Resolves to undefined if the change did not get its locks. */
export function unlessLocked(
  engine: Pick<LockStatements, 'isLockTimeout'>,
  change: Promise<Written>,
): Promise<Written | undefined> {
  return change.catch((error: unknown) => (engine.isLockTimeout(error) ? undefined : Promise.reject(error)));
}

/** The limits for waiting up to `waitMs` for a lock. The lock's own limit is shorter, so that the caller can notice a shutdown between two tries. */
function patientLimits(waitMs: number): TransactionLimits {
  return { ...keyLimits, lockMs: Math.min(waitMs, settlingLimits.lockMs), statementMs: waitMs };
}

const nothing: Write = async () => ({ rows: [] });

/**
 * Writes under keys that an application's `inbox.add` may keep locked for any time. If it does, the messages are written
 * without their keys, and the locked keys are *owed*: they stay leased until a later claim of this process gives them back.
 *
 * That is safe, because no claim takes a leased key, and each claim reads the head again. If the process ends first, the
 * key waits for its lease to expire, which costs no attempt.
 *
 * The wait for such a key occupies one slot, and can delay a shutdown by about 12 s. A handler needs the lock both to
 * claim the key and to give it back. So if adds keep a key locked all the time, only a batch handler keeps up.
 */
export class LockedKeys {
  readonly #engine: LockStatements;
  readonly #owed = new Map<string | undefined, KeyLease>();
  #rest = Deadline.in(0);

  constructor(engine: LockStatements) {
    this.#engine = engine;
  }

  get owed(): boolean {
    return this.#owed.size > 0;
  }

  /** The seconds until a lane is due, or until it is time to give back a key, if that comes first. */
  sooner(seconds: number | undefined): number | undefined {
    return this.owed ? Math.min(seconds ?? Infinity, OWED_SECONDS) : seconds;
  }

  /** `SettleStatements.writeUnderKeys`, in a transaction of its own. */
  async write(keys: readonly KeyLease[], write: Write, limits = keyLimits): Promise<Written> {
    const written = await unlessLocked(this.#engine, this.#engine.writeUnderKeys(keys, write, limits));
    if (written) {
      this.#forget(keys);
      return written;
    }
    const { rows } = await this.#engine.write(write);
    this.#owe(keys);
    return { rows, nextTypes: await this.giveBack() };
  }

  /**
   * Gives back keys whose messages are written, and returns the types now due in them. It queues for them at least once,
   * and again while it has `leftMs`. The rest is owed. Never rejects.
   *
   * A wait that times out loses its place in the queue, so the later waits are long. Each is for a single key: a long
   * wait that held another key would block that key's requests, and could deadlock with them.
   */
  async queueToGiveBack(keys: readonly KeyLease[], leftMs: () => number): Promise<readonly string[]> {
    const nextTypes: string[] = [];
    let left = keys;
    try {
      nextTypes.push(...(await this.write(keys, nothing)).nextTypes);
      for (;;) {
        left = left.filter((key) => this.#owes(key));
        const waitMs = Math.floor(leftMs());
        if (left.length === 0 || waitMs <= keyLimits.lockMs) break;
        nextTypes.push(...(await this.write(left.slice(0, 1), nothing, patientLimits(waitMs))).nextTypes);
      }
    } catch {
      // The next claim tries again, and reports a database that is still down.
      this.#owe(left);
    }
    return nextTypes;
  }

  /** Gives back the owed keys that are free, and returns the types now due in them. */
  async giveBack(): Promise<readonly string[]> {
    if (!this.owed) return [];
    const owed = [...this.#owed.values()];
    const locked = new Set((await this.#engine.lockedKeys(owed)).map(keyOf));
    const free = owed.filter((key) => !locked.has(keyOf(key)));
    // Overlapping adds can keep a key locked without a gap, so queue for one now and then.
    const keys =
      free.length === 0 && this.#rest.remainingMs() <= 0 ? [owed[randomInt(owed.length)] as KeyLease] : free;
    if (keys.length === 0) return [];
    const written = await unlessLocked(this.#engine, this.#engine.writeUnderKeys(keys, nothing));
    if (!written) {
      this.#rest = Deadline.in(LOCK_REST_MS);
      return [];
    }
    this.#forget(keys);
    return written.nextTypes;
  }

  #owe(keys: readonly KeyLease[]): void {
    // Only the last of a key's messages carries the token that ends its lease.
    for (const key of keys) if (key.lockToken || !this.#owed.has(keyOf(key))) this.#owed.set(keyOf(key), key);
    this.#rest = Deadline.in(LOCK_REST_MS);
  }

  #owes(key: KeyLease): boolean {
    return this.#owed.get(keyOf(key)) === key;
  }

  #forget(keys: readonly KeyLease[]): void {
    for (const key of keys) if (this.#owes(key)) this.#owed.delete(keyOf(key));
  }
}
