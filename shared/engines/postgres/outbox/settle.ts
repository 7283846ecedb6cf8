import type { OutboxSettles, Settled } from '../../../outbox/store/on-engine.ts';
import { mayHaveFollowers } from '../../../outbox/store/rows.ts';
import type { AfterSuccess, ClaimedOutboxMessage, LaneLease } from '../../../outbox/store/store.ts';
import type { Database } from '../driver/database.ts';
import { execute } from '../driver/execute.ts';
import { type Placeholders, type Statement, statement } from '../driver/statement.ts';
import { bucketOf, type Names } from '../names.ts';
import { FAILED, oneMore, PENDING, PROCESSED, underOtherPolicy } from '../sql.ts';
import { fitsNoPartition, withoutPartition } from './archive-partition.ts';
import type { Floors } from './floors.ts';
import { blocking, failedKeyed, fence, fenced, LEASE } from './predicates.ts';

/** Settles outbox messages on PostgreSQL, in one statement per kind of outcome. */
export function outboxSettles(database: Database, names: Names, floors: Pick<Floors, 'note'>): OutboxSettles {
  async function settle(change: Statement, lease: LaneLease, leaseMs: number): Promise<Settled> {
    const { rows } = await execute(database, change);
    const result: Settled = JSON.parse(rows[0]?.['result'] as string);
    await floors.note(lease, result.settled.length, leaseMs === 0);
    return result;
  }
  return {
    async published(lease, messages, { afterSuccess, leaseMs }) {
      const values = { ...lease, leaseMs, ids: idsOf(messages) };
      const unpark = messages.some(mayHaveFollowers);
      try {
        return await settle(published(names, values, afterSuccess, unpark), lease, leaseMs);
      } catch (error) {
        if (afterSuccess !== 'archive' || !fitsNoPartition(error)) throw error;
        const { rows } = await execute(
          database,
          withoutPartition(names, { ...values, archive: names.outboxArchive }),
        );
        if (rows.length === 0) throw error;
        const kept = rows.map((row) => String(row['id']));
        const ids = values.ids.filter((id) => !kept.includes(id));
        return await settle(archivedOrKept(names, { ...values, ids, kept }, unpark), lease, leaseMs);
      }
    },

    failed(lease, failures, { leaseMs, onFailedKey }) {
      const block = onFailedKey === 'block';
      const messages = failures.map(({ message }) => message);
      const values = {
        ...lease,
        leaseMs,
        ids: idsOf(messages),
        reasons: failures.map(({ reason }) => reason),
        // With `array_nulls = off`, the server would refuse a null in an array.
        retrySeconds: failures.map(({ retryInSeconds }) => retryInSeconds ?? Number.POSITIVE_INFINITY),
      };
      return settle(failed(names, values, block, !block && messages.some(mayHaveFollowers)), lease, leaseMs);
    },

    async applyKeyPolicy(lease, { leaseMs, onFailedKey }) {
      const block = onFailedKey === 'block';
      const { settled } = await settle(
        keyPolicy(names, { ...lease, leaseMs, block }, !block),
        lease,
        leaseMs,
      );
      return settled.length;
    },
  };
}

function idsOf(messages: readonly ClaimedOutboxMessage[]): string[] {
  return messages.map(({ id }) => id);
}

const SETTLE = [...LEASE, 'leaseMs'] as const;

/** The columns that the archive copies unchanged. */
const ARCHIVED =
  'id, destination, message_type, payload, headers, correlation_id, created_at_utc, next_attempt_at_utc, retry_count, max_retries, last_error, partition_key, tenant, sequence';

/**
 * Makes the change `done` behind the fence, and extends the lease by `leaseMs`. 0 releases it.
 *
 * An extension adds 1% on top, and later settles leave the lease row alone until that is used up. A new row version for
 * every batch would slow each statement down while a snapshot keeps vacuum away.
 */
function settleSql(
  names: Names,
  $: Placeholders<(typeof SETTLE)[number]>,
  unpark: boolean,
  done: string,
): string {
  const after = (share: number): string =>
    `clock_timestamp() + ${$.leaseMs}::float8 * interval '${share} millisecond'`;
  const freed = unpark ? unparkSql(names, $) : 'SELECT 0 AS bucket, 0 AS sequence WHERE false';
  return `
WITH ${fence(names, $)}, ${done}, freed AS (${freed}), extended AS (
  UPDATE ${names.leases} AS l
  SET locked_until_utc = ${after(1.01)}, lock_token = CASE WHEN ${$.leaseMs}::float8 > 0 THEN l.lock_token END,
    floor = least(l.floor, (SELECT min(sequence) FROM freed WHERE freed.bucket = l.bucket))
  WHERE l.destination = ${$.destination} AND l.bucket = ANY (ARRAY(SELECT bucket FROM mine))
    AND (l.locked_until_utc NOT BETWEEN ${after(1)} AND ${after(1.01)} OR l.bucket IN (SELECT bucket FROM freed))
)
SELECT json_build_object('buckets', ARRAY(SELECT bucket FROM mine), 'settled', ARRAY(SELECT id FROM done),
  'ended', ARRAY(SELECT id FROM done WHERE state = ${FAILED}), 'freed', ARRAY(SELECT DISTINCT bucket FROM freed))::text AS result`;
}

const PROCESS = `state = ${PROCESSED}, parked = false, blocks_key = false, locked_until_utc = NULL, processed_at_utc = clock_timestamp()`;

/** The CTE `name`, which makes a change to the unfinished rows among `ids`. */
function finishing(name: string, change: string, ids: string, columns = 'id, partition_key'): string {
  return `${name} AS (
  ${change}
  WHERE o.id = ANY (${ids}::uuid[]) AND o.state < ${PROCESSED} AND ${fenced('o')} RETURNING ${columns}, ${PROCESSED} AS state
)`;
}

/** Like `finishing`, and moves the rows to the archive. */
function archiving(names: Names, name: string, ids: string): string {
  return `${finishing(name, `DELETE FROM ${names.outbox} AS o`, ids, ARCHIVED)}, moved AS (
  INSERT INTO ${names.outboxArchive} (${ARCHIVED}, state, processed_at_utc)
  SELECT *, clock_timestamp() FROM ${name} ON CONFLICT DO NOTHING
)`;
}

const published = statement({
  parameters: [...SETTLE, 'ids'],
  prepared: true,
  writes: true,
  sql(names, $, afterSuccess: AfterSuccess, unpark: boolean) {
    if (afterSuccess === 'archive') return settleSql(names, $, unpark, archiving(names, 'done', $.ids));
    const change =
      afterSuccess === 'keep'
        ? `UPDATE ${names.outbox} AS o SET ${PROCESS}`
        : `DELETE FROM ${names.outbox} AS o`;
    return settleSql(names, $, unpark, finishing('done', change, $.ids));
  },
});

const NOT_ARCHIVED =
  'Published, but not archived: the archive has no partition for the time when this message was created';

/**
 * Archives `ids`, and leaves `kept` in the outbox as Processed. It is one statement, because a row that stayed pending
 * would be sent again after its successors.
 */
export const archivedOrKept = statement({
  parameters: [...SETTLE, 'ids', 'kept'],
  writes: true,
  sql(names, $, unpark: boolean) {
    const keep = `UPDATE ${names.outbox} AS o SET ${PROCESS}, last_error = '${NOT_ARCHIVED}'`;
    const done = `${archiving(names, 'archived', $.ids)}, ${finishing('kept', keep, $.kept)},
done AS (SELECT id, partition_key, state FROM archived UNION ALL SELECT * FROM kept)`;
    return settleSql(names, $, unpark, done);
  },
});

/** A message ends in Failed if its `retrySeconds` is infinite or it has no attempt left. */
const failed = statement({
  parameters: [...SETTLE, 'ids', 'reasons', 'retrySeconds'],
  writes: true,
  sql(names, $, block: boolean, unpark: boolean) {
    const rejected = "g.seconds = 'Infinity'";
    const ends = `(${rejected} OR o.retry_count >= o.max_retries)`;
    const done = `done AS (
  UPDATE ${names.outbox} AS o
  SET state = CASE WHEN ${ends} THEN ${FAILED} ELSE ${PENDING} END,
    retry_count = CASE WHEN ${rejected} THEN o.retry_count ELSE ${oneMore('o.retry_count')} END,
    next_attempt_at_utc = CASE WHEN NOT ${ends} THEN clock_timestamp() + make_interval(secs => g.seconds) END,
    parked = false, blocks_key = ${block} AND ${ends} AND o.partition_key IS NOT NULL,
    processed_at_utc = CASE WHEN ${ends} THEN clock_timestamp() END,
    locked_until_utc = NULL, last_error = g.reason
  FROM unnest(${$.ids}::uuid[], ${$.reasons}::text[], ${$.retrySeconds}::float8[]) AS g(id, reason, seconds)
  WHERE o.id = g.id AND o.id = ANY (${$.ids}::uuid[]) AND o.state < ${PROCESSED} AND ${fenced('o')}
  RETURNING o.id, o.partition_key, o.state
)`;
    return settleSql(names, $, unpark, done);
  },
});

/** Makes Failed messages block their keys, or stop blocking them. */
const keyPolicy = statement({
  parameters: [...SETTLE, 'block'],
  writes: true,
  sql(names, $, unpark: boolean) {
    const done = `done AS (
  UPDATE ${names.outbox} SET blocks_key = ${$.block} WHERE state = ${FAILED} AND id = ANY (ARRAY(
    SELECT o.id FROM ${names.outbox} AS o
    WHERE o.destination = ${$.destination} AND ${failedKeyed('o')} AND ${fenced('o')} AND ${underOtherPolicy($.block)} LIMIT 1000
  ))
  RETURNING id, partition_key, state
)`;
    return settleSql(names, $, unpark, done);
  },
});

/**
 * When a message ends, unparks the next rows of its key, up to the first row that waits or is Failed.
 *
 * Unparking a whole backlog would be wasted if the next message failed too, and one row at a time would be slow. So the
 * number grows with success: a key that ended n messages unparks 2n, but at most 100 unless n itself is more.
 *
 * A statement does not see its own changes. The rows in `done` still look unfinished here, so they are left out by id.
 * The planner can't see the limit, and would scan the whole table for a join. So the ids go through an array.
 */
function unparkSql(names: Names, $: Placeholders<'destination'>): string {
  return `
  UPDATE ${names.outbox} AS f SET parked = false WHERE f.parked AND f.state < ${PROCESSED} AND f.id = ANY (ARRAY(
    SELECT next.id FROM (SELECT partition_key, count(*) AS ended FROM done WHERE partition_key IS NOT NULL AND state > ${PENDING} GROUP BY 1) AS k
    CROSS JOIN LATERAL (
      SELECT b.id, bool_and(b.parked AND b.state < ${PROCESSED}) OVER (ORDER BY b.sequence ROWS UNBOUNDED PRECEDING) AS free
      FROM ${names.outbox} AS b
      WHERE b.destination = ${$.destination} AND b.partition_key = k.partition_key AND ${blocking('b')} AND b.id NOT IN (SELECT id FROM done)
      ORDER BY b.sequence LIMIT least(2 * k.ended, greatest(k.ended, 100))
    ) AS next WHERE next.free
  ))
  RETURNING ${bucketOf('f')} AS bucket, f.sequence
`;
}
