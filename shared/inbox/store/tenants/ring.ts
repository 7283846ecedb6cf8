import { randomUUID } from 'node:crypto';
import { isTrue, numberOrUndefined, textOrNull } from '../../../core/values.ts';
import type { Tenant, TenantStatements, WalkQuery } from './statements.ts';

/** Messages without a key are claimed as rows, and the others through their keys. */
export type Kind = keyof WalkQuery['from'];

/** A tenant that has something due. */
export interface Waiting {
  readonly tenant: Tenant;
  /** How many more of its messages its cap lets start. */
  readonly room: number;
}

/** The waiting tenants of each kind, the next in turn first. */
export interface Lines extends Readonly<Record<Kind, readonly Waiting[]>> {
  /** No other tenant is waiting. */
  readonly complete: boolean;
}

interface Walk extends Readonly<Record<Kind, readonly Waiting[]>> {
  readonly count: number;
}

/** A walk is slow if it passes many held tenants, or the entries that an old snapshot keeps. */
const SLOW_MS = 10;
/** This many slow walks in a row are no accident. */
const SLOW_WALKS = 3;
/** The next walk then fetches this many tenants, and serves for `REUSE_FACTOR` times its duration. */
const REUSE_COUNT = 1_000;
const REUSE_FACTOR = 10;
const MAX_REUSE_MS = 1_000;

/**
 * A lane's tenants form a *ring*, in the order of their hashes. This class remembers whose turn was last, and asks the
 * engine who is waiting from there on.
 */
export class Ring {
  readonly #engine: Pick<TenantStatements, 'walkTenants'>;
  /** A random start keeps short-lived processes from all serving the same tenants. */
  readonly #last: Record<Kind, Tenant> = { rows: randomUUID(), keys: randomUUID() };
  /** The kinds whose last tenant has not had its turn after all. */
  readonly #owed = new Set<Kind>();
  #slowWalks = 0;
  #kept: { readonly walk: Walk; readonly until: number } | undefined;

  constructor(engine: Pick<TenantStatements, 'walkTenants'>) {
    this.#engine = engine;
  }

  /** The next `count` waiting tenants of each kind, or more. */
  async walk(query: Omit<WalkQuery, 'from'>): Promise<Lines> {
    // What is left of a cap changes with each claim, so such a walk cannot serve twice.
    const reusable = query.maxPerTenant === undefined && this.#slowWalks >= SLOW_WALKS;
    // The walk begins at the last tenant, which then goes to the back.
    const count = Math.max(query.count + 1, reusable ? REUSE_COUNT : 0);
    const began = performance.now();
    const walk = await this.#walk({ ...query, count, from: this.#last });
    const now = performance.now();
    this.#slowWalks = now - began > SLOW_MS ? this.#slowWalks + 1 : 0;
    const until = now + Math.min(MAX_REUSE_MS, (now - began) * REUSE_FACTOR);
    this.#kept = reusable && this.#slowWalks > 0 ? { walk, until } : undefined;
    return this.#inTurn(walk);
  }

  /** The same from this tenant on, out of turn. */
  async walkFrom(tenant: Tenant, query: Omit<WalkQuery, 'from'>): Promise<Lines> {
    const walk = await this.#walk({ ...query, from: { rows: tenant, keys: tenant } });
    return { ...walk, complete: isComplete(walk) };
  }

  /** What a recent slow walk has found, if there was one. It lacks the tenants that have come since. */
  reuse(): Lines | undefined {
    if (!this.#kept || performance.now() > this.#kept.until) return undefined;
    return { ...this.#inTurn(this.#kept.walk), complete: false };
  }

  /** Notes that this tenant has had the latest turn. */
  moveTo(kind: Kind, tenant: Tenant): void {
    this.#last[kind] = tenant;
    this.#owed.delete(kind);
  }

  /** Makes this tenant the next in turn. */
  returnTo(kind: Kind, tenant: Tenant): void {
    this.#last[kind] = tenant;
    this.#owed.add(kind);
  }

  async #walk(query: WalkQuery): Promise<Walk> {
    const found = await this.#engine.walkTenants(query);
    const lineOf = (keyed: boolean): Waiting[] =>
      found
        .filter((row) => isTrue(row['keyed']) === keyed)
        .map((row) => ({
          tenant: textOrNull(row['tenant']),
          room: numberOrUndefined(row['room']) ?? Infinity,
        }));
    return { rows: lineOf(false), keys: lineOf(true), count: query.count };
  }

  /** Those up to the last tenant go to the back. If the walk has not gone all the way round, they are left out. */
  #inTurn(walk: Walk): Lines {
    const lineOf = (kind: Kind): Waiting[] => {
      const line = walk[kind];
      const last = line.findIndex(({ tenant }) => tenant === this.#last[kind]);
      const next = this.#owed.has(kind) ? Math.max(last, 0) : last + 1;
      return [...line.slice(next), ...(line.length < walk.count ? line.slice(0, next) : [])];
    };
    return { rows: lineOf('rows'), keys: lineOf('keys'), complete: isComplete(walk) };
  }
}

function isComplete({ rows, keys, count }: Walk): boolean {
  return rows.length < count && keys.length < count;
}
