import { NOT_YET_PATTERN } from '../../../core/not-yet.ts';
import { justDueSeconds, retiredDays, turnSeconds, waitsSearch } from '../../../operations/reading/status.ts';
import { by, dirty, type FilteredIndex, rowsIn, seek } from '../hints.ts';
import { keptDueSince } from '../inbox/settle.ts';
import { binary, type Names } from '../names.ts';
import { free, isKeyedJob, iso, now, paused } from '../sql.ts';
import { inboxDueFirst, retrying } from './samples.ts';
import { age, keyedRows, scanLimit, tried, waits } from './shared.ts';
import { blockedKeys, laneState, looseScan } from './status-parts.ts';

/** When the head of the key `i` was created. */
const ofHead = (names: Names): string =>
  `(SELECT TOP (1) r.[CreatedAtUtc] FROM ${keyedRows(names, seek)} AND r.[KeyDigest] = i.[KeyDigest] AND r.[Sequence] = i.[HeadSequence])`;

/** Inbox lanes. A type that is only ever parked behind other types is found among the first keyed rows. */
export function inboxLanes(names: Names): string {
  const scan = (index: FilteredIndex, type: string, order: string, since = order): string =>
    `SELECT TOP (1) @next = i.[LaneDigest], @consumer = i.[Consumer], @type = i.[${type}], @since = ${since}
  FROM ${rowsIn(names, index, 'i', by)} AND i.[LaneDigest] > @place ORDER BY i.[LaneDigest], ${order};`;
  // The index of Failed rows is on the lane's texts, not its digest.
  const failed = (after: string): string =>
    `SELECT TOP (1) @next = t.[LaneDigest], @consumer = t.[Consumer], @type = t.[MessageType]
  FROM ${rowsIn(names, 'inbox_index_failed', 't', by)} AND ${after} ORDER BY t.[Consumer], t.[MessageType];`;
  const probes = [
    `${failed('t.[Consumer] = @consumer AND t.[MessageType] > @type')}\n  IF @next IS NULL ${failed('t.[Consumer] > @consumer')}`,
    scan('inbox_index_ready', 'MessageType', 'i.[Sequence]', 'i.[CreatedAtUtc]'),
    scan('inbox_index_waiting', 'MessageType', 'i.[NextAttemptAtUtc]'),
    scan('keys_index_due', 'HeadType', 'i.[HeadSequence]', ofHead(names)),
    scan('keys_index_waiting', 'HeadType', 'i.[NextAttemptAtUtc]'),
  ];
  return `
DECLARE @lanes TABLE ([Consumer] NVARCHAR(200) NULL, [MessageType] NVARCHAR(200) NOT NULL, [Known] BIT NOT NULL, [Since] DATETIMEOFFSET NULL);
DECLARE @place BINARY(32), @next BINARY(32), @consumer NVARCHAR(200) = N'', @type NVARCHAR(200) = N'', @since DATETIMEOFFSET, @found INT;
${probes.map((probe) => looseScan('0x', probe, '@consumer, @type')).join('\n')}
INSERT INTO @lanes SELECT MIN(s.[Consumer]), MIN(s.[MessageType]), 0, NULL FROM (
  SELECT TOP (${scanLimit}) r.[LaneDigest], r.[Consumer], r.[MessageType] FROM ${keyedRows(names)}
) AS s GROUP BY s.[LaneDigest];
INSERT INTO @lanes SELECT n.[Consumer], n.[MessageType], 1, NULL FROM ${names.inboxLanes} AS n
WHERE n.[LastClaimAtUtc] > DATEADD(day, -${retiredDays}, ${now}) OR ${paused('n')};
SELECT ISNULL(l.[Consumer], N'') AS [consumer], l.[MessageType] AS [message_type], l.[Known] AS [known], ${age('l.[Since]')} AS [age] FROM @lanes AS l;`;
}

/** Why the row `m` of `inboxDueFirst` waits. Null for a retry, for a broken schedule, and if its time has come. */
const whyItWaits = `CASE WHEN m.[Waits] = 0 THEN NULL WHEN NOT (${tried('m')}) THEN 'scheduled'
      WHEN m.[LastError] LIKE N'${NOT_YET_PATTERN}' THEN 'not yet' END`;

/**
 * The row `i` is parked behind the head of the key `k`, which waits or has only just become due. A replayed row has a due
 * time, and is left out because its creation says nothing about its wait.
 */
const behindWaitingHead = `k.[Blocked] = 0 AND k.[HeadSequence] <> i.[Sequence] AND i.[NextAttemptAtUtc] IS NULL
      AND k.[NextAttemptAtUtc] > DATEADD(second, -${justDueSeconds}, ${now})`;

/** 1 if the row `i` is not the next to run of the key `k`. A key may lack its row until maintenance repairs it. */
const isParked = 'CASE WHEN k.[Blocked] = 0 AND k.[HeadSequence] = i.[Sequence] THEN 0 ELSE 1 END';

/** 1 if it is scheduled too, which only a job with a `jobKey` can be. */
const parkedJob = `i.[Scheduled] * ${isParked}`;

/** `LEAST`, which needs SQL Server 2022. */
function earlier(one: string, other: string): string {
  return `CASE WHEN ${one} IS NULL OR ${other} < ${one} THEN ${other} ELSE ${one} END`;
}

/** The head of the key `k` has another type than the row `i`, and is not just taking its turn. */
const behindOtherType = `k.[LaneDigest] <> i.[LaneDigest]
      AND (k.[Blocked] = 1 OR k.[NextAttemptAtUtc] IS NOT NULL OR i.[CreatedAtUtc] < DATEADD(second, -${turnSeconds}, ${now}))`;

/**
 * Fills `@keyed` with the rows that may be parked. One bounded scan serves all lanes, because the index is ordered by key.
 * Jobs with a `jobKey` can wait for months, and then fill that scan. So it then adds the rows behind each lane's first
 * waiting, blocked and due keys, where jobs can crowd out only the keys of their own type that are due after them.
 */
function keyedSample(
  names: Names,
  limit: number,
  rows: (index: FilteredIndex) => string,
  failed: string,
): string {
  const values = `r.[LaneDigest], r.[KeyDigest], r.[Sequence], r.[CreatedAtUtc], r.[NextAttemptAtUtc], IIF(${isKeyedJob('r')}, 1, 0) AS [IsJob],
  IIF(${waits('r')} AND NOT ${tried('r')}, 1, 0) AS [Scheduled]`;
  const insert =
    'INSERT INTO @keyed ([LaneDigest], [KeyDigest], [Sequence], [CreatedAtUtc], [NextAttemptAtUtc], [IsJob], [Scheduled], [Sampled])';
  const first = (head: string, from: string, order: string): string =>
    `SELECT * FROM (SELECT TOP (${waitsSearch}) i.[KeyDigest], ${head} AS [Head] FROM ${from} ORDER BY ${order}) AS s`;
  return `
DECLARE @keyed TABLE ([LaneDigest] BINARY(32) NOT NULL, [KeyDigest] BINARY(32) NOT NULL, [Sequence] BIGINT NULL,
  [CreatedAtUtc] DATETIMEOFFSET NULL, [NextAttemptAtUtc] DATETIMEOFFSET NULL, [IsJob] INT NOT NULL,
  [Scheduled] INT NOT NULL, [Sampled] INT NOT NULL);
DECLARE @sampled INT;
${insert}
SELECT TOP (${limit}) ${values}, 1 FROM ${keyedRows(names)};
SET @sampled = @@ROWCOUNT;
IF @sampled = ${limit}
${insert}
SELECT TOP (${limit}) b.[LaneDigest], b.[KeyDigest], b.[Sequence], b.[CreatedAtUtc], b.[NextAttemptAtUtc], b.[IsJob], b.[Scheduled], 0
FROM @lanes AS l CROSS APPLY (
  ${first('i.[HeadSequence]', rows('keys_index_waiting'), 'i.[NextAttemptAtUtc]')}
  UNION ALL ${first('i.[Sequence]', `${failed} AND i.[BlocksKey] = 1`, 'i.[Id]')}
  UNION ALL ${first('i.[HeadSequence]', rows('keys_index_due'), 'i.[HeadSequence]')}
) AS f CROSS APPLY (
  SELECT TOP (${limit}) ${values} FROM ${keyedRows(names, seek)} AND r.[KeyDigest] = f.[KeyDigest] AND r.[Sequence] > f.[Head]
  ORDER BY r.[Sequence]
) AS b;`;
}

/** The figures of the lanes `@p1`. Every scan is bounded. */
export function inboxStatus(names: Names, backlogRows: number): string {
  const rows = (index: FilteredIndex, next?: '<=' | '>'): string =>
    `${rowsIn(names, index, 'i', by)} AND i.[LaneDigest] = l.[LaneDigest]${next ? ` AND i.[NextAttemptAtUtc] ${next} ${now}` : ''}`;
  const counted = (from: string, unleased: string, claimed: string, limit: number): string => `(
  SELECT ISNULL(SUM(s.[Free]), 0) AS [Free], ISNULL(SUM(1 - s.[Free]), 0) AS [Busy], ISNULL(SUM(s.[Free] * s.[Claimed]), 0) AS [Expired]
  FROM (SELECT TOP (${limit}) IIF(${unleased}, 1, 0) AS [Free], IIF(${claimed}, 1, 0) AS [Claimed] FROM ${from}) AS s
)`;
  const freeKey = `i.[LockedUntilUtc] <= ${now}`;
  // A row that another program ended stays in these indexes until maintenance completes it.
  const ofRows = (from: string) =>
    counted(`${from} AND i.[State] < 2`, free('i'), 'i.[State] = 1', backlogRows);
  const ofKeys = (from: string, limit = backlogRows) =>
    counted(from, freeKey, 'i.[LockToken] IS NOT NULL', limit);
  const oldest = (from: string, unleased: string, order = 'i.[NextAttemptAtUtc]', since = order): string =>
    `SELECT * FROM (SELECT TOP (1) ${since} AS [Since] FROM ${from} AND ${unleased} ORDER BY ${order}) AS s`;
  // The index is on the texts. `rows` adds the digest, which tells apart types that differ only in case.
  const failed = `${rows('inbox_index_failed')} AND i.[Consumer] = ${binary('l.[Consumer]')} AND i.[MessageType] = ${binary('l.[MessageType]')}`;
  return `
DECLARE @lanes TABLE ([LaneDigest] BINARY(32) NOT NULL PRIMARY KEY, [Consumer] NVARCHAR(200) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL);
INSERT INTO @lanes SELECT CONVERT(BINARY(32), g.[digest], 2), g.[consumer], g.[messageType]
FROM OPENJSON(@p1) WITH ([digest] CHAR(64), [consumer] NVARCHAR(200), [messageType] NVARCHAR(200)) AS g;${keyedSample(names, backlogRows, rows, failed)}
SELECT l.[Consumer] AS [consumer], l.[MessageType] AS [message_type],
  ready_rows.[Free] AS [ready_due], ready_rows.[Busy] AS [ready_busy], due_rows.[Free] AS [come_due],
  due_rows.[Busy] AS [come_busy], timed.[Waiting] AS [waiting],
  ready_keys.[Free] AS [keys_due], ready_keys.[Busy] AS [keys_busy], due_keys.[Free] AS [keys_come],
  due_keys.[Busy] AS [keys_come_busy],
  ready_rows.[Expired] + due_rows.[Expired] + ready_keys.[Expired] + due_keys.[Expired] AS [expired],
  waiting_keys.[Free] AS [keys_waiting], waiting_keys.[Busy] AS [keys_waiting_busy],
  ISNULL(parked_rows.[Parked], 0) AS [parked], ISNULL(parked_rows.[Seen], 0) AS [parked_seen],
  parked_rows.[HeldUp] AS [held_up], failed_rows.[Failed] AS [failed],
  ${blockedKeys(`i.[BlocksKey] FROM ${failed}`)} AS [blocked],
  ${age(earlier('oldest_due.[Since]', 'timed.[KeptSince]'))} AS [oldest_due_seconds], ${age('lane_row.[LastClaimAtUtc]')} AS [last_claim_seconds],
  CASE WHEN lane_row.[ThrottledUntilUtc] > ${now} THEN ${iso('lane_row.[ThrottledUntilUtc]')} END AS [throttled_until],
  lane_row.[ThrottledReason] AS [throttled_reason], lane_row.[StartLog] AS [start_log],
  timed.[Scheduled] AS [waits_scheduled], timed.[NotYet] AS [waits_not_yet],
  parked_rows.[Jobs] AS [waits_parked], ${iso(earlier('timed.[NextAt]', 'parked_rows.[NextAt]'))} AS [waits_next_at],
  timed.[Retries] AS [retries], ${age('parked_rows.[HeldSince]')} AS [held_seconds],
  failed_rows.[Missed] AS [on_failed_missed], ${laneState}
FROM @lanes AS l
LEFT JOIN ${names.inboxLanes} AS lane_row ON lane_row.[LaneDigest] = l.[LaneDigest]
CROSS APPLY ${ofRows(rows('inbox_index_ready'))} AS ready_rows
CROSS APPLY ${ofRows(rows('inbox_index_waiting', '<='))} AS due_rows
CROSS APPLY ${ofKeys(rows('keys_index_due'))} AS ready_keys
CROSS APPLY ${ofKeys(rows('keys_index_waiting', '<='))} AS due_keys
CROSS APPLY ${ofKeys(rows('keys_index_waiting', '>'), scanLimit)} AS waiting_keys
CROSS APPLY (
  SELECT ISNULL(SUM(t.[Waits] * (1 - t.[Keyed])), 0) AS [Waiting], ISNULL(SUM(t.[Retrying]), 0) AS [Retries],
    SUM(IIF(t.[Why] = 'scheduled', 1, 0)) AS [Scheduled], SUM(IIF(t.[Why] = 'not yet', 1, 0)) AS [NotYet],
    MIN(CASE WHEN t.[Why] IS NOT NULL THEN t.[NextAttemptAtUtc] END) AS [NextAt], MIN(t.[KeptSince]) AS [KeptSince]
  FROM (
    SELECT m.[Waits], m.[Keyed], m.[NextAttemptAtUtc], ${whyItWaits} AS [Why],
      CASE WHEN ${retrying('inbox', 'm')} THEN 1 ELSE 0 END AS [Retrying], ${keptDueSince('m')} AS [KeptSince]
    FROM ${inboxDueFirst(names, 'l.[LaneDigest]', scanLimit)} AS m
  ) AS t
) AS timed
CROSS APPLY (
  SELECT COUNT(*) AS [Failed], ISNULL(SUM(s.[BlocksKey]), 0) AS [Blocked], COUNT(s.[FinalAttempt]) AS [Missed] FROM (
    SELECT TOP (${scanLimit}) i.[FinalAttempt], CONVERT(INT, ISNULL(i.[BlocksKey], 0)) AS [BlocksKey] FROM ${failed}
  ) AS s
) AS failed_rows
LEFT JOIN (
  SELECT i.[LaneDigest], SUM(${isParked}) AS [Parked],
    SUM(CASE WHEN ${behindOtherType} THEN 1 ELSE 0 END) AS [HeldUp],
    SUM(${parkedJob}) AS [Jobs], MIN(CASE WHEN ${parkedJob} = 1 THEN i.[NextAttemptAtUtc] END) AS [NextAt],
    IIF(MAX(i.[Sampled] * (1 - i.[IsJob])) = 1, @sampled, SUM(1 - i.[Sampled])) AS [Seen],
    MIN(CASE WHEN ${behindWaitingHead} THEN i.[CreatedAtUtc] END) AS [HeldSince]
  FROM (
    SELECT s.[LaneDigest], s.[KeyDigest], s.[Sequence], s.[CreatedAtUtc], s.[NextAttemptAtUtc], s.[IsJob],
      MAX(s.[Scheduled]) AS [Scheduled], MAX(s.[Sampled]) AS [Sampled]
    FROM @keyed AS s GROUP BY s.[LaneDigest], s.[KeyDigest], s.[Sequence], s.[CreatedAtUtc], s.[NextAttemptAtUtc], s.[IsJob]
  ) AS i
  LEFT JOIN ${names.keys} AS k ${dirty} ON k.[KeyDigest] = i.[KeyDigest]
  GROUP BY i.[LaneDigest]
) AS parked_rows ON parked_rows.[LaneDigest] = l.[LaneDigest]
CROSS APPLY (SELECT MIN(t.[Since]) AS [Since] FROM (
  ${oldest(rows('inbox_index_ready'), free('i'), 'i.[Sequence]', 'i.[CreatedAtUtc]')}
  UNION ALL ${oldest(rows('inbox_index_waiting', '<='), free('i'))}
  UNION ALL ${oldest(rows('keys_index_due'), freeKey, 'i.[HeadSequence]', ofHead(names))}
  UNION ALL ${oldest(rows('keys_index_waiting', '<='), freeKey)}
) AS t) AS oldest_due;`;
}
