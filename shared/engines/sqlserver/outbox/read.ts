import { Buffer } from 'node:buffer';
import type { DriverRow } from '../../../core/values.ts';
import type { Exclusive } from '../../../outbox/store/exclusive.ts';
import type { OutboxReads } from '../../../outbox/store/on-engine.ts';
import type { LaneLease, ReadRequest } from '../../../outbox/store/store.ts';
import type { Database } from '../driver/database.ts';
import { besides, committed, dirty, looking, taking } from '../hints.ts';
import type { Names } from '../names.ts';
import { atomically, bucketsIn, idsOf, idText, now, paused } from '../sql.ts';
import { fence, fenced } from './fence.ts';
import { behindBlocker, findBlockers, KEY, keyRows, sameKey } from './keys.ts';
import { bucketRows, dueRanges, earliest, isDue } from './predicates.ts';

/** How many due rows of a bucket one batch searches for more followers of a blocked key. */
const SCAN = 2_000;

/**
 * Parks the blocked rows that a read met, and other rows of their keys nearby, so that later reads don't pay for them.
 * `@p4` is a list of `{ b: bucket, s: first sequence to search }`, `@p5` a list of `{ id, k: key }`.
 */
function parkSql(names: Names): string {
  return `${atomically(`${fence(names)}
DECLARE @met TABLE ([Id] UNIQUEIDENTIFIER NOT NULL, [PartitionKey] ${KEY} NOT NULL);
INSERT INTO @met ([Id], [PartitionKey])
SELECT j.[Id], j.[Key] FROM OPENJSON(@p5) WITH ([Id] UNIQUEIDENTIFIER '$.id', [Key] NVARCHAR(200) '$.k') AS j;${findBlockers(names, '@met')}
INSERT INTO @met ([Id], [PartitionKey])
SELECT n.[Id], n.[PartitionKey]
FROM OPENJSON(@p4) WITH ([Bucket] TINYINT '$.b', [First] BIGINT '$.s') AS f
CROSS APPLY (
  SELECT TOP (${SCAN}) o.[Id], o.[PartitionKey] FROM ${bucketRows(names, '@p1', 'f.[Bucket]', 0)}
    AND o.[NextAttemptAtUtc] IS NULL AND o.[Sequence] >= f.[First]
  ORDER BY o.[Sequence]
) AS n
WHERE EXISTS (SELECT 1 FROM @keys AS k WHERE ${sameKey('k', 'n')});
UPDATE o SET [Parked] = 1, [BlocksKey] = 0
FROM @met AS t INNER JOIN @keys AS k ON ${sameKey('k', 't')}
INNER LOOP JOIN ${names.outbox} AS o ${taking} ON o.[Id] = t.[Id]
WHERE ${fenced('o.[State] IN (0, 1) AND o.[Parked] = 0')} AND ${besides(behindBlocker)};
DECLARE @count INT = @@ROWCOUNT;`)}
SELECT @count AS [count];`;
}

/**
 * Reads the earliest due messages of leased buckets, and writes nothing. `@p2` is a list of `{ b: bucket, q: quota }`,
 * `@p6` the ids that are already under way. The quotas add up to more than the limit, which keeps the buckets abreast.
 */
function readSql(names: Names): string {
  const ranges = dueRanges(names, '@p1', 'l.[Bucket]').map(
    ({ from, order }) => `
  SELECT * FROM (SELECT TOP (l.[Quota]) o.[Id], o.[Bucket], o.[Sequence], o.[PartitionKey] FROM ${from}
    AND NOT EXISTS (SELECT 1 FROM @except AS e WHERE e.[Id] = o.[Id]) ORDER BY ${order}) AS x`,
  );
  const from = `OPENJSON(@p2) WITH ([Bucket] TINYINT '$.b', [Quota] INT '$.q') AS l CROSS APPLY (${ranges.join('\n  UNION ALL')}
) AS o WHERE ${laneReadable(names)}`;
  return `
DECLARE @except TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
INSERT INTO @except ([Id]) SELECT DISTINCT d.[id] FROM ${idsOf('@p6')};${choose(names, from)}${findMissed(names)}${messages(names)}`;
}

/** Reads the messages with the ids `@p6`, if they are due and in the buckets `@p2`. */
function readOnlySql(names: Names): string {
  const from = `(SELECT DISTINCT d.[id] FROM ${idsOf('@p6')}) AS g
INNER LOOP JOIN ${names.outbox} AS o ${taking} ON o.[Id] = g.[id]
WHERE ${besides(`o.[Destination] = @p1 AND o.[State] IN (0, 1) AND o.[Parked] = 0 AND ${isDue}`)}
  AND o.[Bucket] IN ${bucketsIn('@p2')} AND ${laneReadable(names)}`;
  return `${choose(names, from)}${messages(names)}`;
}

/**
 * Picks up to `@p3` due rows of the buckets `@p2`, without the ids `@p4` and their keys: from one end, or from one random
 * bucket. A keyed row gives way to the first row of its key. That look neither waits nor skips: if it
 * names a locked or uncommitted row, the read that follows drops it. `@p5` is the sequence to start from, if any.
 */
function sampleSql(names: Names, { sample, from }: ReadRequest): string {
  const start = from ? ` AND o.[Sequence] ${sample === 'oldest' ? '>=' : '<='} CONVERT(BIGINT, @p5)` : '';
  const [random, direction] = [sample === 'random', sample === 'oldest' ? 'ASC' : 'DESC'];
  const allowed = `NOT EXISTS (SELECT 1 FROM @except AS e WHERE e.[Id] = o.[Id] OR (${sameKey('e', 'o')}))${start}`;
  const ranges = dueRanges(names, '@p1', 'l.[Bucket]').map(({ from, order }) => ({
    from: `${from} AND ${allowed}`,
    order,
  }));
  const ends = ranges.map(
    ({ from, order }) => `
  SELECT * FROM (SELECT TOP (@p3) o.[Id], o.[Sequence], o.[PartitionKey] FROM ${from}
    ORDER BY ${random ? 'NEWID()' : `${order} ${direction}`}) AS x`,
  );
  const firstOfKey = (hint: string): string => `
  UPDATE k SET [Id] = ISNULL((SELECT TOP (1) b.[Id] FROM ${dueOfKey(names, hint)}
    AND b.[Sequence] < ISNULL(k.[Sequence], 9223372036854775807) ORDER BY b.[Sequence]), k.[Id]) FROM @picked AS k;`;
  const notEmpty = ranges.map(({ from }) => `EXISTS (SELECT 1 FROM ${from})`).join(' OR ');
  return `
DECLARE @except TABLE ([Id] UNIQUEIDENTIFIER NOT NULL, [PartitionKey] ${KEY} NULL);
INSERT INTO @except ([Id], [PartitionKey])
SELECT d.[id], o.[PartitionKey] FROM ${idsOf('@p4')} LEFT LOOP JOIN ${names.outbox} AS o ${taking} ON o.[Id] = d.[id];
DECLARE @buckets TABLE ([Bucket] TINYINT NOT NULL);
INSERT INTO @buckets ([Bucket])
SELECT ${random ? 'TOP (1) ' : ''}l.[Bucket] FROM OPENJSON(@p2) WITH ([Bucket] TINYINT '$') AS l${random ? ` WHERE ${notEmpty} ORDER BY NEWID()` : ''};
DECLARE @picked TABLE ([Id] UNIQUEIDENTIFIER NOT NULL, [Sequence] BIGINT NULL, [PartitionKey] ${KEY} NULL);
INSERT INTO @picked ([Id], [Sequence], [PartitionKey])
SELECT TOP (@p3) c.[Id], c.[Sequence], c.[PartitionKey] FROM @buckets AS l CROSS APPLY (${ends.join('\n  UNION ALL')}
) AS c ORDER BY ${random ? 'NEWID()' : `c.[Sequence] ${direction}`};${byVersions(firstOfKey, dirty)}
SELECT DISTINCT ${idText('k.[Id]')} AS [id] FROM @picked AS k;`;
}

/** Puts the first `@p3` rows in `@read`, and their keys in `@keys`. */
function choose(names: Names, from: string): string {
  return `
DECLARE @read TABLE ([Id] UNIQUEIDENTIFIER NOT NULL INDEX [ById], [Bucket] TINYINT NOT NULL, [Sequence] BIGINT NULL, [PartitionKey] ${KEY} NULL);
INSERT INTO @read ([Id], [Bucket], [Sequence], [PartitionKey])
SELECT TOP (@p3) o.[Id], o.[Bucket], o.[Sequence], o.[PartitionKey] FROM ${from}
ORDER BY ${earliest('o')};${findBlockers(names, '@read')}`;
}

/** A paused lane returns nothing. An unavailable one returns rows only to the holder of the probe `@p5`. */
function laneReadable(names: Names): string {
  return `NOT EXISTS (
  SELECT 1 FROM ${names.lanes} AS p ${committed} WHERE p.[Destination] = @p1 AND (${paused('p')}
    OR (p.[UnavailableUntilUtc] IS NOT NULL AND (p.[ProbeToken] IS NULL OR @p5 IS NULL
      OR p.[ProbeToken] <> CONVERT(UNIQUEIDENTIFIER, @p5) OR p.[ProbeUntilUtc] <= ${now}))))`;
}

/**
 * Finds each key's first due row that the read does not have. A scan is not a snapshot: it can skip r1 while its producer
 * commits, and then meet r2. By that time r1 is committed, so a second look finds it.
 */
function findMissed(names: Names): string {
  const look = (hint: string): string => `
  UPDATE k SET [Missed] = (SELECT TOP (1) b.[Sequence] FROM ${dueOfKey(names, hint)} AND b.[Sequence] IS NOT NULL
    AND NOT EXISTS (SELECT 1 FROM @read AS r WHERE r.[Id] = b.[Id]) AND NOT EXISTS (SELECT 1 FROM @except AS e WHERE e.[Id] = b.[Id])
    ORDER BY b.[Sequence]) FROM @keys AS k;`;
  return byVersions(look, looking);
}

/** The FROM and WHERE for the rows `b` of key `k` that are Pending and have no delay. A producer's new row is one of these. */
function dueOfKey(names: Names, hint: string): string {
  return `${keyRows(names, hint)}
    AND b.[Parked] = 0 AND b.[State] = 0 AND b.[BlocksKey] = 0 AND b.[NextAttemptAtUtc] IS NULL`;
}

/**
 * Runs a look on row versions if they are on. It then also sees a row that an open script has ended or deleted, and may
 * yet roll back. Without them it would wait for producers, so it uses the hint `otherwise`.
 */
function byVersions(look: (hint: string) => string, otherwise: string): string {
  return `
IF 1 = (SELECT [is_read_committed_snapshot_on] FROM sys.databases WHERE [database_id] = DB_ID())${look(committed)}
ELSE${look(otherwise)}`;
}

/**
 * Returns `@read` with its payloads. A payload beyond `@p4` bytes comes as null, counting one byte per UTF-16 code unit.
 * `id` is null for a row that another session has locked or changed. `blocked` is 1 behind a blocker, 0 if the key has a
 * blocker further on or the row is one, and null if the key has none.
 */
function messages(names: Names): string {
  const order = `ORDER BY ${earliest('r')}`;
  return `
SELECT ${idText('o.[Id]')} AS [id], o.[MessageType] AS [message_type], o.[Headers] AS [headers],
  o.[CorrelationId] AS [correlation_id], r.[PartitionKey] AS [partition_key], o.[Tenant] AS [tenant], r.[Bucket] AS [bucket],
  CONVERT(NVARCHAR(20), r.[Sequence]) AS [sequence], o.[RetryCount] AS [retry_count], o.[MaxRetries] AS [max_retries],
  CASE WHEN k.[Id] IS NOT NULL THEN IIF(${behindBlocker}, 1, 0) END AS [blocked], IIF(k.[Missed] <= r.[Sequence], 1, 0) AS [overtakes],
  CASE WHEN SUM(DATALENGTH(o.[Payload]) / 2) OVER (${order} ROWS UNBOUNDED PRECEDING) <= @p4
    OR COUNT(o.[State]) OVER (${order} ROWS UNBOUNDED PRECEDING) = 1 THEN o.[Payload] END AS [payload]
FROM @read AS r
LEFT LOOP JOIN ${names.outbox} AS o ${taking} ON o.[Id] = r.[Id] AND ${besides('o.[State] IN (0, 1) AND o.[Parked] = 0')}
LEFT JOIN @keys AS k ON ${sameKey('k', 'r')}
${order};`;
}

/** Drops the rows that another session has locked, and the later rows of their keys, which must not be published first. */
function withoutLocked(rows: readonly DriverRow[]): readonly DriverRow[] {
  const lockedKeys = new Set<unknown>();
  return rows.filter(({ id, partition_key: key }) => {
    if (id === null && key !== null) lockedKeys.add(key);
    return id !== null && !lockedKeys.has(key);
  });
}

/** Reads never overlap a settle of the same lease: without a snapshot, they could see a key's later row unparked but not the earlier one. */
export function outboxReads(database: Database, names: Names, exclusive: Exclusive): OutboxReads {
  const all = readSql(names);
  const only = readOnlySql(names);
  const park = parkSql(names);

  const read = async (
    text: string,
    lease: LaneLease,
    { limit, maxBytes, probe }: ReadRequest,
    [buckets, ids]: readonly [readonly unknown[], readonly string[]],
  ): Promise<readonly DriverRow[]> => {
    const [wanted, named] = [JSON.stringify(buckets), JSON.stringify(ids)];
    const values = [lease.destination, wanted, limit, maxBytes, probe?.token ?? null, named];
    return await exclusive.run(lease.token, async () =>
      fitting(withoutLocked((await database.query(text, values)).rows), maxBytes),
    );
  };

  return {
    due(lease, request, quotas) {
      const buckets = quotas.map(({ bucket, quota }) => ({ b: bucket, q: quota }));
      return read(all, lease, request, [buckets, request.except ?? []]);
    },

    only: (lease, request, ids) => read(only, lease, request, [lease.buckets, ids]),

    async sample({ destination, buckets }, request) {
      const { except = [], limit, from } = request;
      const values = [destination, JSON.stringify(buckets), limit, JSON.stringify(except)];
      const { rows } = await database.query(sampleSql(names, request), from ? [...values, from] : values);
      return rows.map((row) => row['id'] as string);
    },

    async park({ destination, token }, { messages, buckets }) {
      const { rows } = await database.query(park, [
        destination,
        JSON.stringify(buckets.map(({ bucket }) => bucket)),
        token,
        JSON.stringify(buckets.map(({ bucket, lowest }) => ({ b: bucket, s: lowest }))),
        JSON.stringify(messages.map(({ id, partitionKey }) => ({ id, k: partitionKey }))),
      ]);
      return Number(rows[0]?.['count'] ?? 0);
    },
  };
}

/** Enforces the byte limit exactly. The server only knows the size in UTF-16. */
function fitting(rows: readonly DriverRow[], maxBytes: number): readonly DriverRow[] {
  let sum = 0;
  return rows.map((row, index) => {
    const bytes = Buffer.byteLength((row['payload'] as string | null) ?? '');
    sum += bytes;
    return { ...row, bytes, payload: sum <= maxBytes || index === 0 ? row['payload'] : null };
  });
}
