@@ 1,1143

@@ 1380,7

@@ 1551,18

@@ 1683,11
-- 16 relaybox_schedule_save
BEGIN TRANSACTION;
EXEC (N'-- Saves one schedule for `relaybox_inbox_add`, which has locked its key and drawn its sequence. Only that procedure calls
-- it, so no login needs the right to. A worker''s move is in shared/inbox/store/move.ts.
--
-- It sets @outcome to `added` if it has changed the key''s schedule in place, and to `skipped` if it has left it alone. @id
-- is then that schedule''s id, if it has one. Otherwise @outcome is null, and the caller stores a new row with @headers.
CREATE OR ALTER PROCEDURE [dbo].[relaybox_schedule_save] @key BINARY(32), @sequence BIGINT, @payload NVARCHAR(MAX),
  @correlationId NVARCHAR(200), @job NVARCHAR(20), @inReplay BIT, @takesIds BIT, @headers NVARCHAR(MAX) OUTPUT,
  @outcome NVARCHAR(20) OUTPUT, @id UNIQUEIDENTIFIER OUTPUT
@@ 1006,3
  DECLARE @stored UNIQUEIDENTIFIER, @state INT, @maxRetries INT, @due DATETIMEOFFSET, @failed BIT, @old NVARCHAR(MAX),
    @progress NVARCHAR(4000), @now DATETIMEOFFSET, @owes BIT;
  SELECT @outcome = NULL, @id = NULL;
  -- The index and the row are read in separate statements, because a lookup could deadlock with a mark.
  SELECT TOP (1) @stored = i.[Id] FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
  WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key ORDER BY i.[Sequence] DESC;
  SELECT @state = i.[State], @maxRetries = i.[MaxRetries], @due = i.[NextAttemptAtUtc], @failed = IIF(i.[LastError] IS NULL, 0, 1),
    @old = CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END
  FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @stored;
  -- A time that came between two readings of the clock would be neither owed nor later than the save.
  SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
  SET @progress = JSON_VALUE(@old, ''$."relaybox-schedule"'');
  -- FOR 0.19.0: its cancel has marked a claimed schedule as `ended`.
  IF @progress = N''ended'' SET @stored = NULL;
  IF @stored IS NULL
  BEGIN
    -- A replay starts no schedule. It may have been cancelled since the replayed message.
    IF @job = N''yields'' SET @outcome = N''skipped'';
    RETURN;
  END;
  -- JSON_MODIFY leaves a null out.
  IF @job = N''replaces'' SET @headers = JSON_MODIFY(ISNULL(@headers, N''{}''), ''$."relaybox-schedule"'', @progress);
  SET @id = @stored;

  -- FOR 0.19.0, FROM HERE. Delete this once nobody rolls back to it.
  -- Its worker finishes the row that it has claimed, and adds a successor that `yields`. A save in that row would be
  -- lost, so the save goes behind it as a new row, and the successor is skipped. Its "Run now" needs the same.
  -- Only its workers claim a schedule with the highest MaxRetries.
  IF @inReplay = 0 AND ((@state = 1 AND @maxRetries = 2147483647) OR JSON_VALUE(@old, ''$."relaybox-run-now"'') IS NOT NULL)
  BEGIN
    SET @id = NULL;
    RETURN;
  END;
  -- Its functions send no `ids`, and know no id as an outcome.
  IF @takesIds = 0 SET @id = NULL;
  -- FOR 0.19.0, TO HERE.

  -- A replay changes no schedule either.
  SET @outcome = IIF(@job = N''yields'', N''skipped'', N''added'');
  IF @outcome = N''skipped'' RETURN;
  -- If its time has come, or its last try has failed, it keeps its planned time and the time of its earlier save.
  SET @owes = IIF(ISNULL(@due, @now) <= @now OR @failed = 1, 1, 0);
  IF @owes = 1 SET @headers = JSON_MODIFY(@headers, ''$."relaybox-scheduled-at"'', JSON_VALUE(@old, ''$."relaybox-scheduled-at"''));
  -- It becomes due, so that a worker plans it by the new payload. A worker that has claimed it keeps its lease, or a key
  -- that is saved all day would never run. The new sequence tells that worker of the save.
  UPDATE i SET [Payload] = @payload, [CorrelationId] = @correlationId, [Headers] = @headers, [Sequence] = @sequence,
    [NextAttemptAtUtc] = IIF(ISNULL(@due, i.[CreatedAtUtc]) < @now, ISNULL(@due, i.[CreatedAtUtc]), @now),
    [CreatedAtUtc] = IIF(@owes = 1, i.[CreatedAtUtc], @now)
  FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @stored;
END;');
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 16 AND [Step] = N'relaybox_schedule_save')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (16, N'relaybox_schedule_save', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 16 relaybox_inbox_add
@@ 1143,2
-- `added`, `skipped`, or for a duplicate that differs, `otherPayload` or `otherType`. A schedule that exists already has its
-- id as its outcome. It refuses a @version that it does not know. These fields are optional:
--   `delayMs`, `sendAt`  when the row is due. Of both, the earlier counts
--   `job`        set for a job with a `jobKey`. `replaces` removes the key''s unclaimed job. `yields` is sent by a replay.
--                It removes only a job that the replayed messages may cancel, and is skipped if another job waits
--   `keepsTime`  the job is due no later than the one that it replaces
-- The first row also has the fields of the whole call:
--   `alsoLock`   keys that the transaction will need later. They join the one sorted lock
--   `replayOf`   the sequences of the replayed messages
@@ 1159,2
--
-- It goes row by row, because only a loop takes locks in a certain order. If two sessions insert one key or message, the
-- second waits and gets a duplicate key. XACT_ABORT OFF keeps the caller''s transaction usable then.
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_add] @messages NVARCHAR(MAX), @version INT = NULL
@@ 1162,4
  IF @version IS NULL THROW 51207, N''Relaybox: this database no longer serves this release. Deploy 0.19.0 or later'', 1;
@@ 1166,4
    @delayMs BIGINT, @sendAt DATETIMEOFFSET, @due DATETIMEOFFSET, @mayWait BIT, @keepsTime BIT, @replayOf BIGINT,
    @oldSequence BIGINT, @oldCreated DATETIMEOFFSET, @oldDue DATETIMEOFFSET, @payload NVARCHAR(MAX), @headers NVARCHAR(MAX),
    @correlationId NVARCHAR(200), @outcome NVARCHAR(20), @inReplay BIT, @takesIds BIT;
  DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
@@ 1175,6
    [LastError] NVARCHAR(MAX) NULL, [Sequence] BIGINT NULL, [Outcome] NVARCHAR(20) NULL, [ScheduleId] UNIQUEIDENTIFIER NULL,
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, [Job] NVARCHAR(20) NULL, [KeepsTime] BIT NULL, [DueAt] DATETIMEOFFSET NULL,
    PRIMARY KEY ([Identity], [n]));
@@ 1184,3
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [DelayMs], [SendAt], [Job], [KeepsTime])
@@ 1189,5
    [DelayMs] BIGINT ''$.delayMs'', [SendAt] DATETIMEOFFSET ''$.sendAt'', [Job] NVARCHAR(20) ''$.job'', [KeepsTime] BIT ''$.keepsTime'') AS g;
@@ 1196,10
    -- 1. LOCK the keys in sorted order, as ingest does, and make those that are missing.
@@ 1206,23
    -- 2. NUMBER the messages as they are listed.
@@ 1229,14
    -- 3. SAVE the schedules that exist. A new one is a job like any other.
    SET @n = -1;
    WHILE 1 = 1
    BEGIN
      SELECT TOP (1) @n = r.[n], @key = r.[KeyDigest], @sequence = r.[Sequence], @payload = r.[Payload], @headers = r.[Headers],
        @correlationId = r.[CorrelationId], @job = r.[Job]
      FROM @input AS r WHERE r.[n] > @n AND r.[Job] IS NOT NULL AND r.[Source] COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:relaybox.schedule:%''
      ORDER BY r.[n];
      IF @@ROWCOUNT = 0 BREAK;
      IF @takesIds IS NULL
        SELECT @inReplay = IIF(@replayOf IS NULL, 0, 1), @takesIds = IIF(JSON_VALUE(@messages, ''$[0].ids'') IS NULL, 0, 1);
      EXEC [dbo].[relaybox_schedule_save] @key, @sequence, @payload, @correlationId, @job, @inReplay, @takesIds,
        @headers OUTPUT, @outcome OUTPUT, @id OUTPUT;
      UPDATE @input SET [Headers] = @headers, [Outcome] = @outcome, [ScheduleId] = @id WHERE [n] = @n;
@@ 1227,2
    -- 4. INSERT the messages in the order of their identities, as ingest does.
    SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r WHERE r.[Outcome] IS NULL);
@@ 1244,33
      SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r WHERE r.[Identity] > @digest AND r.[Outcome] IS NULL);
@@ 1227,2
    -- 5. COMPARE each duplicate with the message that is stored. An erased payload is not compared.
@@ 1281,5
    -- 6. POINT the jobs'' keys at their heads. Each new job is stored by now, at the end of its key, and the job that it
    -- replaces goes first. A schedule''s run has an id that comes from its time, so it can be a duplicate, and then replaces nothing.
@@ 1288,3
      SELECT @id = r.[Id], @key = r.[KeyDigest], @sequence = r.[Sequence], @job = r.[Job], @due = r.[DueAt], @keepsTime = r.[KeepsTime]
@@ 1294,2
@@ 1297,6
@@ 1319,17
        -- A due job hands on its place and its age, or a busy key would stay at the end of a backlog.
        SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
        IF ISNULL(@oldDue, @now) <= @now AND (@due IS NULL OR @keepsTime = 1)
          UPDATE i SET [Sequence] = @oldSequence, [CreatedAtUtc] = @oldCreated, [NextAttemptAtUtc] = @oldDue
@@ 1343,6
@@ 1350,22
  SELECT COALESCE(LOWER(CONVERT(NVARCHAR(36), r.[ScheduleId])), r.[Outcome], N''skipped'') AS [outcome] FROM @input AS r ORDER BY r.[n];
END;');
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 16 AND [Step] = N'relaybox_inbox_add')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (16, N'relaybox_inbox_add', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 16 relaybox_inbox_cancel
@@ 1386,6
@@ 1393,3
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_cancel] @message NVARCHAR(MAX), @version INT = NULL
@@ 1006,3
  IF @version IS NULL THROW 51207, N''Relaybox: this database no longer serves this release. Deploy 0.19.0 or later'', 1;
@@ 1400,5
    @head UNIQUEIDENTIFIER, @sequence BIGINT, @type NVARCHAR(200), @lane BINARY(32), @state INT,
    @otherSource NVARCHAR(200), @ofSchedule BIT;
@@ 1406,54
    -- A schedule and its runs share their key, under two sources. A schedule''s source is 18 characters longer, so a type
    -- that is too long for it has no schedule.
    SET @ofSchedule = IIF(@source COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:relaybox.schedule:%'', 1, 0);
    IF @jobId IS NULL AND DATALENGTH(@source) / 2 + 18 <= 200
      SET @otherSource = STUFF(@source, 1, LEN(N''relaybox-job:''), N''relaybox-job:relaybox.schedule:'');
    IF @jobId IS NOT NULL AND @ofSchedule = 1
      SET @otherSource = STUFF(@source, 1, LEN(N''relaybox-job:relaybox.schedule:''), N''relaybox-job:'');
    INSERT INTO @keys ([KeyDigest], [Source])
    SELECT CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([PartitionKey]))) + CONVERT(VARBINARY(400), [PartitionKey]))), g.[Source] FROM (
      SELECT @consumer AS [Consumer], @source AS [Source], @partitionKey AS [PartitionKey]
      UNION ALL SELECT @consumer, @otherSource, @partitionKey
    ) AS g WHERE g.[Source] IS NOT NULL;
@@ 1470,27
      -- A schedule''s id stands for its whole key, until that schedule ends.
      IF @ofSchedule = 1 AND EXISTS (
        SELECT 1 FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
        WHERE i.[Id] = @jobId AND 1 = CASE WHEN i.[ProcessedAtUtc] IS NULL THEN 1 ELSE 0 END
      ) SET @jobId = NULL;
@@ 1496,4
        SELECT @ofSchedule = IIF(w.[Source] COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:relaybox.schedule:%'', 1, 0), @head = NULL,
          @sequence = 9223372036854775807
        FROM @keys AS w WHERE w.[KeyDigest] = @key;
@@ 1501,3
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND (i.[State] = 0 OR @ofSchedule = 1);
        -- A schedule always goes, except in a replay. A worker that has claimed it then writes nothing for it.
        -- A job goes only if it was never claimed.
        DELETE i FROM @waiting AS w INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
        WHERE 1 = CASE WHEN i.[Id] <> @jobId THEN 0 WHEN @ofSchedule = 1 THEN IIF(@replayOf IS NULL, 1, 0)
          WHEN i.[State] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND i.[AttemptStartedAtUtc] IS NULL
          AND ISNULL(i.[Replays], 0) = 0 AND (@replayOf IS NULL
@@ 1508,23
@@ 1493,4
      -- Its job has been claimed or has ended, unless another transaction has replaced it while we waited for the key.
@@ 1541,10
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 16 AND [Step] = N'relaybox_inbox_cancel')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (16, N'relaybox_inbox_cancel', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 16 relaybox_inbox_get
@@ 1568,3
-- A schedule also has `schedule` and `nextAt`, and the obstacles of its runs'' type. One that has ended is `null`.
@@ 1572,19
    [State] NVARCHAR(20) NOT NULL, [Attempts] BIGINT NOT NULL, [DueMs] BIGINT NOT NULL, [EndedMs] BIGINT NULL, [IsSchedule] BIT NOT NULL,
    [IsBroken] BIT NOT NULL, [Progress] NVARCHAR(4000) NULL, [ScheduledAt] DATETIMEOFFSET NULL, [LaneDigest] BINARY(32) NULL, [Obstacle] NVARCHAR(20) NULL);
@@ 1593,21
    -- The statements share no snapshot. A key''s job can be replaced before its row is read, and the
@@ 1615,14
        [EndedMs], [IsSchedule], [IsBroken], [Progress], [ScheduledAt])
@@ 1630,8
        IIF(i.[LastError] LIKE N''The schedule of % has no next time: %'', 1, 0),
@@ 1638,7
    -- FOR 0.19.0: its cancel has marked a claimed schedule as `ended`.
    DELETE FROM @rows WHERE [IsSchedule] = 1 AND ([State] NOT IN (N''waiting'', N''running'') OR [Progress] = N''ended'');
    UPDATE @rows SET [MessageType] = SUBSTRING([MessageType], LEN(N''relaybox.schedule:'') + 1, 200), [KeyDigest] = NULL WHERE [IsSchedule] = 1;
@@ 1647,31
      CASE WHEN r.[IsSchedule] = 0 THEN NULL WHEN r.[IsBroken] = 1 THEN N''broken'' WHEN r.[ScheduledAt] IS NULL THEN N''saved'' ELSE N''planned'' END AS [schedule],
      CASE WHEN r.[IsSchedule] = 0 THEN NULL WHEN r.[IsBroken] = 1 OR r.[ScheduledAt] IS NULL THEN r.[DueMs]
        ELSE DATEDIFF_BIG(millisecond, @epoch, r.[ScheduledAt]) END AS [nextAt],
@@ 1679,4
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 16 AND [Step] = N'relaybox_inbox_get')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (16, N'relaybox_inbox_get', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 16 inbox broken
-- Finds the broken schedules among many that work. A filter cannot contain LIKE, so it has every ordered message that
-- is unfinished and has an error. A claim changes none of its columns.
IF INDEXPROPERTY(OBJECT_ID(N'[dbo].[InboxMessages]'), N'IX_InboxMessages_broken', 'IndexID') IS NULL
  CREATE INDEX [IX_InboxMessages_broken] ON [dbo].[InboxMessages] ([LaneDigest])
    INCLUDE ([Id], [PartitionKey], [ProcessedAtUtc], [LastError])
    WHERE [PartitionKey] IS NOT NULL AND [ProcessedAtUtc] IS NULL AND [LastError] IS NOT NULL WITH (ALLOW_PAGE_LOCKS = OFF, ONLINE = OFF);
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 16 AND [Step] = N'inbox broken')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (16, N'inbox broken', N'OutboxMessages', N'InboxMessages');
GO
IF NOT EXISTS (SELECT 1 FROM (VALUES (N'relaybox_schedule_save'), (N'relaybox_inbox_add'), (N'relaybox_inbox_cancel'), (N'relaybox_inbox_get'), (N'inbox broken')) AS s ([Step]) WHERE NOT EXISTS (
  SELECT 1 FROM [dbo].[RelayboxSchemaVersion] AS v WHERE v.[Version] = 16 AND v.[Step] = s.[Step]))
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 16 AND [Step] = N'complete')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (16, N'complete', N'OutboxMessages', N'InboxMessages');
@@ 1693,2