import { randomInt } from 'node:crypto';
import type { DriverRow } from '../../core/values.ts';
import type { KeyLease } from './keys.ts';
import type { SettleStatements } from './settle.ts';
import type { ClaimQuery, Taken } from './taken.ts';
import { sharesLeft } from './tenants/shares.ts';

/** A key that a claim has leased. */
export interface LeasedKey extends KeyLease {
  /** Its last holder could not see its head, which may be of another type, or missing. */
  readonly unknownHead?: boolean;
}

/** What a search for due keys has found. */
export interface KeyLeases {
  /** With `shares`, they come in the order of those. */
  readonly leased: readonly LeasedKey[];
  /** A few of the keys that another transaction has locked. */
  readonly skipped: readonly KeyLease[];
  /** The query has no `shares`, and one of the lane's keys has a tenant. Nothing is leased then. */
  readonly hasTenants?: boolean;
}

/**
 * An engine's statements for claiming keyed messages. The keys' leases commit first, and then their heads are read. If
 * the reply to a lease is lost, the keys wait until it expires, which costs no attempt. A lost reply to a claim of
 * messages costs each one an attempt.
 */
export interface KeyStatements extends Pick<SettleStatements, 'writeUnderKeys'> {
  /** Leases due keys, and skips those that another transaction has locked. */
  leaseKeys(query: ClaimQuery): Promise<KeyLeases>;
  /** Waits for a key's lock, and leases the key if it is still due. Returns nothing once `waitMs` have passed. */
  leaseLockedKey(query: ClaimQuery, key: KeyLease, waitMs: number): Promise<readonly LeasedKey[]>;
  /**
   * Claims the heads of leased keys, which take their keys' tokens and expiries. It skips a head that is locked, or whose
   * tenant is held. With `shares`, it goes by the order of the keys.
   */
  claimHeads(query: ClaimQuery, keys: readonly KeyLease[]): Promise<readonly DriverRow[]>;
}

type Request = Omit<ClaimQuery, 'joining'>;

/** A shorter limit would cancel the statement before it gets to wait. */
const MIN_WAIT_MS = 50;
/** A wait holds up other messages. So the next one comes this many times its duration later, unless nothing else is due. */
const REST_FACTOR = 4;
/** The same after a wait for a key that was no longer due, as when another worker was just claiming it. */
const REST_IN_VAIN_MS = 1_000;

/**
 * A claim gives up once this many keys at the front have heads that it cannot take. Each costs a lease. The type's other
 * keys then wait.
 */
const MAX_STUCK_KEYS = 256;

/** Claims the keyed messages of one lane. */
export class KeyClaimer {
  readonly #engine: KeyStatements;
  /**
   * The most keys to lease at once. A key whose head the claim cannot take, as beside one that must run alone, is leased
   * and given back for nothing. After that, the limit drops to the number that the claim took, and then doubles.
   */
  #step = Infinity;
  /** Due keys that were locked at the last look. Overlapping adds can keep a key locked without a gap. */
  #skipped: readonly KeyLease[] = [];
  /** When the next wait may begin, by `performance.now()`. */
  #waitsFrom = { besideOthers: -Infinity, whenIdle: -Infinity };

  constructor(engine: KeyStatements) {
    this.#engine = engine;
  }

  /** Adds the heads of due keys to `taken`. */
  async claim(request: Request, taken: Taken): Promise<void> {
    const before = taken.rows.length;
    let corrected = false;
    let stuck = 0;
    for (let rest = taken.rest(request); rest; rest = taken.rest(request)) {
      const limit = stuck > 0 ? 2 * stuck + rest.limit : Math.min(rest.limit, this.#step);
      const left = request.shares && sharesLeft(request.shares, taken.rows.slice(before));
      const shares = left?.map((share) => ({ ...share, places: 2 * stuck + share.places }));
      const { leased, skipped, hasTenants } = await this.#engine.leaseKeys({ ...rest, limit, shares });
      if (hasTenants) taken.metTenant = true;
      if (skipped.length > 0) this.#skipped = skipped;
      const nowDue = await this.#claimHeads({ ...rest, limit: Math.min(limit, rest.limit) }, leased, taken);
      if (taken.alone || (nowDue && taken.rows.length > 0)) {
        this.#step = Math.max(1, taken.rows.length - before);
        return;
      }
      if (nowDue?.includes(request.messageType) && leased.length === limit && limit < MAX_STUCK_KEYS) {
        // A key whose head is locked stays at the front, so the next look reaches past these.
        stuck = limit;
      } else if (nowDue) {
        // Outdated keys took up the whole look. They are corrected now, and there may be work behind them.
        const headWasUnknown = leased.some((key) => key.unknownHead);
        const firstCorrection = !corrected && nowDue.length > 0;
        const looksAgain = headWasUnknown || firstCorrection;
        if (!looksAgain) return;
        corrected = true;
      } else if (leased.length < limit) {
        this.#step = Infinity;
        return;
      } else this.#step *= 2;
    }
  }

  /** Queues for one skipped key, so that its handler gets a turn between two adds. `taken` must be empty. */
  async claimSkipped(request: Request, taken: Taken, when: 'besideOthers' | 'whenIdle'): Promise<void> {
    const { waitMs = 0 } = request;
    const began = performance.now();
    if (waitMs < MIN_WAIT_MS || this.#skipped.length === 0 || began < this.#waitsFrom[when]) return;
    const key = this.#skipped[randomInt(this.#skipped.length)] as KeyLease;
    this.#skipped = [];
    const query = { ...request, limit: 1, joining: false };
    const leased = await this.#engine.leaseLockedKey(query, key, waitMs);
    const now = performance.now();
    const restMs = Math.max((now - began) * REST_FACTOR, leased.length > 0 ? 0 : REST_IN_VAIN_MS);
    const timedOut = leased.length === 0 && now - began >= waitMs;
    this.#waitsFrom = { besideOthers: now + restMs, whenIdle: timedOut ? now + restMs : now };
    await this.#claimHeads(query, leased, taken);
  }

  /** Corrects and gives back the keys whose head was not claimed. If there were any, it returns the types due in them. */
  async #claimHeads(
    query: ClaimQuery,
    keys: readonly KeyLease[],
    taken: Taken,
  ): Promise<readonly string[] | undefined> {
    if (keys.length === 0) return undefined;
    // If this throws, the keys stay leased: the heads may have been claimed, and a free key would then block the front.
    const rows = await this.#engine.claimHeads(query, keys);
    taken.add(rows);
    const tokens = new Set(rows.map((row) => row['lock_token']));
    const left = keys.filter(({ lockToken }) => !tokens.has(lockToken));
    if (left.length === 0) return undefined;
    const { nextTypes } = await this.#engine.writeUnderKeys(left, async () => ({ rows: [] }));
    taken.noteDue(nextTypes);
    return nextTypes;
  }
}
