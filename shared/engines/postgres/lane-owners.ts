/** The fragments that keep a lane's `owners` column, by the rules in `core/owners.ts`. */
import { type Owner, RECORD_EVERY_MS } from '../../core/owners.ts';
import type { Placeholders } from './driver/statement.ts';

/** The parameters of these fragments. */
export const OWNER = ['deployment', 'lapseMs'] as const;
type Given = Placeholders<(typeof OWNER)[number]>;

/** Their values. Without an owner, the column stays as it is. */
export function ownerValues(owner: Owner | undefined): Record<keyof Given, unknown> {
  return { deployment: owner?.deployment, lapseMs: owner?.lapseMs };
}

const NOW = '(extract(epoch FROM now()) * 1000)::bigint';

function records(column: string, alias: string): string {
  return `jsonb_to_recordset(${column}) AS ${alias} (deployment jsonb, since bigint, seen bigint, until bigint)`;
}

/** The column of a new lane. */
export function firstOwner($: Given): string {
  return `CASE WHEN ${$.deployment}::jsonb IS NOT NULL THEN pg_catalog.jsonb_build_array(pg_catalog.jsonb_build_object(
    'deployment', ${$.deployment}::jsonb, 'since', ${NOW}, 'seen', ${NOW}, 'until', ${NOW} + ${$.lapseMs}::bigint)) END`;
}

/** True if the column needs no write. */
export function ownerIsFresh(column: string, $: Given): string {
  return `(${$.deployment}::jsonb IS NULL OR EXISTS (
    SELECT FROM ${records(column, 'r')} WHERE r.deployment = ${$.deployment}::jsonb AND r.seen > ${NOW} - ${RECORD_EVERY_MS}))`;
}

/** The column after this deployment's write. */
export function withOwner(column: string, $: Given): string {
  const me = `${$.deployment}::jsonb`;
  return `CASE WHEN ${ownerIsFresh(column, $)} THEN ${column} ELSE (
    SELECT pg_catalog.jsonb_agg(kept)
    FROM (SELECT max(r.since) AS since, max(r.seen) AS seen FROM ${records(column, 'r')} WHERE r.deployment = ${me}) AS previous
    CROSS JOIN LATERAL (
      SELECT r.* FROM ${records(column, 'r')} WHERE r.deployment <> ${me} AND r.until >= coalesce(previous.seen, 0)
      UNION ALL SELECT ${me}, coalesce(previous.since, ${NOW}), ${NOW}, ${NOW} + ${$.lapseMs}::bigint
    ) AS kept
  ) END`;
}

/** True if the column has a record besides this deployment's. */
export function hasOtherOwner(column: string, $: Given): string {
  return `EXISTS (SELECT FROM ${records(column, 'r')} WHERE r.deployment <> ${$.deployment}::jsonb)`;
}
