/** What `traffic` and `trace` read from the messages themselves. A period is `@p1` to `@p2`, and `@p3` limits its rows. */
import { UNHANDLED_LANE, UNREADABLE_TYPE } from '../../../message/envelope/names.ts';
import { failedSearch } from '../../../operations/port/traffic.ts';
import type { Box, LaneName } from '../../../operations/responses/index.ts';
import { isScheduleLane } from '../../../operations/wording/schedules.ts';
import { digestGiven } from '../digest.ts';
import { by, committed, dirty, looking, rowsIn, seek, taking } from '../hints.ts';
import { binary, type Names } from '../names.ts';
import { bucketRows } from '../outbox/predicates.ts';
import { BUCKETS, idsOf, idText, iso } from '../sql.ts';
import { flag, headersObject } from './shared.ts';

const PERIOD =
  'DECLARE @since DATETIMEOFFSET = CONVERT(DATETIMEOFFSET, @p1), @until DATETIMEOFFSET = CONVERT(DATETIMEOFFSET, @p2);';
const NO_TIME = 'CONVERT(DATETIMEOFFSET, NULL)';

function within(column: string): string {
  return `${column} >= @since AND ${column} < @until`;
}

/** The start of an instant's step, in milliseconds since 1970. */
function stepOf(column: string, seconds: string): string {
  return `DATEDIFF_BIG(second, CONVERT(DATETIMEOFFSET, '1970-01-01T00:00:00+00:00'), ${column}) / ${seconds} * ${seconds} * 1000`;
}

const isTimed =
  'm.[State] = 2 AND m.[AttemptStartedAtUtc] IS NOT NULL AND ISNULL(m.[TimedReplays], 0) = ISNULL(m.[Replays], 0)';
const resends = `JSON_VALUE(${headersObject('m')}, '$."relaybox-replay"')`;
const notBeforeCreation = (due: string) => `IIF(${due} > m.[CreatedAtUtc], ${due}, m.[CreatedAtUtc])`;

/**
 * When the attempt that processed the row `m` was due, and when it began. A row without a due time was due at its
 * creation, unless it was requeued. No column says when that was.
 */
const attempt = {
  outbox: {
    due: `CASE WHEN m.[State] = 2 AND (m.[NextAttemptAtUtc] IS NOT NULL OR ${resends} IS NULL)
      THEN ${notBeforeCreation('m.[NextAttemptAtUtc]')} END`,
    started: NO_TIME,
    replayed: `${resends} IS NOT NULL`,
    history: 'CONVERT(NVARCHAR(MAX), NULL)',
  },
  inbox: {
    due: `CASE WHEN ${isTimed} AND (m.[AttemptDueAtUtc] IS NOT NULL OR m.[Attempts] IS NULL OR m.[RetryCount] > 0)
      THEN ${notBeforeCreation('m.[AttemptDueAtUtc]')} END`,
    started: `CASE WHEN ${isTimed} THEN m.[AttemptStartedAtUtc] END`,
    replayed: 'm.[Replays] > 0',
    history: 'm.[Attempts]',
  },
};

/** `@p1` holds the ids as JSON. */
export function attemptTimes(names: Names, box: Box): string {
  const { due, started, replayed, history } = attempt[box];
  return `
SELECT ${idText('m.[Id]')} AS [id], ${iso(due)} AS [due_at], ${iso(started)} AS [started_at], ${flag(replayed)} AS [replayed],
  ${history} AS [history]
FROM ${idsOf('@p1')} INNER LOOP JOIN ${names[box]} AS m ${taking} ON m.[Id] = d.[id]`;
}

/** The outbox's index `ended` has one range for each state. */
function outboxRows(names: Names, state: 2 | 3): string {
  return `${names.outbox} AS m ${seek(looking, names, 'outbox_index_ended')} WHERE m.[State] = ${state} AND ${within('m.[ProcessedAtUtc]')}`;
}

/** The inbox's leaves Failed rows out. */
function inboxRows(names: Names): string {
  return `${rowsIn(names, 'inbox_index_ended', 'm')} AND ${within('m.[ProcessedAtUtc]')}`;
}

export function pageEnd(names: Names, box: Box): string {
  return `${PERIOD}
SELECT ${iso('MAX(p.[ProcessedAtUtc])')} AS [ended] FROM (
  SELECT TOP (@p3 + 1) m.[ProcessedAtUtc] FROM ${box === 'outbox' ? outboxRows(names, 2) : inboxRows(names)} ORDER BY m.[ProcessedAtUtc]
) AS p HAVING COUNT(*) > @p3;`;
}

function failedInboxRows(names: Names, columns: string): string {
  return `(SELECT TOP (${failedSearch + 1}) ${columns} FROM ${rowsIn(names, 'inbox_index_failed', 'm', by)}) AS f`;
}

export function countFailed(names: Names): string {
  return `SELECT COUNT(*) AS [count] FROM ${failedInboxRows(names, 'm.[Id]')}`;
}

/** The period's messages as `Consumer`, `Name`, `State`, `Due`, `Started` and `Ended`. Unknown types share one name. */
function endedMessages(names: Names, box: Box): string {
  const times = `m.[State], ${attempt[box].due} AS [Due], ${attempt[box].started} AS [Started], m.[ProcessedAtUtc] AS [Ended]`;
  if (box === 'outbox') {
    const inState = (state: 2 | 3) =>
      `SELECT TOP (@p3) N'' AS [Consumer], ${binary('m.[Destination]')} AS [Name], ${times} FROM ${outboxRows(names, state)}`;
    return `${inState(2)}\n    UNION ALL ${inState(3)}`;
  }
  const columns = `m.[LaneDigest], m.[Consumer], m.[MessageType], ${times}`;
  const known = `n.[LaneDigest] IS NOT NULL OR ${binary('u.[MessageType]')} = N'${UNREADABLE_TYPE}'`;
  return `SELECT IIF(${known}, ISNULL(${binary('u.[Consumer]')}, N''), N'') AS [Consumer],
      IIF(${known}, ${binary('u.[MessageType]')}, N'${UNHANDLED_LANE}') AS [Name], u.[State], u.[Due], u.[Started], u.[Ended]
    FROM (
      SELECT TOP (@p3) ${columns} FROM ${inboxRows(names)}
      UNION ALL SELECT * FROM ${failedInboxRows(names, columns)} WHERE ${within('f.[Ended]')}
    ) AS u LEFT JOIN ${names.inboxLanes} AS n ${committed} ON n.[LaneDigest] = u.[LaneDigest]`;
}

/** 0 if a time is null. An aggregate would warn of a null. */
function msBetween(from: string, to: string): string {
  return `IIF(${from} < ${to}, CONVERT(FLOAT, DATEDIFF_BIG(millisecond, ${from}, ${to})), 0)`;
}

export function endedSums(names: Names, box: Box): string {
  const count = (condition: string) => `SUM(IIF(${condition}, 1, 0))`;
  return `${PERIOD}
SELECT 60 AS [step], t.[AtMs] AS [at_ms], N'${box}' AS [kind], t.[Consumer] AS [consumer], t.[Name] AS [name], COUNT(*) AS [seen],
  ${count('t.[State] = 2')} AS [processed], ${count('t.[State] = 3')} AS [failed],
  ${count('t.[Due] IS NOT NULL')} AS [waits], SUM(${msBetween('t.[Due]', 'ISNULL(t.[Started], t.[Ended])')}) AS [wait_ms],
  ${count('t.[Started] IS NOT NULL')} AS [runs], SUM(${msBetween('t.[Started]', 't.[Ended]')}) AS [run_ms],
  CONVERT(INT, NULL) AS [backlog], CONVERT(INT, NULL) AS [retrying]
FROM (
  SELECT e.*, ${stepOf('e.[Ended]', '60')} AS [AtMs] FROM (
    ${endedMessages(names, box)}
  ) AS e
) AS t GROUP BY t.[AtMs], t.[Consumer], t.[Name];`;
}

/** `@p4` is the step, and `@p5` the destination, or the digest of the type. */
export function upcoming(names: Names, lane: LaneName): string {
  const { box } = lane;
  const dueTimes = (rows: string) =>
    `SELECT TOP (@p3) o.[NextAttemptAtUtc] FROM ${rows} AND ${within('o.[NextAttemptAtUtc]')}`;
  const unkeyed = `${rowsIn(names, 'inbox_index_waiting', 'o', by)} AND o.[LaneDigest] = @lane`;
  // After an error, a schedule waits for its next try, and not for a run.
  const isPlanned = `
      AND EXISTS (SELECT 1 FROM ${rowsIn(names, 'inbox_index_key', 'r', seek, dirty)} AND r.[KeyDigest] = o.[KeyDigest] AND r.[Sequence] = o.[HeadSequence] AND r.[LastError] IS NULL)`;
  const heads = `${rowsIn(names, 'keys_index_waiting', 'o', by)} AND o.[LaneDigest] = @lane${isScheduleLane(lane) ? isPlanned : ''}`;
  const times =
    box === 'outbox'
      ? `${BUCKETS} CROSS APPLY (${dueTimes(bucketRows(names, '@lane', 'n.[Bucket]', 0))})`
      : `(${dueTimes(unkeyed)}\n    UNION ALL ${dueTimes(heads)})`;
  return `${PERIOD}
DECLARE @lane ${box === 'outbox' ? 'NVARCHAR(300) = @p5' : `BINARY(32) = ${digestGiven('@p5')}`};
SELECT s.[AtMs] AS [at_ms], COUNT(*) AS [waiting] FROM (
  SELECT TOP (@p3) ${stepOf('w.[NextAttemptAtUtc]', '@p4')} AS [AtMs] FROM ${times} AS w
) AS s GROUP BY s.[AtMs];`;
}
