-- `inbox.get`. Takes a JSON array of messages, each as `relaybox_inbox_cancel` takes it, with its place `n`. Returns a JSON
-- status or `null` for each, in that order. It refuses a @version that it does not know. Times are in milliseconds since 1970.
-- A schedule also has `schedule` and `nextAt`, and the obstacles of its runs' type. One that has ended is `null`.
-- A producer's login calls it, so it returns no text that a handler, a sender or an operator wrote.
--
-- READCOMMITTED keeps no lock, at any isolation level of the caller. It reads row versions if they are on, and otherwise
-- waits for a transaction that has changed the job. A dirty read could report a job or a success that is then rolled back.
-- A key's indexes and its rows are read in separate statements, because a lookup could deadlock with a mark.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_get] @messages NVARCHAR(MAX), @version INT = NULL
AS
BEGIN
  SET NOCOUNT ON;
  SET XACT_ABORT OFF;
  IF ISNULL(@version, 0) < 2 THROW 51207, N'Relaybox: this database no longer serves this release. Deploy 0.20.0 or later', 1;
  IF @version > 4 THROW 51206, N'Relaybox: relaybox_inbox_get does not know this version of the request', 1;
  DECLARE @now DATETIMEOFFSET = TODATETIMEOFFSET(SYSUTCDATETIME(), 0), @epoch DATETIMEOFFSET = '1970-01-01T00:00:00+00:00',
    @none UNIQUEIDENTIFIER = '00000000-0000-0000-0000-000000000000', @tries INT = 0;
  -- What was asked for, and the row that it names.
  DECLARE @asked TABLE ([n] INT NOT NULL PRIMARY KEY, [Identity] BINARY(32) NULL, [KeyDigest] BINARY(32) NULL,
    [OwnId] UNIQUEIDENTIFIER NULL, [Consumer] NVARCHAR(200) NULL, [ExternalMessageId] NVARCHAR(300) NULL, [Id] UNIQUEIDENTIFIER NULL);
  -- Those rows. MessageType is the type whose obstacles count.
  DECLARE @rows TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY, [ExternalMessageId] NVARCHAR(300) NOT NULL,
    [Consumer] NVARCHAR(200) NULL, [MessageType] NVARCHAR(200) NOT NULL, [KeyDigest] BINARY(32) NULL, [Sequence] BIGINT NULL,
    [State] NVARCHAR(20) NOT NULL, [Attempts] BIGINT NOT NULL, [DueMs] BIGINT NOT NULL, [EndedMs] BIGINT NULL, [IsSchedule] BIT NOT NULL,
    [IsBroken] BIT NOT NULL, [Progress] NVARCHAR(4000) NULL, [ScheduledAt] DATETIMEOFFSET NULL, [LaneDigest] BINARY(32) NULL, [Obstacle] NVARCHAR(20) NULL,
    [Tenant] NVARCHAR(200) COLLATE {{binary}} NULL);

  -- A lock timeout would otherwise end only its own statement.
  BEGIN TRY
    INSERT INTO @asked ([n], [Identity], [KeyDigest], [OwnId], [Consumer], [ExternalMessageId])
    SELECT g.[n], {{inbox_identity}},
      CASE WHEN g.[ExternalMessageId] IS NULL AND g.[Source] COLLATE {{binary}} LIKE N'relaybox-job:%' THEN {{inbox_key}} END,
      CASE WHEN CONVERT(VARBINARY(400), g.[Source]) = CONVERT(VARBINARY(400), N'self') THEN TRY_CONVERT(UNIQUEIDENTIFIER, g.[ExternalMessageId]) END,
      g.[Consumer], g.[ExternalMessageId]
    FROM OPENJSON(@messages) WITH ([n] INT '$.n', [Consumer] NVARCHAR(200) '$.consumer', [Source] NVARCHAR(200) '$.source',
      [ExternalMessageId] NVARCHAR(300) '$.externalMessageId', [PartitionKey] NVARCHAR(200) '$.partitionKey') AS g;

    UPDATE a SET [Id] = i.[Id]
    FROM @asked AS a INNER LOOP JOIN {{inbox}} AS i WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON i.[Identity] = a.[Identity];
    -- The id that `add` has returned for a `jobKey` is the row's own. Texts are compared as bytes, because collations
    -- ignore case and trailing spaces.
    UPDATE a SET [Id] = i.[Id]
    FROM @asked AS a INNER LOOP JOIN {{inbox}} AS i WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON i.[Id] = a.[OwnId]
    WHERE a.[Id] IS NULL AND 1 = CASE WHEN i.[Source] COLLATE {{binary}} LIKE N'relaybox-job:%'
      AND CONVERT(VARBINARY(400), ISNULL(i.[Consumer], N'')) = CONVERT(VARBINARY(400), a.[Consumer])
      AND CONVERT(VARBINARY(600), i.[ExternalMessageId]) = CONVERT(VARBINARY(600), a.[ExternalMessageId]) THEN 1 ELSE 0 END;

    -- The statements share no snapshot. A key's job can be replaced before its row is read, and the
    -- key would seem to have none. So each key is looked up again until its newest job is the one that was read.
    WHILE @tries < 10
    BEGIN
      -- A requeue with a new payload leaves a Discarded copy, with the same key and sequence.
      UPDATE a SET [Id] = j.[Id]
      FROM @asked AS a OUTER APPLY (
        SELECT TOP (1) i.[Id] FROM {{inbox}} AS i WITH (READCOMMITTED, ROWLOCK, INDEX({{inbox_index_jobs}}), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[KeyDigest] = a.[KeyDigest]
          AND 1 = CASE WHEN i.[ExternalMessageId] LIKE N'relaybox-original:%' THEN 0 ELSE 1 END
        ORDER BY i.[Sequence] DESC
      ) AS j WHERE a.[KeyDigest] IS NOT NULL AND ISNULL(j.[Id], @none) <> ISNULL(a.[Id], @none);
      IF @@ROWCOUNT = 0 AND @tries > 0 BREAK;

      INSERT INTO @rows ([Id], [ExternalMessageId], [Consumer], [MessageType], [KeyDigest], [Sequence], [State], [Attempts], [DueMs],
        [EndedMs], [IsSchedule], [IsBroken], [Progress], [ScheduledAt], [Tenant])
      SELECT i.[Id], i.[ExternalMessageId], i.[Consumer], i.[MessageType], i.[KeyDigest], i.[Sequence],
        CASE WHEN i.[State] = 2 THEN N'processed' WHEN i.[State] = 3 THEN N'failed' WHEN i.[State] = 4 THEN N'discarded'
          WHEN i.[FinalAttempt] IS NOT NULL OR (i.[State] = 1 AND i.[LockedUntilUtc] > @now) THEN N'running' ELSE N'waiting' END,
        -- A claim counts its attempt, and a success takes it back. The tries of `onFailed` follow FinalAttempt.
        CONVERT(BIGINT, ISNULL(i.[FinalAttempt], i.[RetryCount])) + IIF(i.[State] = 2, 1, 0),
        DATEDIFF_BIG(millisecond, @epoch, ISNULL(i.[NextAttemptAtUtc], i.[CreatedAtUtc])),
        CASE WHEN i.[State] >= 2 THEN DATEDIFF_BIG(millisecond, @epoch, i.[ProcessedAtUtc]) END,
        IIF(i.[PartitionKey] IS NOT NULL AND i.[Source] COLLATE {{binary}} LIKE N'relaybox-job:relaybox.schedule:%', 1, 0),
        IIF(i.[LastError] LIKE N'The schedule of % has no next time: %', 1, 0),
        JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, '$."relaybox-schedule"'),
        TRY_CONVERT(DATETIMEOFFSET, JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, '$."relaybox-scheduled-at"')),
        i.[Tenant]
      FROM (SELECT a.[Id] FROM @asked AS a WHERE a.[Id] IS NOT NULL EXCEPT SELECT r.[Id] FROM @rows AS r) AS u
      INNER LOOP JOIN {{inbox}} AS i WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON i.[Id] = u.[Id];
      SET @tries += 1;
    END;

    -- STORED BY 0.19.0: its cancel has marked a claimed schedule as `ended`.
    DELETE FROM @rows WHERE [IsSchedule] = 1 AND ([State] NOT IN (N'waiting', N'running') OR [Progress] = N'ended');
    UPDATE @rows SET [MessageType] = SUBSTRING([MessageType], LEN(N'relaybox.schedule:') + 1, 200), [KeyDigest] = NULL WHERE [IsSchedule] = 1;
    UPDATE @rows SET [LaneDigest] = {{inbox_lane}} WHERE [State] = N'waiting';

    -- The key's head, if that is an earlier row.
    UPDATE r SET [Obstacle] = IIF(h.[State] = 3, N'blocked', N'parked')
    FROM @rows AS r CROSS APPLY (
      SELECT TOP (1) x.[State] FROM (
        SELECT y.[State], y.[Sequence] FROM (
          SELECT TOP (1) i.[State], i.[Sequence] FROM {{inbox}} AS i WITH (READCOMMITTED, ROWLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
          WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = r.[KeyDigest] AND i.[State] IN (0, 1, 3)
            AND i.[Sequence] < r.[Sequence] ORDER BY i.[Sequence]) AS y
        UNION ALL
        SELECT y.[State], y.[Sequence] FROM (
          SELECT TOP (1) i.[State], i.[Sequence] FROM {{inbox}} AS i WITH (READCOMMITTED, ROWLOCK, INDEX({{inbox_index_blocking}}), FORCESEEK)
          WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = r.[KeyDigest] AND i.[State] = 3
            AND i.[Sequence] < r.[Sequence] ORDER BY i.[Sequence]) AS y
      ) AS x ORDER BY x.[Sequence]
    ) AS h WHERE r.[State] = N'waiting' AND r.[KeyDigest] IS NOT NULL;

    UPDATE r SET [Obstacle] = CASE WHEN l.[PausedAtUtc] IS NOT NULL AND (l.[PausedUntilUtc] IS NULL OR l.[PausedUntilUtc] > @now) THEN N'paused'
      WHEN l.[UnavailableUntilUtc] IS NOT NULL THEN N'unavailable' WHEN l.[ThrottledUntilUtc] > @now THEN N'throttled' END
    FROM @rows AS r INNER LOOP JOIN {{inbox_lanes}} AS l WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON l.[LaneDigest] = r.[LaneDigest]
    WHERE r.[Obstacle] IS NULL;

    UPDATE r SET [Obstacle] = N'throttled'
    FROM @rows AS r INNER LOOP JOIN {{tenants}} AS t WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON t.[LaneDigest] = r.[LaneDigest] AND t.[Tenant] = r.[Tenant]
    WHERE r.[Obstacle] IS NULL AND t.[HeldUntilUtc] > @now;
  END TRY
  BEGIN CATCH
    THROW;
  END CATCH;

  -- FOR JSON leaves a null out.
  SELECT CASE WHEN r.[Id] IS NULL THEN N'null' ELSE (
    SELECT r.[ExternalMessageId] AS [id], r.[State] AS [state], r.[Attempts] AS [attempts],
      CASE WHEN r.[State] = N'waiting' THEN r.[DueMs] END AS [dueAt], r.[EndedMs] AS [endedAt],
      CASE WHEN r.[IsSchedule] = 0 THEN NULL WHEN r.[IsBroken] = 1 THEN N'broken' WHEN r.[ScheduledAt] IS NULL THEN N'saved' ELSE N'planned' END AS [schedule],
      CASE WHEN r.[IsSchedule] = 0 THEN NULL WHEN r.[IsBroken] = 1 OR r.[ScheduledAt] IS NULL THEN r.[DueMs]
        ELSE DATEDIFF_BIG(millisecond, @epoch, r.[ScheduledAt]) END AS [nextAt],
      r.[Obstacle] AS [obstacle]
    FOR JSON PATH, WITHOUT_ARRAY_WRAPPER) END AS [status]
  FROM @asked AS a LEFT JOIN @rows AS r ON r.[Id] = a.[Id] ORDER BY a.[n];
END;
