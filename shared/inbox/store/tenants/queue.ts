import type { DriverRow } from '../../../core/values.ts';
import { Bookmark } from '../bookmark.ts';
import { type ClaimQuery, mostlyRepeats, type Taken } from '../taken.ts';
import type { Waiting } from './ring.ts';
import { byTenant, deal } from './shares.ts';
import type { Share, Tenant } from './statements.ts';

/** Adds what the query's shares allow to `taken`. */
export type TakeShares = (query: Omit<ClaimQuery, 'joining'>, taken: Taken) => Promise<void>;

/** Beyond this, the tenants that have polled are forgotten. Each then gets one more share of polls. */
const MAX_POLLING = 10_000;

/** A lane's entries of one kind. It claims the tenants' shares of them, and remembers where each tenant goes on. */
export class Queue {
  readonly #take: TakeShares;
  readonly #bookmark = new Bookmark();
  /** The tenants of the last claim. Another may have entries in front of the bookmark. */
  #bookmarked: ReadonlyMap<Tenant, unknown> = new Map();
  /** The tenants whose last share was mostly polls and retries. Their next share prefers new messages. */
  readonly #polling = new Set<Tenant>();

  constructor(take: TakeShares) {
    this.#take = take;
  }

  /**
   * Adds up to `places` messages of the waiting tenants to `taken`.
   * @returns the tenant that got the last place, unless the turn does not count
   */
  async serve(
    request: Omit<ClaimQuery, 'joining'>,
    taken: Taken,
    line: readonly Waiting[],
    places: number,
  ): Promise<Tenant | undefined> {
    const dealt = deal(line, places);
    const before = taken.rows.length;
    const takeFrom = async (bookmark?: string): Promise<{ rows: readonly DriverRow[] }> => {
      const shares = dealt.map((share) => this.#shareOf(share, request, bookmark));
      const limit = Math.min(places, sum(shares));
      await this.#take({ ...request, shares, limit: before + limit }, taken);
      return { rows: taken.rows.slice(before) };
    };
    const { rows } = await (request.probing ? takeFrom() : this.#bookmark.claim(takeFrom));
    // A message that must run alone has displaced the others, which keep their turns.
    if (taken.alone) return undefined;

    const got = byTenant(rows);
    const countOf = ({ tenant }: Waiting): number => got.get(tenant)?.length ?? 0;
    const hasMore = dealt.some((share) => countOf(share) >= share.places && share.places < share.room);
    taken.early ||= hasMore || rows.length === places;
    this.#bookmarked = got;
    this.#notePolls(got, request.probing);
    const most = dealt.reduce((count, share) => Math.max(count, countOf(share)), 1);
    return dealt.findLast((share) => countOf(share) === most)?.tenant;
  }

  #shareOf(
    { tenant, places }: Pick<Share, 'tenant' | 'places'>,
    { readyFirst = this.#polling.has(tenant), from }: Pick<ClaimQuery, 'readyFirst' | 'from'>,
    bookmark: string | undefined,
  ): Share {
    return {
      tenant,
      places,
      readyFirst,
      from: from ?? (this.#bookmarked.has(tenant) ? bookmark : undefined),
    };
  }

  #notePolls(got: ReadonlyMap<Tenant, readonly DriverRow[]>, probing = false): void {
    // The claim after a probe must take the messages that met the outage, to tell whether one of them is to blame.
    if (probing || this.#polling.size > MAX_POLLING) this.#polling.clear();
    if (probing) return;
    for (const [tenant, rows] of got) {
      if (mostlyRepeats(rows)) this.#polling.add(tenant);
      else this.#polling.delete(tenant);
    }
  }
}

function sum(shares: readonly Share[]): number {
  return shares.reduce((total, { places }) => total + places, 0);
}
