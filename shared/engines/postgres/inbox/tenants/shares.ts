/** How a claim locks its tenants' shares. */
import type { Placeholders } from '../../driver/statement.ts';
import type { Names } from '../../names.ts';
import { LANE, laneIsActive } from '../lanes.ts';
import { isNotHeld } from './limits.ts';
import { DUE_AT, HASH, hashOf } from './ring.ts';

/** The parameters of a search in shares. `shares` is JSON. */
export const SHARES = [...LANE, 'limit', 'leaseMs', 'source', 'shares'] as const;

/**
 * Since when the message `i` stands in its tenant's queue. A throttled one goes to the back, or it could renew the hold
 * before any other gets a start.
 */
export const QUEUED_AT = `coalesce(CASE WHEN i.attempts -> 0 -> 'throttles' IS NOT NULL THEN i.next_attempt_at_utc END, i.created_at_utc)`;

/** Where a search finds one kind's entries. */
export interface Candidates {
  /** A query for those without a lease. It ends in its WHERE clause. */
  readonly query: string;
  readonly sequence: string;
  /** `QUEUED_AT` for its result `c`. */
  readonly queuedAt: string;
}

/**
 * A query for the entries of one share after the other, until it has `limit`. It is read only as far as needed, so it
 * locks no later share. It looks at the holds again, because the walk that found these tenants may be a second old.
 */
export function inShares(
  names: Names,
  $: Placeholders<(typeof SHARES)[number]>,
  probing: boolean,
  { query, sequence, queuedAt }: Candidates,
  lock: '' | 'FOR UPDATE SKIP LOCKED',
): string {
  const front = (due: string): string => `SELECT * FROM (${query}
      AND ${HASH} = ${hashOf('s.tenant')} AND ${due} AND (${$.source}::text IS NULL OR source::text = ${$.source}::text)
      ORDER BY ${DUE_AT}, ${sequence} LIMIT s.places ${lock}) AS front`;
  // Without a start, rows that have no sequence count too. One condition for both cases could not use the index.
  const ready = `${DUE_AT} = '-infinity'`;
  const waited = `${DUE_AT} > '-infinity' AND ${DUE_AT} <= now()${probing ? ' AND s."from" IS NULL' : ''}`;
  return `
  SELECT own.* FROM (
    SELECT * FROM pg_catalog.json_to_recordset(${$.shares}::json) AS s (tenant text, places bigint, "readyFirst" boolean, "from" bigint)
    WHERE ${laneIsActive(names, $, probing)} AND ${isNotHeld(names, $, 's.tenant')} OFFSET 0
  ) AS s CROSS JOIN LATERAL (
    SELECT * FROM (${front(`${ready} AND s."from" IS NULL`)}
    UNION ALL ${front(`${ready} AND ${sequence} >= s."from"`)}
    UNION ALL ${front(waited)}) AS c
    ORDER BY CASE WHEN s."readyFirst" THEN next_attempt_at_utc END NULLS FIRST, ${queuedAt}, ${sequence} LIMIT s.places
  ) AS own LIMIT ${$.limit}::bigint`;
}
