import type { DriverRow } from '../../../core/values.ts';
import {
  type ClaimedRows,
  type ClaimQuery,
  type FollowerQuery,
  LEASE_EXPIRED,
} from '../../../inbox/store/claim.ts';
import { ON_FAILED_TRIES } from '../../../inbox/store/settle.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { execute } from '../driver/execute.ts';
import { type Placeholders, statement } from '../driver/statement.ts';
import type { Names } from '../names.ts';
import { iso } from '../operations/shared.ts';
import { oneMore, PENDING, PROCESSING } from '../sql.ts';
import {
  changeUnderKeys,
  givenKeys,
  headFrom,
  headOf,
  KEYS,
  keyIn,
  keyValues,
  sameKey,
  standing,
  UNKNOWN_HEAD,
} from './keys.ts';
import { laneIsActive, unblockedKeys, unkeyedRows } from './lanes.ts';
import { leasesOf, withAttempt } from './settle.ts';

/** Claims due messages that have no key, in one statement. */
export async function claimUnkeyed(
  database: InboxDatabase,
  names: Names,
  query: ClaimQuery,
): Promise<ClaimedRows> {
  const { rows } = await execute(database, claimRows(names, valuesOf(query), ...searchOf(query)));
  return { rows, nextTypes: [] };
}

/**
 * Claims the heads of due keys in two statements. The keys' leases commit first, so the heads are read in a snapshot
 * that includes everything the previous holder did. Keys whose head was not claimed are corrected and given back.
 */
export async function claimKeyed(
  database: InboxDatabase,
  names: Names,
  query: ClaimQuery,
): Promise<ClaimedRows> {
  const values = valuesOf(query);
  const { rows: keys } = await execute(database, leaseKeys(names, values, ...searchOf(query)));
  if (keys.length === 0) return { rows: [], nextTypes: [] };
  const given = { ...values, ...keyValues(keys.map(keyIn)) };
  const { rows } = await execute(database, claimHeads(names, given, query.perKey !== undefined));
  const taken = new Set(rows.map((row) => row['lock_token']));
  const left = keys.filter((key) => !taken.has(key['lock_token'])).map(keyIn);
  const { nextTypes } = left.length > 0 ? await changeUnderKeys(database, names, left) : { nextTypes: [] };
  if (rows.length > 0 || !keys.some((key) => key['unknown'])) return { rows, nextTypes };
  // Keys with an unknown head took up this claim, and there may be work behind them.
  const behind = await claimKeyed(database, names, query);
  return { rows: behind.rows, nextTypes: [...nextTypes, ...behind.nextTypes] };
}

/** `ClaimStatements.claimFollowers`. */
export async function claimFollowers(
  database: InboxDatabase,
  names: Names,
  query: FollowerQuery,
): Promise<readonly DriverRow[]> {
  const values = { ...query, ...leasesOf(query.heads), maxRetries: query.maxRetries };
  return (await execute(database, claimBehind(names, values))).rows;
}

const DUE = ['consumer', 'messageType', 'limit', 'leaseMs', 'source', 'from'] as const;
const CHOICE = ['maxBytes', 'maxRetries', 'joining'] as const;

function valuesOf(query: ClaimQuery) {
  return { ...query, source: query.source, from: query.from, maxRetries: query.maxRetries };
}

/** The variants of a search for due rows. */
type Search = [probing: boolean, hasStart: boolean];

function searchOf({ probing = false, from }: ClaimQuery): Search {
  return [probing, from !== undefined];
}

/**
 * The update finds its rows by `ctid`, which the lock keeps stable, so it needs no second index lookup. A row that
 * moved between snapshot and lock is left for the next claim.
 */
const claimRows = statement({
  parameters: [...DUE, ...CHOICE],
  prepared: true,
  writes: true,
  sql(names, $, ...search: Search) {
    const candidates = `
  SELECT ctid AS tid, id, sequence, octet_length(payload) AS bytes, state, retry_count, max_retries, lost_leases, final_attempt
  FROM ${names.inbox} AS i
  WHERE ${unkeyedRows($)} AND ${claimable('i', $)}`;
    return `
WITH ${lockDue(names, $, search, candidates, 'sequence')}, ${choose($)}, claimed AS (
  UPDATE ${names.inbox} AS i SET ${countAttempt($)}, ${newLease($)}
  FROM chosen AS c WHERE i.ctid = c.tid
  RETURNING ${claimedColumns}
)
SELECT * FROM claimed ORDER BY sequence, id`;
  },
});

/** Waiting and blocked keys lie outside the index ranges read here, so they cost nothing. */
const leaseKeys = statement({
  parameters: DUE,
  prepared: true,
  writes: true,
  sql(names, $, ...search: Search) {
    const candidates = `
  SELECT ctid AS tid, head_sequence FROM ${names.keys}
  WHERE ${unblockedKeys($)} AND locked_until_utc <= now()`;
    return `
WITH ${lockDue(names, $, search, candidates, 'head_sequence')},
chosen AS MATERIALIZED (SELECT * FROM due ORDER BY head_sequence LIMIT ${$.limit}::bigint)
UPDATE ${names.keys} AS k SET ${newLease($)}
FROM chosen AS c WHERE k.ctid = c.tid
RETURNING k.consumer, k.source, k.partition_key, k.lock_token, k.head_sequence = ${UNKNOWN_HEAD} AS unknown`;
  },
});

/** A head takes its key's token and expiry, so the two leases are one. */
const claimHeads = statement({
  parameters: [...KEYS, 'messageType', 'limit', ...CHOICE],
  prepared: true,
  writes: true,
  sql: (names, $, batched: boolean) => `
WITH due AS MATERIALIZED (
  SELECT h.*, k.lock_token AS token, k.locked_until_utc AS leased_until
  FROM ${givenKeys($)}
  CROSS JOIN LATERAL (SELECT * FROM ${names.keys} AS k WHERE ${sameKey('k', 'g')} LIMIT 1) AS k
  CROSS JOIN LATERAL (${batched ? headFrom(names, 'g', 'k.head_sequence') : headOf(names, 'g')}) AS h
  WHERE k.lock_token = g.token AND k.locked_until_utc > clock_timestamp() AND h.message_type::text = ${$.messageType}::text
    AND (h.next_attempt_at_utc IS NULL OR h.next_attempt_at_utc <= now()) AND ${claimable('h', $)}
), ${choose($)}, claimed AS (
  UPDATE ${names.inbox} AS i SET ${countAttempt($)}, lock_token = c.token, locked_until_utc = c.leased_until
  FROM chosen AS c WHERE i.ctid = c.tid AND ${claimable('i', $)}
  RETURNING ${claimedColumns}
)
SELECT * FROM claimed ORDER BY sequence, id`,
});

/**
 * Claims the untried messages behind heads that this claim has just leased.
 *
 * The update finds its rows by id, where the other claims use `ctid`. These rows are not locked, so one may get a new
 * `ctid` meanwhile. The update would then skip it, and the rows behind it would pass it.
 *
 * `i.id = c.id` would be the obvious join. But a plan made while the table was empty may then read the whole index, and
 * the prepared statement keeps that plan. `= ANY (ARRAY[…])` can be neither hashed nor merged, so each row is looked up.
 *
 * The update checks the state again, because an operator may discard a row even under the key's lease.
 */
const claimBehind = statement({
  parameters: ['ids', 'tokens', 'messageType', 'depth', 'limit', 'maxBytes', 'maxRetries'],
  prepared: true,
  writes: true,
  sql: (names, $) => `
WITH behind AS (
  SELECT b.*, h.lock_token AS token, h.locked_until_utc AS leased_until
  FROM unnest(${$.ids}::uuid[], ${$.tokens}::uuid[]) AS g (id, token)
  CROSS JOIN LATERAL (SELECT * FROM ${names.inbox} AS h WHERE h.id = g.id LIMIT 1) AS h
  CROSS JOIN LATERAL (
    SELECT id, sequence, bytes, row_number() OVER earlier AS place, bool_and(untried) OVER earlier AS unbroken
    FROM (
      SELECT i.id, i.sequence, octet_length(i.payload) AS bytes,
        i.message_type::text = ${$.messageType}::text AND i.state = ${PENDING} AND i.lost_leases = 0 AND i.last_error IS NULL
          AND (i.next_attempt_at_utc IS NULL OR i.next_attempt_at_utc <= now()) AS untried
      FROM ${names.inbox} AS i
      WHERE ${sameKey('i', 'h')} AND ${standing('i')} AND i.sequence > h.sequence
      ORDER BY i.sequence LIMIT ${$.depth}::bigint
    ) AS f WINDOW earlier AS (ORDER BY sequence)
  ) AS b
  WHERE b.unbroken AND h.lock_token = g.token AND h.locked_until_utc > clock_timestamp()
), chosen AS MATERIALIZED (
  SELECT *, false AS alone, false AS exhausted FROM (
    SELECT *, sum(bytes) OVER (ORDER BY place, sequence) AS bytes_so_far FROM behind
    ORDER BY place, sequence LIMIT ${$.limit}::bigint
  ) AS d WHERE bytes_so_far <= ${$.maxBytes}::bigint
), claimed AS (
  UPDATE ${names.inbox} AS i SET ${countAttempt($)}, lock_token = c.token, locked_until_utc = c.leased_until
  FROM chosen AS c WHERE i.id = ANY (ARRAY[c.id]) AND i.state = ${PENDING}
  RETURNING ${claimedColumns}
)
SELECT * FROM claimed ORDER BY sequence, id`,
});

/**
 * The CTE `due`: candidates from the ready index and the waiting index. SKIP LOCKED gives concurrent claims different
 * rows. Without MATERIALIZED the planner could run each LIMIT once per updated row.
 */
function lockDue(
  names: Names,
  $: Placeholders<(typeof DUE)[number]>,
  [probing, hasStart]: Search,
  candidates: string,
  sequence: string,
): string {
  const part = (due: string, order: string): string => `${candidates}
    AND ${due} AND (${$.source}::text IS NULL OR source::text = ${$.source}::text) AND ${laneIsActive(names, $, probing)}
  ORDER BY ${order} LIMIT ${$.limit}::bigint FOR UPDATE SKIP LOCKED`;
  // Without a start, rows that have no sequence count too. One condition for both cases could not use the index.
  const start = hasStart ? `${sequence} >= ${$.from}::bigint` : `${$.from}::bigint IS NULL`;
  const ready = `next_attempt_at_utc IS NULL AND ${start}`;
  const waited = probing && hasStart ? 'false' : 'next_attempt_at_utc <= now()';
  return `ready AS MATERIALIZED (${part(ready, sequence)}
), waited AS MATERIALIZED (${part(waited, 'next_attempt_at_utc')}
), due AS (SELECT * FROM ready UNION ALL SELECT * FROM waited)`;
}

function newLease($: Placeholders<'leaseMs'>): string {
  return `lock_token = gen_random_uuid(), locked_until_utc = clock_timestamp() + ${$.leaseMs}::float8 * interval '1 millisecond'`;
}

/** Not leased. That includes a row another program marked Processing without a lease, which would otherwise be stuck. */
function claimable(row: string, $: Placeholders<'joining'>): string {
  return `(${row}.state = ${PENDING} OR (${row}.state = ${PROCESSING} AND (${row}.locked_until_utc IS NULL OR ${row}.locked_until_utc <= now())))
    AND (NOT ${$.joining}::boolean OR (${row}.state = ${PENDING} AND ${row}.lost_leases = 0))`;
}

/** The CTE `chosen`: the first due row that must run alone, or else as many as the limits allow, but at least one. */
function choose($: Placeholders<'limit' | 'maxBytes' | 'maxRetries'>): string {
  const lostLease = `(state = ${PROCESSING} OR lost_leases > 0)`;
  return `chosen AS MATERIALIZED (
  SELECT * FROM (
    SELECT *, bool_or(${lostLease}) OVER () AS alone,
      state = ${PROCESSING} AND coalesce(retry_count >= final_attempt + ${ON_FAILED_TRIES},
        lost_leases > 0 AND retry_count > coalesce(${$.maxRetries}::int, max_retries)) AS exhausted,
      row_number() OVER (ORDER BY NOT ${lostLease}, sequence, id) AS place,
      sum(bytes) OVER (ORDER BY sequence, id) AS bytes_so_far
    FROM due
  ) AS d WHERE place = 1 OR (NOT alone AND place <= ${$.limit}::bigint AND bytes_so_far <= ${$.maxBytes}::bigint)
)`;
}

/** Touches no column that an index stores or filters on, so the update stays heap-only. */
function countAttempt($: Placeholders<'maxRetries'>): string {
  const expired = `pg_catalog.jsonb_build_object('attempt', i.retry_count, 'reason', '${LEASE_EXPIRED}', 'stack', NULL)`;
  return `state = ${PROCESSING}, max_retries = coalesce(${$.maxRetries}::int, i.max_retries),
    retry_count = CASE WHEN c.exhausted THEN i.retry_count ELSE ${oneMore('i.retry_count')} END,
    lost_leases = CASE WHEN i.state = ${PROCESSING} THEN ${oneMore('i.lost_leases')} ELSE i.lost_leases END,
    attempts = CASE WHEN i.state = ${PROCESSING} AND NOT c.exhausted THEN ${withAttempt(expired)} ELSE i.attempts END`;
}

/** JSON is read as text to bypass any type parser the application has installed. */
const claimedColumns = `i.id, i.lock_token, i.consumer, i.source, i.external_message_id, i.message_type,
    CASE WHEN c.exhausted THEN '' ELSE i.payload END AS payload, i.headers::text AS headers, i.correlation_id,
    i.partition_key, i.retry_count, i.max_retries, i.lost_leases, i.sequence, ${iso('i.created_at_utc')} AS created_at,
    i.final_attempt, i.last_error, i.attempts -> 0 ->> 'unavailable' AS was_unavailable,
    i.attempts -> 0 ->> 'throttles' AS throttles, c.bytes, c.alone, c.exhausted`;
