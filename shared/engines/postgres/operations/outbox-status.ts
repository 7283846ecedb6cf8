import { waitsSearch } from '../../../operations/port/figures.ts';
import { replayedSearch } from '../../../operations/port/replays.ts';
import {
  bucketSearch,
  justExpiredSeconds,
  persistentRetries,
  retriedSearch,
} from '../../../operations/reading/status.ts';
import { type Placeholders, statement } from '../driver/statement.ts';
import { bucketOf, type Names } from '../names.ts';
import { blocking, leased, paused, ready, unclaimed, waiting } from '../outbox/predicates.ts';
import { FAILED, iso, PENDING, PROCESSED } from '../sql.ts';
import { bucketDueFirst, retrying } from './samples.ts';
import { age, scanLimit, tried, waits } from './shared.ts';
import { blockedKeys, laneState, lanesIn } from './status-parts.ts';

/** When a ready outbox row became due. A replay leaves a Pending row with a lease that ended at that time. */
const readySince = `greatest(created_at_utc, CASE WHEN state = ${PENDING} AND locked_until_utc <= now() THEN locked_until_utc END)`;

/** Destinations that are served, paused or unavailable, or have unfinished or Failed rows. */
export function outboxLanesSql(names: Names, $: Placeholders<'limit'>): string {
  const lane = ['destination'];
  return `
SELECT destination, true AS known, NULL::float8 AS age FROM ${names.lanes} AS n
WHERE n.served_until_utc > now() OR n.unavailable_until_utc IS NOT NULL OR ${paused('n')}
UNION ALL ${lanesIn($, names.outbox, lane, ready('t'), bucketOf('t'), readySince)}
UNION ALL ${lanesIn($, names.outbox, lane, waiting('t'), bucketOf('t'), 'next_attempt_at_utc')}
UNION ALL ${lanesIn($, names.outbox, lane, blocking('t'), 'partition_key')}
UNION ALL ${lanesIn($, names.outbox, lane, `t.state = ${FAILED}`, 'id')}`;
}

export const outboxLanes = statement({ parameters: ['limit'], sql: outboxLanesSql });

/** Counts the outbox rows `m` by why they wait. */
function tally(over: string): string {
  const scheduled = `FILTER (WHERE ${waits} AND NOT ${tried}) ${over}`;
  return `count(*) ${over} AS searched, count(*) FILTER (WHERE ${retrying('outbox', 'm')}) ${over} AS retries,
    count(*) ${scheduled} AS scheduled, min(m.next_attempt_at_utc) ${scheduled} AS next_at`;
}

/**
 * Figures of the given destinations. Each count is a bounded scan of one partial index. Waiting rows are looked up per
 * bucket, so that a million delayed rows don't hide the five that are due. Each one costs a page, so the count of retries
 * reads beyond the first few of a bucket only if those include a retry.
 */
export const outboxStatus = statement({
  parameters: ['destinations', 'backlogRows'],
  sql(names, $) {
    const bucket = bucketOf('o');
    const free = unclaimed('o');
    const of = (predicate: string): string =>
      `${names.outbox} AS o WHERE o.destination = l.destination AND ${predicate}`;
    const front = `${of(`${bucket} = b AND ${ready('o')} AND ${free}`)} ORDER BY o.sequence`;
    // Without the bucket's expression, the index alone answers this.
    const later = of(`${waiting('o')} AND o.next_attempt_at_utc > now()`);
    const total = 'waiting_rows.waiting + due_rows.free + due_rows.busy';
    const dueFirst = (rows: number): string =>
      `generate_series(0, 63) AS b CROSS JOIN LATERAL ${bucketDueFirst(names, rows)} AS m`;
    const comeDue = `
  SELECT ${free} AS free FROM generate_series(0, 63) AS b CROSS JOIN LATERAL (
    SELECT o.state, o.locked_until_utc FROM ${of(`${bucket} = b AND ${waiting('o')} AND o.next_attempt_at_utc <= now()`)} LIMIT ${$.backlogRows}
  ) AS o LIMIT ${$.backlogRows}`;
    return `
SELECT l.destination, ready_rows.free AS ready_due, ready_rows.busy AS ready_busy, due_rows.free AS come_due,
  due_rows.busy AS come_busy, waiting_rows.waiting,
  parked_rows.parked, parked_rows.seen AS parked_seen, failed_rows.failed,
  ${blockedKeys(`o.blocks_key FROM ${of(blocking('o'))}`)} AS blocked,
  (SELECT count(*) FROM ${names.leases} AS s WHERE s.destination = l.destination AND ${leased('s')}) AS leased_buckets,
  (SELECT count(*) FROM ${names.leases} AS s WHERE s.destination = l.destination AND s.lock_token IS NOT NULL AND s.locked_until_utc <= now()
    AND s.locked_until_utc >= least(oldest_due.since, now() - interval '${justExpiredSeconds} seconds')) AS expired,
  ${age('oldest_due.since')} AS oldest_due_seconds, coalesce(lane_row.served_until_utc > now(), false) AS served,
  CASE WHEN first_sample.persists THEN ${age('first_sample.created_at_utc')} END AS retrying_seconds,
  first_sample.retry_count AS retrying_count, first_sample.last_error AS retrying_error,
  greatest(first_sample.retries, wider_sample.retries) AS retries,
  greatest(first_sample.scheduled, wider_sample.scheduled) AS waits_scheduled,
  ${iso('least(first_sample.next_at, wider_sample.next_at)')} AS waits_next_at,
  greatest(first_sample.searched, wider_sample.searched) AS searched,
  ${laneState}
FROM unnest(${$.destinations}::text[]) AS l(destination)
LEFT JOIN ${names.lanes} AS lane_row ON lane_row.destination = l.destination
CROSS JOIN LATERAL (
  SELECT count(*) FILTER (WHERE free) AS free, count(*) FILTER (WHERE free IS NOT TRUE) AS busy FROM (
    SELECT ${free} AS free FROM ${of(ready('o'))} LIMIT ${$.backlogRows}
  ) AS s
) AS ready_rows
CROSS JOIN LATERAL (
  SELECT count(*) FILTER (WHERE free) AS free, count(*) FILTER (WHERE free IS NOT TRUE) AS busy FROM (${comeDue}) AS s
) AS due_rows
CROSS JOIN LATERAL (
  SELECT count(*) AS waiting FROM (SELECT FROM ${later} LIMIT ${scanLimit}) AS s
) AS waiting_rows
CROSS JOIN LATERAL (
  SELECT count(*) FILTER (WHERE parked AND state < ${PROCESSED}) AS parked, count(*) AS seen FROM (
    SELECT o.parked, o.state FROM ${of(blocking('o'))} LIMIT ${$.backlogRows}
  ) AS s
) AS parked_rows
CROSS JOIN LATERAL (
  SELECT count(*) AS failed, count(*) FILTER (WHERE blocks_key) AS blocked FROM (
    SELECT o.blocks_key FROM ${of(`o.state = ${FAILED}`)} LIMIT ${scanLimit}
  ) AS s
) AS failed_rows
CROSS JOIN LATERAL (
  SELECT min(least(first.since, fresh.since, come.next_attempt_at_utc)) AS since FROM generate_series(0, 63) AS b
  LEFT JOIN LATERAL (
    SELECT ${readySince} AS since, locked_until_utc FROM ${front} LIMIT 1
  ) AS first ON true
  LEFT JOIN LATERAL (
    SELECT created_at_utc AS since FROM (SELECT created_at_utc, locked_until_utc FROM ${front} LIMIT ${replayedSearch}) AS s
    WHERE first.locked_until_utc IS NOT NULL AND s.locked_until_utc IS NULL LIMIT 1
  ) AS fresh ON true
  LEFT JOIN LATERAL (
    SELECT o.next_attempt_at_utc FROM ${of(`${bucket} = b AND ${waiting('o')} AND ${free} AND o.next_attempt_at_utc <= now()`)}
    ORDER BY o.next_attempt_at_utc LIMIT 1
  ) AS come ON true
) AS oldest_due
LEFT JOIN LATERAL (
  SELECT m.created_at_utc, m.retry_count, m.last_error, m.retry_count >= ${persistentRetries} AS persists, ${tally('OVER ()')}
  FROM ${dueFirst(retriedSearch)} WHERE ${total} > 0 ORDER BY persists DESC, m.created_at_utc LIMIT 1
) AS first_sample ON true
CROSS JOIN LATERAL (
  SELECT ${tally('')} FROM ${dueFirst(bucketSearch)}
  WHERE first_sample.searched < ${total} AND (first_sample.retries > 0 OR ${total} <= ${waitsSearch})
) AS wider_sample`;
  },
});
