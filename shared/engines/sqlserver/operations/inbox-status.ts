/** The questions of `status` about the inbox. Every scan is bounded. */
import { NOT_YET_PATTERN } from '../../../core/not-yet.ts';
import { retiredDays } from '../../../operations/reading/status.ts';
import { by, dirty, type FilteredIndex, rowsIn, seek } from '../hints.ts';
import { keptDueSince } from '../inbox/settle.ts';
import { type Names, NO_TENANT } from '../names.ts';
import { free, iso, now, paused } from '../sql.ts';
import { inboxDueFirst, retrying } from './samples.ts';
import { age, flag, keyedRows, scanLimit, tried } from './shared.ts';
import {
  blockedKeys,
  failedOfLane,
  givenTypes,
  laneState,
  looseScan,
  ofLane,
  typeColumns,
} from './status-parts.ts';

/** When the head of the key `i` was created. */
export const ofHead = (names: Names): string =>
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

/** What each lane's own row stores. */
export function inboxState(names: Names): string {
  return `${givenTypes}
SELECT ${typeColumns}, ${age('lane_row.[LastClaimAtUtc]')} AS [last_claim_seconds],
  CASE WHEN lane_row.[ThrottledUntilUtc] > ${now} THEN ${iso('lane_row.[ThrottledUntilUtc]')} END AS [throttled_until],
  lane_row.[ThrottledReason] AS [throttled_reason], lane_row.[StartLog] AS [start_log], ${laneState}
FROM @lanes AS l
LEFT JOIN ${names.inboxLanes} AS lane_row ON lane_row.[LaneDigest] = l.[LaneDigest];`;
}

export const freeKey = `i.[LockedUntilUtc] <= ${now}`;

function counted(from: string, unleased: string, claimed: string, limit: number): string {
  return `(
  SELECT ISNULL(SUM(s.[Free]), 0) AS [Free], ISNULL(SUM(1 - s.[Free]), 0) AS [Busy], ISNULL(SUM(s.[Free] * s.[Claimed]), 0) AS [Expired]
  FROM (SELECT TOP (${limit}) IIF(${unleased}, 1, 0) AS [Free], IIF(${claimed}, 1, 0) AS [Claimed] FROM ${from}) AS s
)`;
}

/** How many are due or leased. A row or a key is *ready* without a due time, *due* once that has come, and *waiting* until then. */
export function inboxCounts(names: Names, backlogRows: number): string {
  // A row that another program ended stays in these indexes until maintenance completes it.
  const ofRows = (from: string): string =>
    counted(`${from} AND i.[State] < 2`, free('i'), 'i.[State] = 1', backlogRows);
  const ofKeys = (from: string, limit = backlogRows): string =>
    counted(from, freeKey, 'i.[LockToken] IS NOT NULL', limit);
  const hasTenant = (index: FilteredIndex): string =>
    `EXISTS (SELECT 1 FROM ${rowsIn(names, index, 'i', seek, dirty)} AND i.[LaneDigest] = l.[LaneDigest] AND i.[TenantDigest] < ${NO_TENANT})`;
  return `${givenTypes}
SELECT ${typeColumns},
  ready_rows.[Free] AS [ready_due], ready_rows.[Busy] AS [ready_busy], due_rows.[Free] AS [come_due], due_rows.[Busy] AS [come_busy],
  ready_keys.[Free] AS [keys_due], ready_keys.[Busy] AS [keys_busy], due_keys.[Free] AS [keys_come], due_keys.[Busy] AS [keys_come_busy],
  waiting_keys.[Free] AS [keys_waiting], waiting_keys.[Busy] AS [keys_waiting_busy],
  ready_rows.[Expired] + due_rows.[Expired] + ready_keys.[Expired] + due_keys.[Expired] AS [expired],
  ${flag(`${hasTenant('inbox_index_turns')} OR ${hasTenant('keys_index_turns')}`)} AS [has_tenants]
FROM @lanes AS l
CROSS APPLY ${ofRows(ofLane(names, 'inbox_index_ready'))} AS ready_rows
CROSS APPLY ${ofRows(ofLane(names, 'inbox_index_waiting', '<='))} AS due_rows
CROSS APPLY ${ofKeys(ofLane(names, 'keys_index_due'))} AS ready_keys
CROSS APPLY ${ofKeys(ofLane(names, 'keys_index_waiting', '<='))} AS due_keys
CROSS APPLY ${ofKeys(ofLane(names, 'keys_index_waiting', '>'), scanLimit)} AS waiting_keys;`;
}

/** Why the row `m` of `inboxDueFirst` waits. Null for a retry, for a broken schedule, and if its time has come. */
const whyItWaits = `CASE WHEN m.[Waits] = 0 THEN NULL WHEN NOT (${tried('m')}) THEN 'scheduled'
      WHEN m.[LastError] LIKE N'${NOT_YET_PATTERN}' THEN 'not yet' END`;

/** Why the messages that are due first have a due time. */
export function inboxWaits(names: Names): string {
  return `${givenTypes}
SELECT ${typeColumns}, timed.[Tenant] AS [tenant], timed.[Waiting] AS [waiting], timed.[Retries] AS [retries], timed.[Scheduled] AS [waits_scheduled],
  timed.[NotYet] AS [waits_not_yet], ${iso('timed.[NextAt]')} AS [waits_next_at], ${age('timed.[KeptSince]')} AS [kept_seconds]
FROM @lanes AS l CROSS APPLY (
  SELECT t.[Tenant], SUM(t.[Waits] * (1 - t.[Keyed])) AS [Waiting], SUM(t.[Retrying]) AS [Retries],
    SUM(IIF(t.[Why] = 'scheduled', 1, 0)) AS [Scheduled], SUM(IIF(t.[Why] = 'not yet', 1, 0)) AS [NotYet],
    MIN(CASE WHEN t.[Why] IS NOT NULL THEN t.[NextAttemptAtUtc] END) AS [NextAt], MIN(t.[KeptSince]) AS [KeptSince]
  FROM (
    SELECT m.[Waits], m.[Keyed], m.[NextAttemptAtUtc], ${whyItWaits} AS [Why],
      CASE WHEN ${retrying('inbox', 'm')} THEN 1 ELSE 0 END AS [Retrying], ${keptDueSince('m')} AS [KeptSince],
      CASE WHEN ${keptDueSince('m')} IS NOT NULL THEN m.[Tenant] END AS [Tenant]
    FROM ${inboxDueFirst(names, 'l.[LaneDigest]', scanLimit)} AS m
  ) AS t GROUP BY t.[Tenant]
) AS timed;`;
}

/** How many are Failed. */
export function inboxFailures(names: Names): string {
  return `${givenTypes}
SELECT ${typeColumns}, failed_rows.[Failed] AS [failed], failed_rows.[Missed] AS [on_failed_missed],
  ${blockedKeys(`i.[BlocksKey] FROM ${failedOfLane(names)}`)} AS [blocked]
FROM @lanes AS l CROSS APPLY (
  SELECT COUNT(*) AS [Failed], ISNULL(SUM(s.[BlocksKey]), 0) AS [Blocked], COUNT(s.[FinalAttempt]) AS [Missed] FROM (
    SELECT TOP (${scanLimit}) i.[FinalAttempt], CONVERT(INT, ISNULL(i.[BlocksKey], 0)) AS [BlocksKey] FROM ${failedOfLane(names)}
  ) AS s
) AS failed_rows;`;
}

/** How long the first message that a worker could take has been due. Each of four indexes has a front. */
export function inboxFront(names: Names): string {
  const first = (from: string, unleased: string, order = 'i.[NextAttemptAtUtc]', since = order): string =>
    `SELECT * FROM (SELECT TOP (1) ${since} AS [Since], i.[Tenant] FROM ${from} AND ${unleased} ORDER BY ${order}) AS s`;
  return `${givenTypes}
SELECT ${typeColumns}, ${age('front.[Since]')} AS [oldest_due_seconds], front.[Tenant] AS [tenant]
FROM @lanes AS l CROSS APPLY (SELECT TOP (1) t.[Since], t.[Tenant] FROM (
  ${first(ofLane(names, 'inbox_index_ready'), free('i'), 'i.[Sequence]', 'i.[CreatedAtUtc]')}
  UNION ALL ${first(ofLane(names, 'inbox_index_waiting', '<='), free('i'))}
  UNION ALL ${first(ofLane(names, 'keys_index_due'), freeKey, 'i.[HeadSequence]', ofHead(names))}
  UNION ALL ${first(ofLane(names, 'keys_index_waiting', '<='), freeKey)}
) AS t WHERE t.[Since] IS NOT NULL ORDER BY t.[Since]) AS front;`;
}
