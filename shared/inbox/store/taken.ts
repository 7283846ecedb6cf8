import { type DriverRow, isTrue } from '../../core/values.ts';
import type { ClaimRequest, ClaimResult } from './store.ts';
import type { Share } from './tenants/statements.ts';

/** A claim as an engine's statement receives it. */
export interface ClaimQuery extends ClaimRequest {
  /** The claim already has messages, so skip any that must run alone, and take none beyond `maxBytes`. */
  readonly joining: boolean;
  /** Skips ready messages below this sequence. A probe that has it skips waiting messages too. */
  readonly from?: string | undefined;
  /** Claims although the type is unavailable. */
  readonly probing?: boolean;
  /**
   * Takes these tenants' entries, one share after the other, until the claim is full. The rows come in that order, and each
   * share has its own `readyFirst` and `from`. A held tenant's share is left out.
   */
  readonly shares?: readonly Share[] | undefined;
}

/** True if more than half of the rows are polls and retries. A delayed job goes first only once, so it does not count. */
export function mostlyRepeats(rows: readonly DriverRow[]): boolean {
  return rows.filter((row) => isTrue(row['waited']) && row['last_error'] != null).length * 2 > rows.length;
}

/** What a claim has leased so far. Each statement commits by itself, so this must outlive one that fails. */
export class Taken {
  /** The columns that `claimedFrom` reads, plus `bytes`, `alone`, `exhausted` and `lost_leases`. */
  rows: readonly DriverRow[] = [];
  /** The types that became due in keys. */
  readonly nextTypes = new Set<string>();
  /** Set if the claim is for a probe message. */
  probe: ClaimResult['probe'];
  /** The claim ended without looking at everything that is due. */
  early = false;
  /** A statement has met an entry with a tenant. */
  metTenant = false;
  bytes = 0;

  /** The only row must have nothing beside it. */
  get alone(): boolean {
    return isTrue(this.rows[0]?.['alone']);
  }

  /** The last statement saw nothing due of the other kind: with a key, or without one. */
  get onlyKind(): boolean {
    return isTrue(this.rows.at(-1)?.['only_kind']);
  }

  add(rows: readonly DriverRow[]): void {
    const leased = rows.filter((row) => !isTrue(row['has_tenants']));
    this.metTenant ||= leased.length < rows.length || leased.some((row) => row['tenant'] != null);
    this.rows = this.rows.concat(leased);
    for (const row of leased) this.bytes += Number(row['bytes']);
  }

  noteDue(types: readonly string[]): void {
    for (const type of types) this.nextTypes.add(type);
  }

  /** The query for what still fits, or undefined if nothing does. */
  rest(request: Omit<ClaimQuery, 'joining'>): ClaimQuery | undefined {
    const limit = request.limit - this.rows.length;
    const maxBytes = request.maxBytes - this.bytes;
    if (limit <= 0 || maxBytes <= 0 || this.alone) return undefined;
    return { ...request, limit, maxBytes, joining: this.rows.length > 0 };
  }
}
