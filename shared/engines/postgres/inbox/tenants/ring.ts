/**
 * Rows and keys each have an index by tenant: consumer, type, the tenant's hash, due time and sequence. In it, a lane's tenants
 * form a *ring*, in the falling order of their hashes. Two tenants with the same hash would share their turns and holds.
 */
import type { Placeholders } from '../../driver/statement.ts';
import type { Names } from '../../names.ts';
import { PROCESSING } from '../../sql.ts';
import { type LANE, unblockedKeys, unkeyedRows } from '../lanes.ts';

export type Lane = Placeholders<(typeof LANE)[number]>;

/** The lowest `bigint`. */
const LOWEST = `'-9223372036854775808'::bigint`;

/** A tenant's place in the ring. The entries without a tenant have the lowest. */
export function hashOf(tenant: string): string {
  return `COALESCE(hashtextextended(${tenant}::text, 0::bigint), ${LOWEST})`;
}

/** These repeat the index's expressions. `DUE_AT` implies no condition of the other indexes, so no plan can use those. */
export const HASH = hashOf('tenant');
export const DUE_AT = `COALESCE(next_attempt_at_utc, '-infinity')`;

/** A lane's entries of one kind. */
export interface Queue {
  /** A table and its WHERE clause. */
  readonly entries: string;
  readonly sequence: string;
  /** Null for a row without a lease. */
  readonly leasedUntil: string;
}

export function rowQueue(names: Names, $: Lane): Queue {
  const leasedUntil = `CASE WHEN state = ${PROCESSING} THEN locked_until_utc END`;
  return { entries: `${names.inbox} WHERE ${unkeyedRows($)}`, sequence: 'sequence', leasedUntil };
}

export function keyQueue(names: Names, $: Lane): Queue {
  const entries = `${names.keys} WHERE ${unblockedKeys($)}`;
  return { entries, sequence: 'head_sequence', leasedUntil: 'locked_until_utc' };
}

export function isFree({ leasedUntil }: Queue): string {
  return `coalesce(${leasedUntil} <= now(), true)`;
}

/** The CTE `tenanted`, which has a row if one of the entries has a tenant. It takes one seek. */
export function tenanted({ entries }: Queue): string {
  return `tenanted AS MATERIALIZED (SELECT FROM ${entries} AND ${HASH} > ${LOWEST} ORDER BY ${HASH} LIMIT 1)`;
}

/** If fewer entries are due, they name their tenants themselves. That saves a walk past every tenant's future jobs. */
const FEW = 64;

/**
 * A query for the `hash` and the `tenant` of those with a due entry that meets the condition, once round the ring from
 * `start`. It is read only as far as needed, and takes one seek for each tenant. A seek enters a tenant's entries from their
 * end, because the leased and the dead ones lie at the front.
 */
export function ring({ entries, sequence }: Queue, start: string, condition = 'true'): string {
  const found = `SELECT ${HASH} AS hash, tenant FROM ${entries} AND ${condition}`;
  const seek = (range: string): string => `(${found} AND ${DUE_AT} <= now() AND ${range}
      ORDER BY ${HASH} DESC, ${DUE_AT} DESC, ${sequence} DESC LIMIT 1)`;
  const walk = (name: string, first: string, next: string): string => `${name} AS (${seek(first)}
    UNION ALL SELECT n.* FROM ${name} AS w CROSS JOIN LATERAL ${seek(next)} AS n)`;
  const beyondStart = `${HASH} > ${start}`;
  return `WITH RECURSIVE newest AS MATERIALIZED (
    (${found} AND next_attempt_at_utc IS NULL ORDER BY ${sequence} DESC LIMIT ${FEW}) UNION ALL
    (${found} AND next_attempt_at_utc <= now() ORDER BY next_attempt_at_utc DESC LIMIT ${FEW}) LIMIT ${FEW}
  ), ${walk('down', `${HASH} <= ${start}`, `${HASH} < w.hash`)},
  ${walk('round', beyondStart, `${beyondStart} AND ${HASH} < w.hash`)}
  (SELECT * FROM newest WHERE (SELECT count(*) FROM newest) < ${FEW} GROUP BY hash, tenant ORDER BY hash > ${start}, hash DESC)
  UNION ALL SELECT * FROM (TABLE down UNION ALL TABLE round) AS walked WHERE (SELECT count(*) FROM newest) = ${FEW}`;
}
