/** What operators read of schedules, and their "Run now". */
import { defaults } from '../../../core/defaults.ts';
import { NOT_FOR_RUNS } from '../../../inbox/store/move.ts';
import { scheduleKeyOf } from '../../../inbox/store/new-row.ts';
import { jobSource } from '../../../message/job-key.ts';
import { SCHEDULE_PREFIX, scheduleHeaders } from '../../../message/schedule.ts';
import type { JobKey, Rows, RunNow } from '../../../operations/port/port.ts';
import { rowsOf } from '../../../operations/port/rows.ts';
import { countLimit } from '../../../operations/responses/index.ts';
import { digestFrom, digestGiven, digestHex } from '../digest.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { besides, by, committed, dirty, rowsIn, seek, writing } from '../hints.ts';
import { changeUnderKeys, distinctKeys } from '../inbox/keys.ts';
import type { Names } from '../names.ts';
import { idText, iso, isUnclaimed, now, untilError } from '../sql.ts';
import { asSeen, inTransaction, isBroken, requeuedNow, withHeader } from './shared.ts';

/** The inbox row `i` is a schedule, or has been one. */
export const isSchedule = `i.[Source] LIKE N'${jobSource(SCHEDULE_PREFIX)}%' AND i.[PartitionKey] IS NOT NULL`;

/** `Operations.brokenSchedules`. `@p1` is the lane's digest. */
export function brokenSchedules(names: Names): string {
  return `
SELECT TOP (1) b.*, COUNT(*) OVER () AS [count] FROM (
  SELECT TOP (${countLimit + 1}) ${idText('i.[Id]')} AS [id], i.[PartitionKey] AS [partition_key], LEFT(i.[LastError], 500) AS [last_error]
  FROM ${rowsIn(names, 'inbox_index_broken', 'i', by)} AND i.[LaneDigest] = ${digestGiven('@p1')} AND ${isBroken('i')}
) AS b ORDER BY b.[partition_key]`;
}

/** `Operations.unfinishedRuns`. `@p1` is from `withDigests`. */
export function unfinishedRuns(names: Names): string {
  return `
SELECT ${idText('d.[id]')} AS [id], ${idText('w.[Id]')} AS [run] FROM OPENJSON(@p1) WITH ([id] UNIQUEIDENTIFIER, [key] CHAR(64)) AS d CROSS APPLY (
  SELECT w.[Id] FROM ${rowsIn(names, 'inbox_index_key', 'w', seek, dirty)} AND w.[KeyDigest] = ${digestFrom('d.[key]')}
) AS w`;
}

/** Job keys as JSON, each with its digest in `key`. */
export function withDigests(keys: readonly JobKey[]): string {
  return JSON.stringify(
    keys.map((one) => ({ ...one, key: digestHex(one.consumer, one.source, one.partitionKey) })),
  );
}

/** An operator's login may call no procedure, so this inserts the runs itself. */
function addRuns(names: Names): string {
  // JSON_MODIFY leaves a null out.
  const lasting = NOT_FOR_RUNS.reduce(
    (headers, name) => `JSON_MODIFY(${headers}, '$."${name}"', NULL)`,
    "ISNULL(i.[Headers], N'{}')",
  );
  const given = `OPENJSON(@p1) WITH ([id] UNIQUEIDENTIFIER, [revision] NVARCHAR(40), [runId] UNIQUEIDENTIFIER, [key] CHAR(64),
  [source] NVARCHAR(200), [messageType] NVARCHAR(200)) AS d`;
  // The index and the rows are read in separate statements, because a lookup could deadlock with a mark.
  return `
DECLARE @runs TABLE ([ScheduleId] UNIQUEIDENTIFIER NOT NULL, [Id] UNIQUEIDENTIFIER NOT NULL, PRIMARY KEY ([ScheduleId], [Id]));
INSERT INTO @runs ([ScheduleId], [Id])
SELECT d.[id], w.[Id] FROM ${given} CROSS APPLY (
  SELECT w.[Id] FROM ${rowsIn(names, 'inbox_index_key', 'w', seek, committed)} AND w.[KeyDigest] = ${digestFrom('d.[key]')}
) AS w;
DECLARE @asked TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY, [RunId] UNIQUEIDENTIFIER NOT NULL, [Waiting] UNIQUEIDENTIFIER NULL,
  [Source] NVARCHAR(200) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL, [Consumer] NVARCHAR(200) NULL, [PartitionKey] NVARCHAR(200) NULL,
  [Payload] NVARCHAR(MAX) NOT NULL, [CorrelationId] NVARCHAR(200) NULL, [Tenant] NVARCHAR(200) NULL, [Headers] NVARCHAR(MAX) NOT NULL);
INSERT INTO @asked ([Id], [RunId], [Waiting], [Source], [MessageType], [Consumer], [PartitionKey], [Payload], [CorrelationId], [Tenant], [Headers])
SELECT i.[Id], d.[runId], (
    SELECT TOP (1) w.[Id] FROM @runs AS r INNER LOOP JOIN ${names.inbox} AS w ${writing} ON w.[Id] = r.[Id]
    WHERE r.[ScheduleId] = d.[id]
      AND ${besides(isUnclaimed('w'))}
  ), d.[source], d.[messageType], i.[Consumer], i.[PartitionKey], i.[Payload], i.[CorrelationId], i.[Tenant],
  JSON_MODIFY(${lasting}, '$."${scheduleHeaders.scheduledAt}"', ${iso(now)})
FROM ${given} INNER LOOP JOIN ${names.inbox} AS i ${writing} ON i.[Id] = d.[id]
WHERE ${besides(`i.[ProcessedAtUtc] IS NULL AND i.[LastError] IS NULL AND ${asSeen('inbox', 'i')}`)};
INSERT INTO ${names.inbox} ([Id], [ExternalMessageId], [Consumer], [Source], [MessageType], [PartitionKey], [Payload], [CorrelationId],
  [Tenant], [Headers], [CreatedAtUtc], [State], [MaxRetries])
SELECT a.[RunId], ${idText('a.[RunId]')}, a.[Consumer], a.[Source], a.[MessageType], a.[PartitionKey], a.[Payload], a.[CorrelationId],
  a.[Tenant], a.[Headers], ${now}, 0, ${defaults.inboxMaxRetries}
FROM @asked AS a WHERE a.[Waiting] IS NULL;
UPDATE i SET [Headers] = ${withHeader('i', ...requeuedNow)}
FROM @asked AS a INNER LOOP JOIN ${names.inbox} AS i ${writing} ON i.[Id] = a.[Id];
SELECT ${idText('a.[Id]')} AS [id], ${idText('ISNULL(a.[Waiting], a.[RunId])')} AS [run] FROM @asked AS a;`;
}

/** `InboxChanges.runNow`. It locks the schedules' keys too, so a discard that follows sees the new runs. */
export function runNow(source: InboxDatabase, names: Names, runs: readonly RunNow[]): Rows {
  const keys = distinctKeys([...runs, ...runs.map(scheduleKeyOf)]);
  return inTransaction(source, async (within) => {
    const write = () => within.query(untilError(addRuns(names)), [withDigests(runs)]);
    return rowsOf(await changeUnderKeys(source, names, keys, write, { within, create: true }));
  });
}
