import type { InboxLane } from '../../../operations/port/figures.ts';
import { blockedSearch } from '../../../operations/reading/status.ts';
import type { Placeholders } from '../driver/statement.ts';
import { paused } from '../outbox/predicates.ts';
import { iso, NOW_MS } from '../sql.ts';
import { age, scanLimit } from './shared.ts';

/** The parameters that name several lanes of the inbox. */
export const TYPES = ['consumers', 'messageTypes'] as const;

export function typeValues(lanes: readonly InboxLane[]): Record<(typeof TYPES)[number], string[]> {
  return {
    consumers: lanes.map((lane) => lane.consumer),
    messageTypes: lanes.map((lane) => lane.messageType),
  };
}

/** Those lanes, as the table `l`. */
export function givenTypes($: Placeholders<(typeof TYPES)[number]>): string {
  return `unnest(${$.consumers}::text[], ${$.messageTypes}::text[]) AS l (consumer, message_type)`;
}

/** The `Queue`s in a JSON array, as the table `g`. */
export function givenQueues($: Placeholders<'queues'>): string {
  return `ROWS FROM (json_to_recordset(${$.queues}::json) AS (consumer text, "messageType" text, tenant text))
  AS g (consumer, message_type, tenant)`;
}

/** The lane of the queue `g`. */
export const LANE_OF_QUEUE = { consumer: 'g.consumer', messageType: 'g.message_type' } as const;

/** The breaker, the pause and the owners of `lane_row`. `to_jsonb` also works before the migration that adds `owners`. */
export const laneState = `lane_row.failures, lane_row.last_error, coalesce(${paused('lane_row')}, false) AS paused,
  ${iso('lane_row.unavailable_since_utc')} AS unavailable_since, ${iso('lane_row.unavailable_until_utc')} AS unavailable_until,
  lane_row.paused_by, lane_row.paused_reason, ${iso('lane_row.paused_at_utc')} AS paused_at,
  ${iso('lane_row.paused_until_utc')} AS paused_until,
  ${age('lane_row.paused_at_utc')} AS paused_seconds, pg_catalog.to_jsonb(lane_row) ->> 'owners' AS owners, ${NOW_MS} AS now_ms`;

/**
 * A loose index scan: one probe per lane, regardless of its size, up to a limit. `where` must be the
 * partial index's own predicate, and `order` its next column. `since` is when the lane's first row became due.
 */
export function lanesIn(
  $: Placeholders<'limit'>,
  table: string,
  lane: readonly string[],
  where: string,
  order: string,
  since = 'NULL::timestamptz',
): string {
  const of = (alias: string) => lane.map((column) => `${alias}.${column}`).join(', ');
  const first = (after: string) =>
    `SELECT ${of('t')}, ${since} AS since FROM ${table} AS t WHERE ${where} ${after} ORDER BY ${of('t')}, ${order} LIMIT 1`;
  return `(WITH RECURSIVE found AS (
    (${first('')}) UNION ALL SELECT n.* FROM found AS f CROSS JOIN LATERAL (${first(`AND (${of('t')}) > (${of('f')})`)}) AS n
  ) SELECT ${of('found')}, false, ${age('since')} FROM found LIMIT ${$.limit})`;
}

/** `failed_rows.blocked`, or more if the scan of Failed rows stopped early. `search` selects true for each blocked key. */
export function blockedKeys(search: string): string {
  return `greatest(failed_rows.blocked, CASE WHEN failed_rows.failed = ${scanLimit} THEN (
    SELECT count(*) FROM (SELECT ${search} LIMIT ${blockedSearch}) AS s(found) WHERE found) END)`;
}
