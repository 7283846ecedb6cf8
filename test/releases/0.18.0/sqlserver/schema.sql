@@ 1,1602
-- 13 inbox add
@@ 1364,7
--   `ifOtherType`  an id to return in place of that one, if the type differs
@@ 1371,15
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, [IfOtherType] UNIQUEIDENTIFIER NULL, PRIMARY KEY ([Identity], [n]));
@@ 1031,3
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [IfDiffers], [DelayMs], [SendAt], [IfOtherType])
@@ 1035,5
    [IfDiffers] UNIQUEIDENTIFIER ''$.ifDiffers'', [DelayMs] BIGINT ''$.delayMs'', [SendAt] DATETIMEOFFSET ''$.sendAt'',
    [IfOtherType] UNIQUEIDENTIFIER ''$.ifOtherType'') AS g;
@@ 1397,80
    UPDATE r SET [Result] = IIF(CONVERT(VARBINARY(400), i.[MessageType]) <> CONVERT(VARBINARY(400), r.[MessageType]),
      ISNULL(r.[IfOtherType], r.[IfDiffers]), r.[IfDiffers])
@@ 1114,13
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 13 AND [Step] = N'inbox add')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (13, N'inbox add', N'OutboxMessages', N'InboxMessages');
@@ 28,2
IF NOT EXISTS (SELECT 1 FROM (VALUES (N'inbox add')) AS s ([Step]) WHERE NOT EXISTS (
  SELECT 1 FROM [dbo].[RelayboxSchemaVersion] AS v WHERE v.[Version] = 13 AND v.[Step] = s.[Step]))
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 13 AND [Step] = N'complete')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (13, N'complete', N'OutboxMessages', N'InboxMessages');
GO
-- 14 inbox add
@@ 1364,7
--   `ifOtherType`  an id to return in place of that one, if the type differs
@@ 1371,2
--   `job`        `replaces` or `yields`, for a job with a `jobKey`. The first removes the key''s unclaimed job. The second is
--                left out if any job waits. A call with such a row passes @jobs, for the same reason
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_add] @messages NVARCHAR(MAX), @delayed BIT = 0, @jobs BIT = 0
@@ 831,6
    @type NVARCHAR(200), @lane BINARY(32), @tries INT, @now DATETIMEOFFSET, @id UNIQUEIDENTIFIER, @job NVARCHAR(20);
  DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
  DECLARE @replaced TABLE ([By] UNIQUEIDENTIFIER NOT NULL, [Sequence] BIGINT NOT NULL, [CreatedAtUtc] DATETIMEOFFSET NOT NULL,
    [NextAttemptAtUtc] DATETIMEOFFSET NULL);
@@ 1025,5
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, [IfOtherType] UNIQUEIDENTIFIER NULL, [Job] NVARCHAR(20) NULL,
@@ 1030,4
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [IfDiffers], [DelayMs], [SendAt], [IfOtherType], [Job])
@@ 1035,5
    [IfDiffers] UNIQUEIDENTIFIER ''$.ifDiffers'', [DelayMs] BIGINT ''$.delayMs'', [SendAt] DATETIMEOFFSET ''$.sendAt'',
    [IfOtherType] UNIQUEIDENTIFIER ''$.ifOtherType'', [Job] NVARCHAR(20) ''$.job'') AS g;
@@ 1397,60
            CASE WHEN r.[LastError] IS NOT NULL OR (r.[PartitionKey] IS NOT NULL AND r.[Job] IS NULL) THEN NULL
@@ 1458,19
    UPDATE r SET [Result] = IIF(CONVERT(VARBINARY(400), i.[MessageType]) <> CONVERT(VARBINARY(400), r.[MessageType]),
      ISNULL(r.[IfOtherType], r.[IfDiffers]), r.[IfDiffers])
@@ 1114,4
    -- Each job is stored by now, at the end of its key. They go as they are listed, so the last one of a key wins.
    SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL);
@@ 870,2
      SELECT @id = r.[Id], @key = r.[KeyDigest], @sequence = r.[Sequence], @job = r.[Job] FROM @input AS r WHERE r.[n] = @n;
      DELETE FROM @waiting;
      DELETE FROM @replaced;
      -- This reads only the index. A lookup of the running job''s row could deadlock with its mark.
      INSERT INTO @waiting ([Id])
      SELECT i.[Id] FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
      WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] = 0 AND i.[Sequence] < @sequence;
      IF @job = N''replaces''
      BEGIN
        -- Only a job that was never claimed may go. Any other may have called a provider under its id.
        DELETE i OUTPUT @id, deleted.[Sequence], deleted.[CreatedAtUtc], deleted.[NextAttemptAtUtc]
        INTO @replaced ([By], [Sequence], [CreatedAtUtc], [NextAttemptAtUtc])
        FROM @waiting AS w INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
        WHERE 1 = CASE WHEN i.[State] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND i.[AttemptStartedAtUtc] IS NULL
          AND ISNULL(i.[Replays], 0) = 0 THEN 1 ELSE 0 END;
        -- A due job hands on its turn and its age, or a busy key would stay at the end of a backlog.
        SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
        UPDATE i SET [Sequence] = o.[Sequence], [CreatedAtUtc] = o.[CreatedAtUtc], [NextAttemptAtUtc] = o.[NextAttemptAtUtc]
        FROM @replaced AS o INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = o.[By]
        WHERE 1 = CASE WHEN i.[NextAttemptAtUtc] IS NULL AND ISNULL(o.[NextAttemptAtUtc], @now) <= @now THEN 1 ELSE 0 END;
      END;
      IF @job = N''yields'' AND (EXISTS (SELECT 1 FROM @waiting AS w) OR EXISTS (
          SELECT 1 FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_blocking]), FORCESEEK)
          WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = @key AND i.[State] = 3))
      BEGIN
        DELETE i FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
        UPDATE @input SET [Result] = NULL WHERE [n] = @n;
      END;
      UPDATE k SET [HeadSequence] = h.[Sequence], [NextAttemptAtUtc] = h.[NextAttemptAtUtc]
      FROM [dbo].[InboxKeys] AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) CROSS JOIN (
        SELECT TOP (1) i.[Sequence], i.[NextAttemptAtUtc] FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] IN (0, 1, 3) ORDER BY i.[Sequence]
      ) AS h WHERE k.[KeyDigest] = @key AND 1 = CASE WHEN k.[Blocked] = 0 THEN 1 ELSE 0 END;
      SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL AND r.[n] > @n);
@@ 867,2
@@ 1118,9
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 14 AND [Step] = N'inbox add')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (14, N'inbox add', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 14 inbox cancel
@@ 1497,3
-- With @jobs it takes a `jobKey`. Every earlier body refuses that parameter. It would answer `unknown`.
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_cancel] @message NVARCHAR(MAX), @jobs BIT = 0
@@ 1501,6
  IF @jobs = 1
  BEGIN
    SET XACT_ABORT OFF;
    DECLARE @key BINARY(32), @consumer NVARCHAR(200), @source NVARCHAR(200), @partitionKey NVARCHAR(200), @tries INT = 0;
    DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
    -- Ordered messages have keys too, and no producer may remove those.
    SELECT @key = CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([PartitionKey]))) + CONVERT(VARBINARY(400), [PartitionKey]))), @consumer = g.[Consumer], @source = g.[Source], @partitionKey = g.[PartitionKey]
    FROM OPENJSON(@message) WITH ([Consumer] NVARCHAR(200) ''$.consumer'', [Source] NVARCHAR(200) ''$.source'',
      [PartitionKey] NVARCHAR(200) ''$.partitionKey'') AS g
    WHERE g.[Source] COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:%'';
    -- These are the steps of an add that replaces a job, without the new job.
    SAVE TRANSACTION relaybox_inbox_cancel;
    BEGIN TRY
      WHILE @key IS NOT NULL
      BEGIN
@@ 1056,5
          VALUES (@key, @consumer, @source, @partitionKey, 0x, 0, N'''');
@@ 1062,7
      INSERT INTO @waiting ([Id])
      SELECT i.[Id] FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
      WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] = 0;
      DELETE i FROM @waiting AS w INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
      WHERE 1 = CASE WHEN i.[State] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND i.[AttemptStartedAtUtc] IS NULL
          AND ISNULL(i.[Replays], 0) = 0 THEN 1 ELSE 0 END;
      IF @@ROWCOUNT > 0 SET @outcome = N''cancelled'';
      IF EXISTS (
          SELECT 1 FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_blocking]), FORCESEEK)
          WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = @key AND i.[State] = 3)
        SET @outcome = N''too-late'';
      ELSE
      BEGIN
        UPDATE k SET [HeadSequence] = h.[Sequence], [HeadType] = h.[MessageType], [LaneDigest] = h.[LaneDigest],
          [NextAttemptAtUtc] = h.[NextAttemptAtUtc]
        FROM [dbo].[InboxKeys] AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) CROSS JOIN (
          SELECT TOP (1) i.[Sequence], i.[MessageType], i.[LaneDigest], i.[NextAttemptAtUtc]
          FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
          WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] IN (0, 1, 3) ORDER BY i.[Sequence]
        ) AS h WHERE k.[KeyDigest] = @key;
        IF @@ROWCOUNT = 1 SET @outcome = N''too-late'';
        ELSE DELETE k FROM [dbo].[InboxKeys] AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
      END;
    END TRY
    BEGIN CATCH
      IF XACT_STATE() = 1 ROLLBACK TRANSACTION relaybox_inbox_cancel;
      THROW;
    END CATCH;
    SELECT @outcome AS [outcome];
    RETURN;
  END;
@@ 1507,29
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 14 AND [Step] = N'inbox cancel')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (14, N'inbox cancel', N'OutboxMessages', N'InboxMessages');
@@ 28,2
IF NOT EXISTS (SELECT 1 FROM (VALUES (N'inbox add'), (N'inbox cancel')) AS s ([Step]) WHERE NOT EXISTS (
  SELECT 1 FROM [dbo].[RelayboxSchemaVersion] AS v WHERE v.[Version] = 14 AND v.[Step] = s.[Step]))
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 14 AND [Step] = N'complete')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (14, N'complete', N'OutboxMessages', N'InboxMessages');
@@ 1602,2