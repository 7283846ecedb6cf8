/** The questions of `status` about the inbox's parked messages. */
import { busySearch, waitsSearch } from '../../../operations/port/figures.ts';
import { justDueSeconds, turnSeconds } from '../../../operations/reading/status.ts';
import { type Placeholders, statement } from '../driver/statement.ts';
import { inboxFailed, keyIdentity, sameKey } from '../inbox/keys.ts';
import { DUE_AT, HASH, hashOf, keyQueue } from '../inbox/tenants/ring.ts';
import type { Names } from '../names.ts';
import { isKeyedJob, iso, PENDING } from '../sql.ts';
import { age, keyed, keysDue, keysWaiting, tried, waits } from './shared.ts';
import { givenQueues, givenTypes, LANE_OF_QUEUE, TYPES } from './status-parts.ts';

/**
 * The row `i` is parked behind the head of the key `k`, which waits or has only just become due. A replayed row has a due
 * time, and is left out because its creation says nothing about its wait.
 */
const behindWaitingHead = `NOT k.blocked AND k.head_sequence <> i.sequence AND i.next_attempt_at_utc IS NULL
      AND k.next_attempt_at_utc > now() - interval '${justDueSeconds} seconds'`;

/** The row `i` waits only for the running head of the key `k`. A `jobKey` has no queue, however long its job runs. */
const behindRunningHead = `NOT k.blocked AND k.locked_until_utc > now() AND i.sequence > k.head_sequence AND i.state = ${PENDING}
      AND coalesce(i.next_attempt_at_utc <= now(), true) AND NOT ${isKeyedJob('i')}`;

/** Since when it does. Before the head's due time, it waited for that head's retry or `NotYet`. */
const followerSince = 'greatest(coalesce(i.next_attempt_at_utc, i.created_at_utc), k.next_attempt_at_utc)';

/** The row `i` is not the next to run of the key `k`. A key may lack its row until maintenance repairs it. */
const isParked = '(k.blocked OR k.head_sequence IS DISTINCT FROM i.sequence)';

/** Only a job with a `jobKey` can be both scheduled and parked. */
const parkedJob = `i.scheduled AND ${isParked}`;

/** The head of the key `k` has another type than the row `i`, and is not just taking its turn. */
const behindOtherType = `k.head_type <> i.message_type
      AND (k.blocked OR k.next_attempt_at_utc IS NOT NULL OR i.created_at_utc < now() - interval '${turnSeconds} seconds')`;

const parkedColumns = `i.consumer, i.message_type, i.source, i.partition_key, i.sequence, i.state, i.created_at_utc, i.next_attempt_at_utc,
  ${waits} AND NOT ${tried} AS scheduled`;

/**
 * The rows behind each lane's first due, waiting and blocked keys. Jobs with a `jobKey` can wait for months, and then fill
 * the sample of keyed rows. Here they can crowd out only the keys of their own type that are due after them.
 */
function behindFirstKeys(
  names: Names,
  $: Placeholders<'consumers' | 'messageTypes' | 'backlogRows'>,
): string {
  const keys = (predicate: string, order: string): string =>
    `(SELECT consumer, source, partition_key, head_sequence FROM ${names.keys}
      WHERE consumer = l.consumer AND head_type = l.message_type AND ${predicate} ORDER BY ${order} LIMIT ${waitsSearch})`;
  return `
    SELECT i.* FROM ${givenTypes($)} CROSS JOIN LATERAL (
      ${keys(keysWaiting, 'next_attempt_at_utc')}
      UNION ALL (SELECT consumer, source, partition_key, sequence FROM ${names.inbox}
        WHERE consumer = l.consumer AND message_type = l.message_type AND partition_key IS NOT NULL AND ${inboxFailed} AND blocks_key
        ORDER BY id LIMIT ${waitsSearch})
      UNION ALL ${keys(keysDue, 'head_sequence')}
    ) AS k CROSS JOIN LATERAL (
      SELECT ${parkedColumns} FROM ${names.inbox} AS i WHERE ${sameKey('i', 'k')} AND ${keyed} AND i.sequence > k.head_sequence
      ORDER BY i.sequence LIMIT ${$.backlogRows}
    ) AS i`;
}

/**
 * Joins each row `i` to its key `k`. The sample is in the order of the keys, so one scan reads most of them, at a quarter
 * of a lookup's pages. FULL rules out a nested loop. The rows that it adds have no type, and so belong to no lane.
 */
function withKeys(names: Names): string {
  return `
  FULL JOIN (SELECT * FROM ${names.keys} ORDER BY ${keyIdentity} LIMIT (TABLE size)) AS scanned ON ${sameKey('scanned', 'i')}
  LEFT JOIN LATERAL (
    SELECT scanned.* WHERE scanned.source IS NOT NULL UNION ALL SELECT * FROM ${names.keys} AS k WHERE ${sameKey('k', 'i')} LIMIT 1
  ) AS k ON true`;
}

/** How many are parked, and behind what. One scan serves all lanes, because keyed rows are ordered by key, not by type. */
export const inboxParked = statement({
  parameters: [...TYPES, 'backlogRows'],
  sql: (names, $) => `
WITH sample AS MATERIALIZED (SELECT ${parkedColumns} FROM ${names.inbox} AS i WHERE ${keyed} LIMIT ${$.backlogRows}),
size AS (SELECT count(*) AS total FROM sample),
behind AS (${behindFirstKeys(names, $)} WHERE (TABLE size) = ${$.backlogRows} LIMIT ${$.backlogRows})
SELECT *, (TABLE size) = ${$.backlogRows} AS is_cut FROM ${givenTypes($)} LEFT JOIN (
  SELECT i.consumer, i.message_type, head.head_type, head.tenant, count(*) FILTER (WHERE ${isParked}) AS parked,
    count(*) FILTER (WHERE ${behindOtherType}) AS held_up, count(*) FILTER (WHERE ${parkedJob}) AS parked_jobs,
    ${iso(`min(i.next_attempt_at_utc) FILTER (WHERE ${parkedJob})`)} AS parked_next_at,
    max(i.total) FILTER (WHERE NOT ${isKeyedJob('i')}) AS parked_seen, count(*) FILTER (WHERE i.total IS NULL) AS beyond_sample,
    ${age(`min(i.created_at_utc) FILTER (WHERE ${behindWaitingHead})`)} AS held_seconds,
    ${age(`min(${followerSince}) FILTER (WHERE ${behindRunningHead})`)} AS follower_seconds
  FROM (
    SELECT * FROM sample CROSS JOIN size UNION ALL SELECT *, NULL FROM (TABLE behind EXCEPT TABLE sample) AS b
  ) AS i${withKeys(names)}
  LEFT JOIN LATERAL (
    SELECT k.head_type, k.tenant WHERE k.tenant IS NOT NULL AND ((${behindWaitingHead}) OR (${behindRunningHead}))
  ) AS head ON true
  GROUP BY 1, 2, 3, 4
) AS parked_rows USING (consumer, message_type)`,
});

/** `Operations.busyKeys`. */
export const busyKeys = statement({
  parameters: ['queues'],
  sql: (names, $) => `
SELECT i.consumer, i.message_type, k.head_type, k.tenant, ${age(followerSince)} AS follower_seconds
FROM ${givenQueues($)} CROSS JOIN LATERAL (
  SELECT * FROM ${keyQueue(names, LANE_OF_QUEUE).entries} AND ${HASH} = ${hashOf('g.tenant')} AND ${DUE_AT} <= now()
  ORDER BY ${DUE_AT}, head_sequence LIMIT ${busySearch.keys}
) AS k CROSS JOIN LATERAL (
  SELECT i.consumer, i.message_type, i.created_at_utc, i.next_attempt_at_utc FROM ${names.inbox} AS i
  WHERE ${sameKey('i', 'k')} AND ${keyed} AND ${behindRunningHead} ORDER BY i.sequence LIMIT ${busySearch.rows}
) AS i`,
});
