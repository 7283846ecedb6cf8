/** What `traffic` and `trace` read from the messages themselves. */
import { UNHANDLED_LANE, UNREADABLE_TYPE } from '../../../message/envelope/names.ts';
import { SCHEDULE_PREFIX } from '../../../message/schedule.ts';
import { failedSearch } from '../../../operations/port/traffic.ts';
import type { Box } from '../../../operations/responses/index.ts';
import { type Placeholders, statement } from '../driver/statement.ts';
import { sameKey, standing } from '../inbox/keys.ts';
import { bucketOf, type Names } from '../names.ts';
import { waiting } from '../outbox/predicates.ts';
import { DISCARDED, FAILED, iso, PENDING, PROCESSED } from '../sql.ts';
import { keysWaiting, waitingUnkeyed } from './shared.ts';

type Period = Placeholders<'since' | 'until'>;

function within(column: string, $: Period): string {
  return `${column} >= ${$.since}::timestamptz AND ${column} < ${$.until}::timestamptz`;
}

/** The start of an instant's step, in milliseconds since 1970. */
function stepOf(column: string, seconds: string): string {
  return `floor(date_part('epoch', ${column}) / ${seconds})::bigint * ${seconds} * 1000`;
}

const isTimed = `m.state = ${PROCESSED} AND m.attempt_started_at_utc IS NOT NULL AND m.timed_replays IS NOT DISTINCT FROM m.replays`;
const wasSentAgain = "coalesce(m.headers ? 'relaybox-replay', false)";

/**
 * When the attempt that processed the row `m` was due, and when it began. A row without a due time was due at its
 * creation, unless it was requeued. No column says when that was.
 */
const attempt = {
  outbox: {
    due: `CASE WHEN m.state = ${PROCESSED} AND (m.next_attempt_at_utc IS NOT NULL OR NOT ${wasSentAgain})
      THEN greatest(m.created_at_utc, m.next_attempt_at_utc) END`,
    started: 'NULL::timestamptz',
    replayed: wasSentAgain,
    history: 'NULL::text',
  },
  inbox: {
    due: `CASE WHEN ${isTimed} AND (m.attempt_due_at_utc IS NOT NULL OR m.attempts IS NULL OR m.retry_count > 0)
      THEN greatest(m.created_at_utc, m.attempt_due_at_utc) END`,
    started: `CASE WHEN ${isTimed} THEN m.attempt_started_at_utc END`,
    replayed: 'm.replays > 0',
    history: 'm.attempts::text',
  },
};

export const attemptTimes = statement({
  parameters: ['ids'],
  sql: (names, $, box: Box) => `
SELECT id, ${iso('due')} AS due_at, ${iso('started')} AS started_at, replayed, history FROM (
  SELECT m.id, ${attempt[box].due} AS due, ${attempt[box].started} AS started, ${attempt[box].replayed} AS replayed,
    ${attempt[box].history} AS history
  FROM ${names[box]} AS m WHERE m.id = ANY (${$.ids}::uuid[])
) AS times`,
});

/** One range of the index `ended`. The outbox's leaves Failed rows out. */
function endedRows(names: Names, $: Period, box: Box): string {
  const indexed = box === 'outbox' ? `m.state IN (${PROCESSED}, ${DISCARDED}) AND ` : '';
  return `${names[box]} AS m WHERE ${indexed}${within('m.processed_at_utc', $)} ORDER BY m.processed_at_utc`;
}

export const pageEnd = statement({
  parameters: ['since', 'until', 'rows'],
  sql: (names, $, box: Box) => `
SELECT ${iso('ended')} AS ended FROM (SELECT m.processed_at_utc AS ended FROM ${endedRows(names, $, box)} OFFSET ${$.rows} LIMIT 1) AS next`,
});

function failedOutboxRows(names: Names): string {
  return `(SELECT destination, state, processed_at_utc FROM ${names.outbox} WHERE state = ${FAILED} LIMIT ${failedSearch + 1}) AS f`;
}

export const countFailed = statement({
  parameters: [],
  sql: (names) => `SELECT count(*) AS count FROM ${failedOutboxRows(names)}`,
});

/** The period's messages as `consumer`, `name`, `state`, `due`, `started` and `ended`. Unknown types share one name. */
function endedMessages(names: Names, $: Period & Placeholders<'rows'>, box: Box): string {
  const page = (lane: string) => `(
    SELECT ${lane}, m.state, ${attempt[box].due} AS due, ${attempt[box].started} AS started, m.processed_at_utc AS ended
    FROM ${endedRows(names, $, box)} LIMIT ${$.rows})`;
  if (box === 'outbox') {
    return `${page("''::text AS consumer, m.destination AS name")}
  UNION ALL SELECT '', destination, state, NULL, NULL, processed_at_utc FROM ${failedOutboxRows(names)}
  WHERE ${within('processed_at_utc', $)}`;
  }
  // The server hashes this list once. A join could look the lane up for every row.
  const known = `m.message_type = '${UNREADABLE_TYPE}' OR (m.consumer, m.message_type) IN (SELECT consumer, message_type FROM ${names.inboxLanes})`;
  return page(`CASE WHEN ${known} THEN m.consumer ELSE '' END AS consumer,
      CASE WHEN ${known} THEN m.message_type ELSE '${UNHANDLED_LANE}' END AS name`);
}

function msBetween(from: string, to: string): string {
  return `CASE WHEN isfinite(${from}) THEN greatest(0, date_part('epoch', ${to} - ${from}) * 1000) END`;
}

export const endedSums = statement({
  parameters: ['since', 'until', 'rows'],
  sql: (names, $, box: Box) => `
WITH messages AS (${endedMessages(names, $, box)}
), timed AS (
  SELECT consumer, name, state, ${stepOf('ended', '60')} AS at_ms,
    ${msBetween('due', 'coalesce(started, ended)')} AS wait, ${msBetween('started', 'ended')} AS run
  FROM messages
)
SELECT 60 AS step, at_ms, '${box}' AS kind, consumer, name, count(*) AS seen,
  count(*) FILTER (WHERE state = ${PROCESSED}) AS processed, count(*) FILTER (WHERE state = ${FAILED}) AS failed,
  count(wait) AS waits, coalesce(sum(wait), 0) AS wait_ms, count(run) AS runs, coalesce(sum(run), 0) AS run_ms,
  NULL AS backlog, NULL AS retrying
FROM timed GROUP BY at_ms, consumer, name`,
});

const UPCOMING = ['since', 'until', 'step', 'rows'] as const;
type Upcoming = Placeholders<(typeof UPCOMING)[number]>;

/** One range of an index `waiting`. */
function dueTimes(rows: string, $: Upcoming): string {
  return `(SELECT next_attempt_at_utc AS due FROM ${rows} AND ${within('next_attempt_at_utc', $)} ORDER BY 1 LIMIT ${$.rows})`;
}

function bySteps(times: string, $: Upcoming): string {
  return `
SELECT ${stepOf('due', `${$.step}::int`)} AS at_ms, count(*) AS waiting FROM (
  ${times} LIMIT ${$.rows}
) AS upcoming GROUP BY 1`;
}

export const upcomingInOutbox = statement({
  parameters: [...UPCOMING, 'destination'],
  sql(names, $) {
    const rows = `${names.outbox} AS o WHERE o.destination = ${$.destination} AND ${bucketOf('o')} = b AND ${waiting('o')}`;
    return bySteps(
      `SELECT due FROM generate_series(0, 63) AS b CROSS JOIN LATERAL ${dueTimes(rows, $)} AS w`,
      $,
    );
  },
});

export const upcomingInInbox = statement({
  parameters: [...UPCOMING, 'consumer', 'messageType'],
  sql(names, $) {
    const unkeyed = `${names.inbox} WHERE consumer = ${$.consumer} AND message_type = ${$.messageType} AND ${waitingUnkeyed} AND state = ${PENDING}`;
    // After an error, a schedule waits for its next try, and not for a run.
    const isPlanned = `(SELECT i.last_error IS NULL FROM ${names.inbox} AS i
      WHERE ${standing('i')} AND ${sameKey('i', 'k')} AND i.sequence = k.head_sequence LIMIT 1)`;
    const heads = `${names.keys} AS k WHERE consumer = ${$.consumer} AND head_type = ${$.messageType} AND ${keysWaiting}
    AND (NOT starts_with(head_type, '${SCHEDULE_PREFIX}') OR ${isPlanned})`;
    return bySteps(`${dueTimes(unkeyed, $)}\n  UNION ALL ${dueTimes(heads, $)}`, $);
  },
});
