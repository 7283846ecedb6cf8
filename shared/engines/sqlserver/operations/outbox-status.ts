import { replayedSearch } from '../../../operations/port/replays.ts';
import {
  bucketSearch,
  justExpiredSeconds,
  persistentRetries,
  retriedSearch,
} from '../../../operations/reading/status.ts';
import type { Names } from '../names.ts';
import { bucketRows, dueRanges, leased, unclaimed } from '../outbox/predicates.ts';
import { BUCKETS, eachDestination, iso, now, paused } from '../sql.ts';
import { bucketDueFirst, retrying } from './samples.ts';
import { age, dueIndex, flag, scanLimit, tried, waits } from './shared.ts';
import { blockedKeys, laneState, looseScan } from './status-parts.ts';

/** The combinations of `Parked` and `State` that hold unfinished or Failed rows. */
const parts = [
  [0, 0],
  [0, 1],
  [0, 3],
  [1, 0],
  [1, 1],
] as const;

/** When the outbox row `o` became due. A replay leaves a Pending row with a lease that ended at that time. */
const dueSince = `ISNULL(o.[NextAttemptAtUtc],
  IIF(o.[State] = 0 AND o.[LockedUntilUtc] BETWEEN o.[CreatedAtUtc] AND ${now}, o.[LockedUntilUtc], o.[CreatedAtUtc]))`;

/** Destinations that are paused or unavailable, or have unfinished or Failed rows. */
export function outboxLanes(names: Names): string {
  const probes = parts.map(([parked, state]) => {
    const since = parked === 0 && state < 2 ? dueSince : 'NULL';
    return `SELECT TOP (1) @next = o.[Destination], @since = ${since} FROM ${names.outbox} AS o ${dueIndex(names)}
    WHERE o.[Parked] = ${parked} AND o.[State] = ${state} AND o.[Destination] > @place ORDER BY o.[Destination];`;
  });
  return `
DECLARE @lanes TABLE ([Destination] NVARCHAR(300) NOT NULL, [Known] BIT NOT NULL, [Since] DATETIMEOFFSET NULL);
DECLARE @place NVARCHAR(300), @next NVARCHAR(300), @since DATETIMEOFFSET, @found INT;
${probes.map((probe) => looseScan("N''", probe, '@next')).join('\n')}
INSERT INTO @lanes SELECT n.[Destination], 1, NULL FROM ${names.lanes} AS n WHERE n.[ServedUntilUtc] > ${now} OR n.[UnavailableUntilUtc] IS NOT NULL OR ${paused('n')};
SELECT l.[Destination] AS [destination], l.[Known] AS [known], ${age('l.[Since]')} AS [age] FROM @lanes AS l;`;
}

/** The figures of the destinations `@p1`, as one result set each. */
export function outboxStatus(names: Names, backlogRows: number): string {
  const of = (where: string): string =>
    `${names.outbox} AS o ${dueIndex(names)} WHERE o.[Destination] = @lane AND ${where}`;
  const byBucket = (when: string, limit = backlogRows): string => `(
    SELECT ISNULL(SUM(s.[Free]), 0) AS [Free], COUNT(*) - ISNULL(SUM(s.[Free]), 0) AS [Busy] FROM (
      SELECT TOP (${limit}) x.[Free] FROM ${BUCKETS} CROSS APPLY (
        SELECT TOP (${limit}) CASE WHEN ${unclaimed('o')} THEN 1 ELSE 0 END AS [Free]
        FROM ${of(`o.[Parked] = 0 AND o.[State] IN (0, 1) AND o.[Bucket] = n.[Bucket] AND o.[NextAttemptAtUtc] ${when}`)}
      ) AS x
    ) AS s
  )`;
  const oldest = dueRanges(names, '@lane', 'n.[Bucket]').map(
    ({ from, order }) =>
      `SELECT * FROM (SELECT TOP (1) ${dueSince} AS [Since] FROM ${from} ORDER BY ${order}) AS s`,
  );
  oldest.push(`SELECT * FROM (SELECT TOP (1) x.[CreatedAtUtc] AS [Since] FROM (
    SELECT TOP (${replayedSearch}) o.[CreatedAtUtc], o.[LockedUntilUtc], o.[Sequence]
    FROM ${bucketRows(names, '@lane', 'n.[Bucket]', 0)} AND o.[NextAttemptAtUtc] IS NULL ORDER BY o.[Sequence]
  ) AS x WHERE x.[LockedUntilUtc] IS NULL ORDER BY x.[Sequence]) AS s`);
  const scheduled = `${waits('m')} AND NOT ${tried('m')}`;
  const leases = `SELECT COUNT(*) FROM ${names.leases} AS s WHERE s.[Destination] = @lane`;
  return eachDestination(`
  SELECT @lane AS [destination], ready_rows.[Free] AS [ready_due], ready_rows.[Busy] AS [ready_busy],
    due_rows.[Free] AS [come_due], due_rows.[Busy] AS [come_busy],
    waiting_rows.[Free] + waiting_rows.[Busy] AS [waiting], parked_rows.[Parked] AS [parked],
    parked_rows.[Parked] AS [parked_seen], failed_rows.[Failed] AS [failed],
    ${blockedKeys(`o.[BlocksKey] FROM ${of('o.[Parked] = 0 AND o.[State] = 3')}`)} AS [blocked],
    (${leases} AND ${leased('s')}) AS [leased_buckets],
    (${leases} AND s.[LockToken] IS NOT NULL AND s.[LockedUntilUtc] <= ${now}
      AND (s.[LockedUntilUtc] >= oldest_due.[Since] OR s.[LockedUntilUtc] >= DATEADD(second, -${justExpiredSeconds}, ${now}))) AS [expired],
    ${flag(`lane_row.[ServedUntilUtc] > ${now}`)} AS [served], ${age('oldest_due.[Since]')} AS [oldest_due_seconds],
    ${age('oldest_retrying.[CreatedAtUtc]')} AS [retrying_seconds], oldest_retrying.[RetryCount] AS [retrying_count],
    oldest_retrying.[LastError] AS [retrying_error],
    retry_sample.[Retries] AS [retries], retry_sample.[Scheduled] AS [waits_scheduled],
    ${iso('retry_sample.[NextAt]')} AS [waits_next_at], retry_sample.[Searched] AS [searched],
    ${laneState}
  FROM ${byBucket('IS NULL')} AS ready_rows
  CROSS JOIN ${byBucket(`<= ${now}`)} AS due_rows
  CROSS JOIN ${byBucket(`> ${now}`, scanLimit)} AS waiting_rows
  CROSS JOIN (
    SELECT SUM(s.[Retries]) AS [Retries], SUM(s.[Scheduled]) AS [Scheduled], MIN(s.[NextAt]) AS [NextAt], SUM(s.[Seen]) AS [Searched]
    FROM ${BUCKETS} CROSS APPLY (
      SELECT COUNT(*) AS [Seen], ISNULL(SUM(IIF(${retrying('outbox', 'm')}, 1, 0)), 0) AS [Retries],
        ISNULL(SUM(IIF(${scheduled}, 1, 0)), 0) AS [Scheduled], MIN(CASE WHEN ${scheduled} THEN m.[NextAttemptAtUtc] END) AS [NextAt]
      FROM ${bucketDueFirst(names, bucketSearch)} AS m
    ) AS s
  ) AS retry_sample
  CROSS JOIN (SELECT COUNT(*) AS [Parked] FROM (
    SELECT TOP (${backlogRows}) 1 AS [One] FROM ${of('o.[Parked] = 1 AND o.[State] IN (0, 1)')}
  ) AS s) AS parked_rows
  CROSS JOIN (SELECT COUNT(*) AS [Failed], ISNULL(SUM(s.[BlocksKey]), 0) AS [Blocked] FROM (
    SELECT TOP (${scanLimit}) CONVERT(INT, o.[BlocksKey]) AS [BlocksKey] FROM ${of('o.[Parked] = 0 AND o.[State] = 3')}
  ) AS s) AS failed_rows
  CROSS JOIN (SELECT MIN(t.[Since]) AS [Since] FROM ${BUCKETS} CROSS APPLY (${oldest.join(' UNION ALL ')}) AS t) AS oldest_due
  OUTER APPLY (
    SELECT TOP (1) x.[CreatedAtUtc], x.[RetryCount], x.[LastError] FROM ${BUCKETS} CROSS APPLY (
      SELECT TOP (${retriedSearch}) o.[CreatedAtUtc], o.[RetryCount], o.[LastError]
      FROM ${bucketRows(names, '@lane', 'n.[Bucket]', 0)} AND o.[NextAttemptAtUtc] IS NOT NULL ORDER BY o.[NextAttemptAtUtc]
    ) AS x WHERE x.[RetryCount] >= ${persistentRetries} ORDER BY x.[CreatedAtUtc]
  ) AS oldest_retrying
  LEFT JOIN ${names.lanes} AS lane_row ON lane_row.[Destination] = @lane;`);
}
