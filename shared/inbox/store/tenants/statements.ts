/** What an engine does for tenants. Whose turn it is, and how many places each gets, is decided in this folder. */
import type { DriverRow } from '../../../core/values.ts';
import type { ClaimedInboxMessage, InboxLane } from '../store.ts';

/** In the turns, the messages without a tenant count as one more tenant, which is null. */
export type Tenant = string | null;

/** Where a walk of the ring begins, and how far it goes. */
export interface WalkQuery extends InboxLane {
  /** The tenant at which each kind begins. It need not exist. */
  readonly from: { readonly rows: Tenant; readonly keys: Tenant };
  /** The most tenants of each kind. */
  readonly count: number;
  readonly maxPerTenant: number | undefined;
  /** Answers although the type is unavailable. */
  readonly probing: boolean;
}

/**
 * What a claim may take of one tenant. It takes the front of the tenant's ready entries and of those that have waited, the
 * oldest first. A throttled message counts as old as its due time, which puts it at the back.
 */
export interface Share {
  readonly tenant: Tenant;
  readonly places: number;
  /** The entries that have waited go last, by their due time. */
  readonly readyFirst: boolean;
  /** Skips ready entries below this sequence. A probe that has it skips those that have waited too. */
  readonly from: string | undefined;
}

/** An entry is a message without a key, or a key. Those are the two kinds. */
export interface TenantStatements {
  /**
   * Returns the `tenant`, `keyed` and `room` of each tenant that has a due entry without a lease, and room to start it.
   * `room` is what is left of its cap, or null without one. A held tenant has none. Each kind comes in the order of the
   * ring, once round. It locks nothing, and returns nothing for a type that may not be claimed.
   */
  walkTenants(query: WalkQuery): Promise<readonly DriverRow[]>;
  /** Stops claims and probes of one tenant for `seconds`, unless it is already held for longer. */
  holdTenant(lane: InboxLane, hold: { readonly tenant: string; readonly seconds: number }): Promise<void>;
  /**
   * Counts claimed messages against their tenants' caps, in one atomic step, and in the order given. Returns the
   * `lock_token` of those that fit, and perhaps of earlier ones.
   */
  admit(
    lane: InboxLane,
    messages: readonly ClaimedInboxMessage[],
    max: number,
  ): Promise<readonly DriverRow[]>;
  /**
   * For a type whose survey has found something due: the seconds until a claim could take anything, given the holds and
   * caps. It is 0 for an unavailable type, whose probe is then due. Undefined if nothing is pending.
   */
  secondsToNextTurn(lane: InboxLane, maxPerTenant: number | undefined): Promise<number | undefined>;
}
