import type { DriverRow } from '../../../core/values.ts';
import { type FollowerQuery, LEASE_EXPIRED } from '../../../inbox/store/claim.ts';
import type { KeyLease } from '../../../inbox/store/keys.ts';
import { ON_FAILED_TRIES } from '../../../inbox/store/settle.ts';
import type { ClaimQuery } from '../../../inbox/store/taken.ts';
import { digestFrom, digestHex, digestOf } from '../digest.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { besides, reserving, taking, writing } from '../hints.ts';
import { literal, type Names } from '../names.ts';
import { atOneTime, atomically, free, idText, iso, now, oneMore } from '../sql.ts';
import { claimOrder, dueValues, findDue, inOrder, newLease } from './due.ts';
import { distinctKeys, frontOf, headOf, lockKeys } from './keys.ts';
import { lane } from './lanes.ts';
import { ofLastAttempt, withAttempt } from './settle.ts';
import { isNotHeld } from './tenants/limits.ts';
import { rowQueue, unlessTenants } from './tenants/ring.ts';
import { lockShares, queuedAt, shareValues } from './tenants/shares.ts';

/** Claims due messages that have no key, in one round trip. */
export async function claimUnkeyed(
  database: InboxDatabase,
  names: Names,
  query: ClaimQuery,
): Promise<readonly DriverRow[]> {
  const { shares, maxBytes, maxRetries = null } = query;
  const text = shares ? claimShares(names, query) : claimOldest(names, query);
  const search = shares ? shareValues(query, shares) : dueValues(query);
  return inOrder((await database.query(atOneTime(text), [...search, maxBytes, maxRetries])).rows);
}

const UNKEYED = { maxBytes: '@p6', maxRetries: '@p7' };

function claimOldest(names: Names, query: ClaimQuery): string {
  const columns =
    'i.[Id], i.[Sequence], i.[NextAttemptAtUtc], DATALENGTH(i.[Payload]) AS [Size], i.[State], i.[LostLeases]';
  const due = findDue(names, query, rowQueue, columns, claimable('i', query));
  return unlessTenants(names, rowQueue, `${claimFrom(names, query, due, newLease, UNKEYED)};`);
}

function claimShares(names: Names, query: ClaimQuery): string {
  const candidates = {
    queue: rowQueue,
    unleased: claimable('i', query),
    columns: 'i.[Id], i.[Sequence], i.[NextAttemptAtUtc], i.[CreatedAtUtc], i.[Attempts]',
    idType: 'UNIQUEIDENTIFIER',
    queuedAt: queuedAt('f'),
  };
  const due = `SELECT d.[Id], d.[Place] AS [Turn], DATALENGTH(m.[Payload]) AS [Size], m.[State], m.[LostLeases]
      FROM @due AS d INNER LOOP JOIN ${names.inbox} AS m ${taking} ON m.[Id] = d.[Id]`;
  return atomically(
    `${lockShares(names, query, candidates)}${claimFrom(names, query, due, newLease, UNKEYED)};`,
  );
}

/**
 * `KeyStatements.claimHeads`. The keys arrive in the order of the claim. Locked in that order, this claim could hold B and wait for
 * A while an ingest holds A and waits for B.
 */
export async function claimHeads(
  database: InboxDatabase,
  names: Names,
  query: ClaimQuery,
  keys: readonly KeyLease[],
): Promise<readonly DriverRow[]> {
  const { consumer, messageType, limit, maxBytes, maxRetries = null } = query;
  const due = `
      SELECT g.[turn] AS [Turn], h.[Id], h.[Sequence], h.[NextAttemptAtUtc], DATALENGTH(m.[Payload]) AS [Size], m.[State], m.[LostLeases], k.[LockToken] AS [Token], k.[LockedUntilUtc] AS [LeasedUntil]
      FROM OPENJSON(@p3) WITH ([key] CHAR(64), [token] UNIQUEIDENTIFIER, [turn] INT) AS g
      INNER LOOP JOIN ${names.keys} AS k ${writing} ON k.[KeyDigest] = ${digestFrom('g.[key]')} AND k.[LockToken] = g.[token]
      CROSS APPLY (${headOf(names, 'k.[KeyDigest]')}) AS h
      INNER LOOP JOIN ${names.inbox} AS m ${taking} ON m.[Id] = h.[Id]
      WHERE k.[LockedUntilUtc] > ${now} AND h.[LaneDigest] = ${lane}
        AND (h.[NextAttemptAtUtc] IS NULL OR h.[NextAttemptAtUtc] <= ${now}) AND ${besides(claimable('m', query))}
        AND ${isNotHeld(names, 'm.[Tenant]')}`;
  const text = claimFrom(names, query, due, keysLease, { maxBytes: '@p4', maxRetries: '@p5' });
  const values = [
    digestOf(consumer, messageType),
    limit,
    JSON.stringify(distinctKeys(keys).map((key, turn) => ({ ...key, turn }))),
    maxBytes,
    maxRetries,
  ];
  return inOrder(
    (await database.query(atomically(`${lockKeys(names, { list: '@p3' })}${atOneTime(text)};`), values)).rows,
  );
}

/** `ClaimStatements.claimFollowers`. A row that another session has locked ends its key's series, so that none passes it. */
export async function claimFollowers(
  database: InboxDatabase,
  names: Names,
  { heads, depth, limit, maxBytes, maxRetries }: FollowerQuery,
): Promise<readonly DriverRow[]> {
  const untried = `r.[LaneDigest] = h.[LaneDigest] AND m.[State] = 0 AND ISNULL(m.[LostLeases], 0) = 0 AND m.[LastError] IS NULL
          AND ISNULL(m.[Tenant], N'') = ISNULL(h.[Tenant], N'') AND (m.[NextAttemptAtUtc] IS NULL OR m.[NextAttemptAtUtc] <= ${now})`;
  const inKey = 'PARTITION BY k.[KeyDigest] ORDER BY r.[Sequence]';
  const chosen = `
  SELECT p.* FROM (
    SELECT b.*, 0 AS [Alone], ROW_NUMBER() OVER (ORDER BY b.[Depth], b.[Sequence]) AS [Place],
      SUM(b.[Size]) OVER (ORDER BY b.[Depth], b.[Sequence] ROWS UNBOUNDED PRECEDING) AS [SizeSoFar]
    FROM (
      SELECT r.[Id], r.[Sequence], DATALENGTH(m.[Payload]) AS [Size], k.[LockToken] AS [Token], k.[LockedUntilUtc] AS [LeasedUntil],
        ROW_NUMBER() OVER (${inKey}) AS [Depth],
        MIN(CASE WHEN ${untried} THEN 1 ELSE 0 END) OVER (${inKey} ROWS UNBOUNDED PRECEDING) AS [Unbroken]
      FROM OPENJSON(@p1) WITH ([key] CHAR(64), [token] UNIQUEIDENTIFIER, [id] UNIQUEIDENTIFIER) AS g
      INNER LOOP JOIN ${names.keys} AS k ${writing} ON k.[KeyDigest] = ${digestFrom('g.[key]')} AND k.[LockToken] = g.[token]
      INNER LOOP JOIN ${names.inbox} AS h ${taking} ON h.[Id] = g.[id]
      CROSS APPLY (${frontOf(names, 'k.[KeyDigest]', '@p2', ' AND r.[Sequence] > h.[Sequence]')}) AS r
      LEFT LOOP JOIN ${names.inbox} AS m ${reserving} ON m.[Id] = r.[Id]
      WHERE k.[LockedUntilUtc] > ${now}
    ) AS b WHERE b.[Unbroken] = 1
  ) AS p WHERE p.[Place] <= @p3 AND p.[SizeSoFar] <= @p4`;
  const text = `${countAttempt(names, chosen, keysLease, '@p5')}
WHERE ${besides('i.[State] = 0')};`;
  const keys = heads.map(({ consumer, source, partitionKey, lockToken, rowId }) => ({
    key: digestHex(consumer, source, partitionKey ?? ''),
    token: lockToken,
    id: rowId,
  }));
  const values = [JSON.stringify(keys), depth, limit, maxBytes, maxRetries ?? null];
  return inOrder((await database.query(atomically(`${lockKeys(names)}${text}`), values)).rows);
}

const keysLease = '[LockToken] = c.[Token], [LockedUntilUtc] = c.[LeasedUntil]';

function claimable(row: string, { joining }: ClaimQuery): string {
  return joining ? `${row}.[State] = 0 AND ISNULL(${row}.[LostLeases], 0) = 0` : free(row);
}

/**
 * Claims the first due row that must run alone, or else as many as the limits allow. A claim takes at least one. The loop
 * join reads the candidates once. The update checks each row again, so two workers never share one even if a lock was lost.
 * With shares, the candidates go by their `[Turn]`.
 */
function claimFrom(
  names: Names,
  query: ClaimQuery,
  due: string,
  lease: string,
  { maxBytes, maxRetries }: Record<'maxBytes' | 'maxRetries', string>,
): string {
  const lostLease = 'CASE WHEN f.[State] = 1 OR f.[LostLeases] > 0 THEN 1 ELSE 0 END';
  const order = query.shares ? 'f.[Turn]' : `${claimOrder(query, 'f.[Sequence]')}, f.[Id]`;
  const chosen = `
  SELECT p.* FROM (
    SELECT f.*, MAX(${lostLease}) OVER () AS [Alone],
      ROW_NUMBER() OVER (ORDER BY ${lostLease} DESC, ${order}) AS [Place],
      SUM(f.[Size]) OVER (ORDER BY ${order} ROWS UNBOUNDED PRECEDING) AS [SizeSoFar]
    FROM (${due}) AS f
  ) AS p WHERE ${query.joining ? '' : 'p.[Place] = 1 OR '}(p.[Alone] = 0 AND p.[Place] <= @p2 AND p.[SizeSoFar] <= ${maxBytes})`;
  return `${countAttempt(names, chosen, lease, maxRetries)}
WHERE ${besides(`i.[ProcessedAtUtc] IS NULL AND ${claimable('i', query)}`)}`;
}

/** The update of each row `i` that the query `chosen` names as `c`, up to its WHERE. */
function countAttempt(names: Names, chosen: string, lease: string, maxRetries: string): string {
  const exhausted = `i.[State] = 1 AND (i.[RetryCount] >= i.[FinalAttempt] + ${ON_FAILED_TRIES}
  OR (i.[FinalAttempt] IS NULL AND i.[LostLeases] > 0 AND i.[RetryCount] > COALESCE(${maxRetries}, i.[MaxRetries])))`;
  const entry = `JSON_MODIFY(${literal(JSON.stringify({ reason: LEASE_EXPIRED, stack: null }))}, '$.attempt', i.[RetryCount])`;
  // JSON_MODIFY leaves a null out.
  const expired = `JSON_MODIFY(${entry}, '$.waits', TRY_CONVERT(INT, ${ofLastAttempt('i', 'waits')}))`;
  return `
UPDATE i SET [State] = 1, [MaxRetries] = COALESCE(${maxRetries}, i.[MaxRetries]), ${lease},
  [RetryCount] = CASE WHEN x.[Exhausted] = 1 THEN i.[RetryCount] ELSE ${oneMore('i.[RetryCount]')} END,
  [LostLeases] = CASE WHEN i.[State] = 1 THEN ${oneMore('i.[LostLeases]')} ELSE ISNULL(i.[LostLeases], 0) END,
  [Attempts] = CASE WHEN i.[State] = 0 OR x.[Exhausted] = 1 THEN i.[Attempts] ELSE ${withAttempt(expired)} END
OUTPUT ${claimedColumns}, c.[Size] AS [bytes], c.[Alone] AS [alone], c.[Place] AS [place],
  CASE WHEN x.[Exhausted] = 1 THEN N'' ELSE inserted.[Payload] END AS [payload], x.[Exhausted] AS [exhausted]
FROM (${chosen}
) AS c
INNER LOOP JOIN ${names.inbox} AS i ${taking} ON i.[Id] = c.[Id]
CROSS APPLY (SELECT IIF(${exhausted}, 1, 0) AS [Exhausted]) AS x`;
}

const claimedColumns = `${idText('inserted.[Id]')} AS [id], ${idText('inserted.[LockToken]')} AS [lock_token],
  ISNULL(inserted.[Consumer], N'') AS [consumer], inserted.[Source] AS [source], inserted.[ExternalMessageId] AS [external_message_id],
  inserted.[MessageType] AS [message_type], inserted.[Headers] AS [headers],
  inserted.[CorrelationId] AS [correlation_id], inserted.[PartitionKey] AS [partition_key], inserted.[Tenant] AS [tenant],
  inserted.[RetryCount] AS [retry_count], inserted.[MaxRetries] AS [max_retries], inserted.[LostLeases] AS [lost_leases],
  inserted.[Replays] AS [replays], inserted.[FinalAttempt] AS [final_attempt], inserted.[LastError] AS [last_error],
  CASE WHEN ISJSON(inserted.[Attempts]) = 1 THEN JSON_VALUE(inserted.[Attempts], '$[0].unavailable') END AS [was_unavailable],
  CASE WHEN ISJSON(inserted.[Attempts]) = 1 THEN JSON_VALUE(inserted.[Attempts], '$[0].throttles') END AS [throttles],
  ${ofLastAttempt('inserted', 'waits')} AS [waits], CASE WHEN inserted.[NextAttemptAtUtc] IS NULL THEN 0 ELSE 1 END AS [waited],
  CONVERT(NVARCHAR(20), inserted.[Sequence]) AS [sequence], ${iso('inserted.[CreatedAtUtc]')} AS [created_at]`;
