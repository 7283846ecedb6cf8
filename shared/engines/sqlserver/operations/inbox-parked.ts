/** The questions of `status` about the inbox's parked messages. */
import { busySearch, waitsSearch } from '../../../operations/port/figures.ts';
import { justDueSeconds, turnSeconds } from '../../../operations/reading/status.ts';
import { dirty, seek } from '../hints.ts';
import type { Names } from '../names.ts';
import { atOneTime, isKeyedJob, iso, now } from '../sql.ts';
import { age, flag, keyedRows, tried, waits } from './shared.ts';
import { failedOfLane, givenQueues, givenTypes, ofLane, ofQueue, typeColumns } from './status-parts.ts';

/**
 * The row `i` is parked behind the head of the key `k`, which waits or has only just become due. A replayed row has a due
 * time, and is left out because its creation says nothing about its wait.
 */
const behindWaitingHead = `k.[Blocked] = 0 AND k.[HeadSequence] <> i.[Sequence] AND i.[NextAttemptAtUtc] IS NULL
      AND k.[NextAttemptAtUtc] > DATEADD(second, -${justDueSeconds}, ${now})`;

/** The row `r` could run, were it the head of its key. A `jobKey` has no queue, however long its job runs. */
const couldRun = `r.[State] = 0 AND ISNULL(r.[NextAttemptAtUtc], ${now}) <= ${now} AND NOT ${isKeyedJob('r')}`;

/** The row `i` waits only for the running head of the key `k`. */
const behindRunningHead = `k.[Blocked] = 0 AND k.[LockedUntilUtc] > ${now} AND i.[Sequence] > k.[HeadSequence] AND i.[CouldRun] = 1`;

/** Since when it does. Before the head's due time, it waited for that head's retry or `NotYet`. */
const ownSince = 'ISNULL(i.[NextAttemptAtUtc], i.[CreatedAtUtc])';
const followerSince = `CASE WHEN k.[NextAttemptAtUtc] > ${ownSince} THEN k.[NextAttemptAtUtc] ELSE ${ownSince} END`;

/** 1 if the row `i` is not the next to run of the key `k`. A key may lack its row until maintenance repairs it. */
const isParked = 'CASE WHEN k.[Blocked] = 0 AND k.[HeadSequence] = i.[Sequence] THEN 0 ELSE 1 END';

/** 1 if it is scheduled too, which only a job with a `jobKey` can be. */
const parkedJob = `i.[Scheduled] * ${isParked}`;

/** The head of the key `k` has another type than the row `i`, and is not just taking its turn. */
const behindOtherType = `k.[LaneDigest] <> i.[LaneDigest]
      AND (k.[Blocked] = 1 OR k.[NextAttemptAtUtc] IS NOT NULL OR i.[CreatedAtUtc] < DATEADD(second, -${turnSeconds}, ${now}))`;

/**
 * Fills `@keyed` with the rows that may be parked. One bounded scan serves all lanes, because the index is ordered by key.
 * Jobs with a `jobKey` can wait for months, and then fill that scan. So it then adds the rows behind each lane's first
 * waiting, blocked and due keys, where jobs can crowd out only the keys of their own type that are due after them.
 */
function keyedSample(names: Names, limit: number): string {
  const values = `r.[LaneDigest], r.[KeyDigest], r.[Sequence], r.[CreatedAtUtc], r.[NextAttemptAtUtc], IIF(${isKeyedJob('r')}, 1, 0) AS [IsJob],
  IIF(${waits('r')} AND NOT ${tried('r')}, 1, 0) AS [Scheduled], IIF(${couldRun}, 1, 0) AS [CouldRun]`;
  const insert =
    'INSERT INTO @keyed ([LaneDigest], [KeyDigest], [Sequence], [CreatedAtUtc], [NextAttemptAtUtc], [IsJob], [Scheduled], [CouldRun], [Sampled])';
  const first = (head: string, from: string, order: string): string =>
    `SELECT * FROM (SELECT TOP (${waitsSearch}) i.[KeyDigest], ${head} AS [Head] FROM ${from} ORDER BY ${order}) AS s`;
  return `
DECLARE @keyed TABLE ([LaneDigest] BINARY(32) NOT NULL, [KeyDigest] BINARY(32) NOT NULL, [Sequence] BIGINT NULL,
  [CreatedAtUtc] DATETIMEOFFSET NULL, [NextAttemptAtUtc] DATETIMEOFFSET NULL, [IsJob] INT NOT NULL,
  [Scheduled] INT NOT NULL, [CouldRun] INT NOT NULL, [Sampled] INT NOT NULL);
DECLARE @sampled INT;
${insert}
SELECT TOP (${limit}) ${values}, 1 FROM ${keyedRows(names)};
SET @sampled = @@ROWCOUNT;
IF @sampled = ${limit}
${insert}
SELECT TOP (${limit}) b.[LaneDigest], b.[KeyDigest], b.[Sequence], b.[CreatedAtUtc], b.[NextAttemptAtUtc], b.[IsJob], b.[Scheduled], b.[CouldRun], 0
FROM @lanes AS l CROSS APPLY (
  ${first('i.[HeadSequence]', ofLane(names, 'keys_index_waiting'), 'i.[NextAttemptAtUtc]')}
  UNION ALL ${first('i.[Sequence]', `${failedOfLane(names)} AND i.[BlocksKey] = 1`, 'i.[Id]')}
  UNION ALL ${first('i.[HeadSequence]', ofLane(names, 'keys_index_due'), 'i.[HeadSequence]')}
) AS f CROSS APPLY (
  SELECT TOP (${limit}) ${values} FROM ${keyedRows(names, seek)} AND r.[KeyDigest] = f.[KeyDigest] AND r.[Sequence] > f.[Head]
  ORDER BY r.[Sequence]
) AS b;`;
}

/** How many are parked, and behind what. The digest tells apart heads whose types differ only in case. */
export function inboxParked(names: Names, backlogRows: number): string {
  return atOneTime(`${givenTypes}${keyedSample(names, backlogRows)}
SELECT ${typeColumns}, p.[HeadType] AS [head_type], p.[Tenant] AS [tenant], p.[Parked] AS [parked], p.[HeldUp] AS [held_up],
  p.[Seen] * @sampled AS [parked_seen], p.[Beyond] AS [beyond_sample], p.[Jobs] AS [parked_jobs],
  ${iso('p.[NextAt]')} AS [parked_next_at], ${age('p.[HeldSince]')} AS [held_seconds],
  ${age('p.[FollowerSince]')} AS [follower_seconds], ${flag(`@sampled = ${backlogRows}`)} AS [is_cut]
FROM @lanes AS l LEFT JOIN (
  SELECT i.[LaneDigest], MIN(h.[HeadType]) AS [HeadType], h.[Tenant], SUM(${isParked}) AS [Parked],
    SUM(CASE WHEN ${behindOtherType} THEN 1 ELSE 0 END) AS [HeldUp],
    SUM(${parkedJob}) AS [Jobs], MIN(CASE WHEN ${parkedJob} = 1 THEN i.[NextAttemptAtUtc] END) AS [NextAt],
    MAX(i.[Sampled] * (1 - i.[IsJob])) AS [Seen], SUM(1 - i.[Sampled]) AS [Beyond],
    MIN(CASE WHEN ${behindWaitingHead} THEN i.[CreatedAtUtc] END) AS [HeldSince],
    MIN(CASE WHEN ${behindRunningHead} THEN ${followerSince} END) AS [FollowerSince]
  FROM (
    SELECT s.[LaneDigest], s.[KeyDigest], s.[Sequence], s.[CreatedAtUtc], s.[NextAttemptAtUtc], s.[IsJob],
      MAX(s.[Scheduled]) AS [Scheduled], MAX(s.[CouldRun]) AS [CouldRun], MAX(s.[Sampled]) AS [Sampled]
    FROM @keyed AS s GROUP BY s.[LaneDigest], s.[KeyDigest], s.[Sequence], s.[CreatedAtUtc], s.[NextAttemptAtUtc], s.[IsJob]
  ) AS i
  LEFT JOIN ${names.keys} AS k ${dirty} ON k.[KeyDigest] = i.[KeyDigest]
  OUTER APPLY (
    SELECT k.[LaneDigest], k.[HeadType], k.[Tenant] WHERE k.[Tenant] IS NOT NULL AND ((${behindWaitingHead}) OR (${behindRunningHead}))
  ) AS h
  GROUP BY i.[LaneDigest], h.[LaneDigest], h.[Tenant]
) AS p ON p.[LaneDigest] = l.[LaneDigest];`);
}

/** `Operations.busyKeys`. */
export function busyKeys(names: Names): string {
  return `${givenQueues}
SELECT g.[Consumer] AS [consumer], i.[MessageType] AS [message_type], g.[MessageType] AS [head_type], g.[Tenant] AS [tenant],
  ${age(followerSince)} AS [follower_seconds]
FROM @queues AS g CROSS APPLY (
  SELECT TOP (${busySearch.keys}) i.[KeyDigest], i.[HeadSequence], i.[NextAttemptAtUtc], i.[LockedUntilUtc]
  FROM ${ofQueue(names, 'keys_index_turns')} ORDER BY i.[NextAttemptAtUtc], i.[HeadSequence]
) AS k CROSS APPLY (
  SELECT TOP (${busySearch.rows}) r.[MessageType], r.[CreatedAtUtc], r.[NextAttemptAtUtc] FROM ${keyedRows(names, seek)}
    AND k.[LockedUntilUtc] > ${now} AND r.[KeyDigest] = k.[KeyDigest] AND r.[Sequence] > k.[HeadSequence] AND ${couldRun}
  ORDER BY r.[Sequence]
) AS i;`;
}
