@@ 1,728

@@ 789,7

@@ 820,7

@@ 913,30

@@ 972,39

@@ 1127,13

@@ 1207,36

@@ 1316,7

@@ 1358,7

@@ 1491,7

@@ 1536,69

@@ 1734,13

@@ 1922,7

@@ 2027,11
-- 15 relaybox_add
@@ 728,2
-- A message whose id belongs to another type or destination is stored as Failed. An error would fail every write of a trigger
-- that has only renamed its type.
-- The texts are NVARCHAR(MAX), because a shorter parameter would silently cut them.
-- Every procedure stops at its first error. A lock timeout ends only its own statement, so it would run on otherwise.
@@ 1142,17
  DECLARE @stored_destination NVARCHAR(MAX), @stored_type NVARCHAR(MAX), @failure NVARCHAR(MAX), @digest CHAR(64);
@@ 1262,38
      SELECT @stored_destination = o.[Destination], @stored_type = o.[MessageType]
      FROM [dbo].[OutboxMessages] AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id;
    END;
    IF @stored_type IS NOT NULL
    BEGIN
      -- Even a binary collation ignores trailing spaces, so the lengths are compared too.
      IF @stored_destination COLLATE Latin1_General_100_BIN2 = @destination AND DATALENGTH(@stored_destination) = DATALENGTH(@destination)
        AND @stored_type COLLATE Latin1_General_100_BIN2 = @message_type AND DATALENGTH(@stored_type) = DATALENGTH(@message_type) RETURN;
      DECLARE @taken NVARCHAR(36) = LOWER(CONVERT(NVARCHAR(36), @id));
      SET @failure = CONCAT(N''The message was not sent: its id '', @taken, N'' belongs to a message of the type '', @stored_type, N'' for '',
        @stored_destination, N''. Give each type and destination its own ids. '',
        N''Requeue this message if it is a new one, and discard it if it is a repeat. It now has another id, and no partition key'');
      -- The id is derived, so a repeat stores no second row. Spaces keep the parts apart, because only the type can contain one.
      SET @digest = CONVERT(CHAR(64), HASHBYTES(''SHA2_256'', CONCAT(@taken, N'' '', @destination, N'' '', @message_type)), 2);
      -- A version 8 UUID: the first 8 is its version, and the second its variant.
      SET @id = CONVERT(UNIQUEIDENTIFIER, CONCAT(SUBSTRING(@digest, 1, 8), ''-'', SUBSTRING(@digest, 9, 4), ''-8'', SUBSTRING(@digest, 14, 3),
        ''-8'', SUBSTRING(@digest, 18, 3), ''-'', SUBSTRING(@digest, 21, 12)));
      -- Every call that derives this id holds the lock above, so it needs no lock of its own.
      IF EXISTS (SELECT 1 FROM [dbo].[OutboxMessages] AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id) RETURN;
      -- The row has no key, so a repeat under a renamed type blocks nothing. It keeps its time, for a requeue.
      SET @partition_key = NULL;
@@ 1301,6
      [CreatedAtUtc], [NextAttemptAtUtc], [RetryCount], [MaxRetries], [Parked], [Bucket], [State], [ProcessedAtUtc], [LastError])
    VALUES (@id, @destination, @message_type, @payload, @headers, @correlation_id, @partition_key,
      @now, IIF(@send_at > @now, SWITCHOFFSET(@send_at, ''+00:00''), NULL), 0, ISNULL(@max_retries, 2147483647), 0, @bucket,
      IIF(@failure IS NULL, 0, 3), IIF(@failure IS NULL, NULL, @now), @failure);
    IF @failure IS NULL SET @added_id = @id;
@@ 1311,5
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 15 AND [Step] = N'relaybox_add')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (15, N'relaybox_add', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 15 relaybox_cancel
@@ 1322,36
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 15 AND [Step] = N'relaybox_cancel')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (15, N'relaybox_cancel', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 15 relaybox_inbox_add
BEGIN TRANSACTION;
EXEC (N'-- `inbox.add`. Takes a JSON array of checked rows, each with its place `n`. Returns an outcome for each, in that order:
-- `added`, `skipped`, or for a duplicate that differs, `otherPayload` or `otherType`. It refuses a @version that it does not know.
--
-- It follows ingest''s steps, in ingest''s order: lock the keys, number the rows as they are listed, and insert them by
-- identity. If two sessions insert one key or message, the second waits and gets a duplicate key. XACT_ABORT OFF keeps the
-- caller''s transaction usable then. These fields are optional:
--   `alsoLock`   of the first row: keys that the transaction will need later. They join the one sorted lock
--   `delayMs`, `sendAt`  when the row is due. Of both, the earlier counts
--   `job`        `replaces` or `yields`, for a job with a `jobKey`. The first removes the key''s unclaimed job. The second is
--                skipped if any job waits, or if a cancel has ended the key''s claimed timer
--   `keepsTime`  the job is due no later than the one that it replaces
--   `replayOf`   of the first row: the sequences of the replayed messages. A job does not yield to one that they may cancel
--
-- Release 0.18.0 passes no @version, and may pass @delayed or @jobs. It gets the `id` of each added row, and the `ifDiffers`
-- or `ifOtherType` of a duplicate that differs.
--
-- A job with a `jobKey` is an ordered message whose source starts with ''relaybox-job:'', and it may have a due time.
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_add] @messages NVARCHAR(MAX), @delayed BIT = 0, @jobs BIT = 0, @version INT = NULL
@@ 831,4
  IF @version <> 2 THROW 51206, N''Relaybox: relaybox_inbox_add does not know this version of the request'', 1;
@@ 835,2
    @type NVARCHAR(200), @lane BINARY(32), @tries INT, @now DATETIMEOFFSET, @id UNIQUEIDENTIFIER, @job NVARCHAR(20),
    @delayMs BIGINT, @sendAt DATETIMEOFFSET, @due DATETIMEOFFSET, @mayWait BIT, @keepsTime BIT, @replayOf BIGINT, @isSchedule BIT,
    @progress NVARCHAR(4000), @planned NVARCHAR(4000), @oldSequence BIGINT, @oldCreated DATETIMEOFFSET, @oldDue DATETIMEOFFSET;
  DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
  DECLARE @timers TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY, [Sequence] BIGINT NOT NULL, [Progress] NVARCHAR(4000) NULL,
    [Planned] NVARCHAR(4000) NULL);
  DECLARE @replayed TABLE ([Sequence] BIGINT NOT NULL);
  DECLARE @replaced TABLE ([Sequence] BIGINT NOT NULL, [CreatedAtUtc] DATETIMEOFFSET NOT NULL, [NextAttemptAtUtc] DATETIMEOFFSET NULL);
@@ 838,4
    [LastError] NVARCHAR(MAX) NULL, [IfDiffers] UNIQUEIDENTIFIER NULL, [Sequence] BIGINT NULL, [Outcome] NVARCHAR(20) NULL,
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, [IfOtherType] UNIQUEIDENTIFIER NULL, [Job] NVARCHAR(20) NULL,
    [KeepsTime] BIT NULL, [DueAt] DATETIMEOFFSET NULL, PRIMARY KEY ([Identity], [n]));
@@ 1031,3
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [IfDiffers], [DelayMs], [SendAt], [IfOtherType], [Job],
    [KeepsTime])
@@ 1632,6
    [IfOtherType] UNIQUEIDENTIFIER ''$.ifOtherType'', [Job] NVARCHAR(20) ''$.job'', [KeepsTime] BIT ''$.keepsTime'') AS g;
  INSERT INTO @replayed ([Sequence]) SELECT CONVERT(BIGINT, g.[value]) FROM OPENJSON(@messages, ''$[0].replayOf'') AS g;
  SET @replayOf = (SELECT MIN(p.[Sequence]) FROM @replayed AS p);
@@ 1397,51
        SELECT TOP (1) @n = r.[n], @key = r.[KeyDigest], @sequence = r.[Sequence], @type = r.[MessageType], @lane = r.[LaneDigest],
          @delayMs = r.[DelayMs], @sendAt = r.[SendAt],
          @mayWait = IIF(r.[LastError] IS NULL AND (r.[PartitionKey] IS NULL OR r.[Job] IS NOT NULL), 1, 0)
@@ 1449,2
        SET @due = DATEADD(millisecond, CONVERT(INT, @delayMs % 1000), DATEADD(second, CONVERT(INT, @delayMs / 1000), @now));
        IF @due IS NULL OR @sendAt < @due SET @due = @sendAt;
        IF @due <= @now OR @mayWait = 0 SET @due = NULL;
@@ 1451,5
            IIF(r.[LastError] IS NULL, 0, 3), IIF(r.[LastError] IS NULL, NULL, @now), @due
          FROM @input AS r WHERE r.[n] = @n;
          UPDATE @input SET [Outcome] = N''added'', [DueAt] = @due WHERE [n] = @n;
@@ 1462,15
    -- An erased payload is not compared.
    UPDATE r SET [Outcome] = IIF(CONVERT(VARBINARY(400), i.[MessageType]) <> CONVERT(VARBINARY(400), r.[MessageType]), N''otherType'', N''otherPayload'')
    FROM @input AS r INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK) ON i.[Identity] = r.[Identity]
    WHERE r.[Outcome] IS NULL AND ((i.[ErasedAtUtc] IS NULL AND CONVERT(VARBINARY(MAX), i.[Payload]) <> CONVERT(VARBINARY(MAX), r.[Payload]))
@@ 1116,2
    -- Each new job is stored by now, at the end of its key. They go as they are listed, so the last one of a key wins.
    -- A schedule''s run can be a duplicate, because its id comes from its time. It then replaces nothing.
    SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL AND r.[Outcome] = N''added'');
@@ 870,2
      SELECT @id = r.[Id], @key = r.[KeyDigest], @sequence = r.[Sequence], @job = r.[Job], @due = r.[DueAt],
        @keepsTime = r.[KeepsTime],
        @isSchedule = IIF(r.[Source] COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:relaybox.schedule:%'', 1, 0)
      FROM @input AS r WHERE r.[n] = @n;
      DELETE FROM @waiting;
      DELETE FROM @timers;
@@ 1879,5

      IF @isSchedule = 1
      BEGIN
        -- The headers are read by the primary key, whose entry a mark does not change.
        INSERT INTO @timers ([Id], [Sequence])
        SELECT i.[Id], i.[Sequence] FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[Sequence] < @sequence;
        UPDATE t SET [Progress] = JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-schedule"''),
          [Planned] = JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-scheduled-at"'')
        FROM @timers AS t INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = t.[Id];
        -- A new timer goes on from where the key''s last one was.
        SET @progress = (SELECT TOP (1) t.[Progress] FROM @timers AS t ORDER BY t.[Sequence] DESC);
        IF @job = N''replaces'' AND @progress <> N''ended''
          UPDATE i SET [Headers] = JSON_MODIFY(ISNULL(i.[Headers], N''{}''), ''$."relaybox-schedule"'', @progress)
          FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
      END;

      -- Only a job that was never claimed may go. Any other may have called a provider under its id.
      IF @job = N''replaces'' OR @replayOf IS NOT NULL
        DELETE i OUTPUT deleted.[Sequence], deleted.[CreatedAtUtc], deleted.[NextAttemptAtUtc]
        INTO @replaced ([Sequence], [CreatedAtUtc], [NextAttemptAtUtc])
@@ 1889,2
          AND ISNULL(i.[Replays], 0) = 0 AND (@job = N''replaces''
            OR TRY_CONVERT(BIGINT, JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-added-by"'')) IN (SELECT p.[Sequence] FROM @replayed AS p)
            OR CASE WHEN JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-added-late"'') IS NOT NULL THEN i.[Sequence]
              ELSE TRY_CONVERT(BIGINT, JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-added-by"'')) END < @replayOf)
          THEN 1 ELSE 0 END;
      SET @oldSequence = NULL;
      SELECT TOP (1) @oldSequence = o.[Sequence], @oldCreated = o.[CreatedAtUtc], @oldDue = o.[NextAttemptAtUtc]
      FROM @replaced AS o ORDER BY o.[Sequence];

      IF @oldSequence IS NOT NULL
      BEGIN
@@ 1892,2
        -- A timer''s time has then come, so its run is owed, even if the new payload has other times.
        SET @planned = (SELECT TOP (1) t.[Planned] FROM @timers AS t WHERE t.[Sequence] = @oldSequence);
        IF ISNULL(@oldDue, @now) <= @now AND (@due IS NULL OR @keepsTime = 1)
          UPDATE i SET [Sequence] = @oldSequence, [CreatedAtUtc] = @oldCreated, [NextAttemptAtUtc] = @oldDue,
            [Headers] = IIF(@planned IS NULL, i.[Headers], JSON_MODIFY(ISNULL(i.[Headers], N''{}''), ''$."relaybox-scheduled-at"'', @planned))
          FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
        ELSE IF @keepsTime = 1 AND @oldDue < @due
          UPDATE i SET [NextAttemptAtUtc] = @oldDue
          FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
      END;
      IF @oldSequence IS NULL AND @job = N''yields'' AND (EXISTS (SELECT 1 FROM @waiting AS w)
        OR EXISTS (SELECT 1 FROM @timers AS t WHERE t.[Progress] = N''ended'')
        OR EXISTS (
@@ 1899,4
        UPDATE @input SET [Outcome] = N''skipped'' WHERE [n] = @n;
@@ 1904,6
      SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL AND r.[Outcome] = N''added'' AND r.[n] > @n);
@@ 1911,9
  IF @version IS NOT NULL
    SELECT ISNULL(r.[Outcome], N''skipped'') AS [outcome] FROM @input AS r ORDER BY r.[n];
  ELSE
    SELECT LOWER(CONVERT(NVARCHAR(36), a.[Result])) AS [id] FROM (
      SELECT CASE r.[Outcome] WHEN N''added'' THEN r.[Id] WHEN N''otherType'' THEN ISNULL(r.[IfOtherType], r.[IfDiffers])
        WHEN N''otherPayload'' THEN r.[IfDiffers] END AS [Result] FROM @input AS r
    ) AS a WHERE a.[Result] IS NOT NULL;
END;');
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 15 AND [Step] = N'relaybox_inbox_add')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (15, N'relaybox_inbox_add', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 15 relaybox_inbox_cancel
BEGIN TRANSACTION;
EXEC (N'-- `inbox.cancel`. Takes a message as JSON, and returns the outcome. It refuses a @version that it does not know.
-- The message has a consumer, a source, and these fields:
--   `externalMessageId` or `partitionKey`  the first for an id, and the second for a `jobKey`
--   `replayOf`  in a replay, the sequences of the replayed messages, lowest first. Only a keyed job that one of them or
--               an earlier message has added may go. A message that ran late, as after a delay, is as early as its job
-- Release 0.18.0 passes no @version, and passes @jobs with a `jobKey`.
--
-- A claim skips locked rows. So a row that is still not due once the delete has locked it has not been claimed, and will
-- not be until this transaction ends.
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_cancel] @message NVARCHAR(MAX), @jobs BIT = 0, @version INT = NULL
@@ 735,3
  IF @version <> 2 THROW 51206, N''Relaybox: relaybox_inbox_cancel does not know this version of the request'', 1;
@@ 1504,2
    @error INT, @got INT, @name NVARCHAR(255), @consumer NVARCHAR(200), @source NVARCHAR(200), @externalId NVARCHAR(300),
    @partitionKey NVARCHAR(200), @replayOf BIGINT, @jobId UNIQUEIDENTIFIER, @key BINARY(32), @tries INT,
    @head UNIQUEIDENTIFIER, @sequence BIGINT, @type NVARCHAR(200), @lane BINARY(32), @state INT;
  DECLARE @keys TABLE ([KeyDigest] BINARY(32) NOT NULL PRIMARY KEY, [Source] NVARCHAR(200) NOT NULL);
  DECLARE @replayed TABLE ([Sequence] BIGINT NOT NULL);
  DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
  SELECT @digest = CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([ExternalMessageId]))) + CONVERT(VARBINARY(600), [ExternalMessageId]))), @consumer = g.[Consumer], @source = g.[Source], @externalId = g.[ExternalMessageId],
    @partitionKey = CASE WHEN g.[ExternalMessageId] IS NULL THEN g.[PartitionKey] END
  FROM OPENJSON(@message) WITH ([Consumer] NVARCHAR(200) ''$.consumer'', [Source] NVARCHAR(200) ''$.source'',
    [ExternalMessageId] NVARCHAR(300) ''$.externalMessageId'', [PartitionKey] NVARCHAR(200) ''$.partitionKey'') AS g;
  INSERT INTO @replayed ([Sequence]) SELECT CONVERT(BIGINT, g.[value]) FROM OPENJSON(@message, ''$.replayOf'') AS g;
  SET @replayOf = (SELECT MIN(p.[Sequence]) FROM @replayed AS p);

  IF @externalId IS NOT NULL
  BEGIN
    -- Cancels of one message take turns, even while it has no row, so the last move wins.
    SET @name = CONCAT(N''relaybox inbox '', CONVERT(NVARCHAR(64), @digest, 2));
    EXEC @got = sys.sp_getapplock @Resource = @name, @LockMode = ''Exclusive'', @LockOwner = ''Transaction'';
    IF @got = -3 THROW 51205, N''Relaybox: deadlock with another transaction that cancels the same id. Roll back and try again'', 1;
    IF @got < 0 THROW 51202, N''Relaybox: timed out waiting for another transaction that cancels the same id'', 1;
    -- Only a job that has never run may go. Every other row must stay, to recognise its duplicates. A refunded attempt leaves
    -- RetryCount at 0, but it leaves an error or a history. Another program''s row that is due from its creation has no delay,
    -- even if that program''s clock is ahead.
    SELECT @outcome = N''too-late'', @id = i.[Id],
      @due = IIF(i.[State] = 0 AND i.[RetryCount] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND ISNULL(i.[Replays], 0) = 0
        AND i.[PartitionKey] IS NULL AND i.[NextAttemptAtUtc] > i.[CreatedAtUtc], i.[NextAttemptAtUtc], NULL)
    FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Identity] = @digest;
    IF @@ERROR <> 0 RETURN;
    IF @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0)
    BEGIN
      SAVE TRANSACTION relaybox_inbox_cancel;
      -- The CASE keeps the optimizer to the primary key.
      DELETE i FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
      WHERE i.[Id] = @id AND 1 = CASE WHEN i.[State] = 0 AND i.[RetryCount] = 0 AND i.[NextAttemptAtUtc] = @due THEN 1 ELSE 0 END;
      SELECT @deleted = @@ROWCOUNT, @error = @@ERROR;
      IF @error <> 0 RETURN;
      IF @deleted = 1 AND @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0) SET @outcome = N''cancelled'';
      ELSE ROLLBACK TRANSACTION relaybox_inbox_cancel;
@@ 867,2
    -- The id that `add` has returned for a `jobKey` is the row''s own. Texts are compared as bytes, because collations
    -- ignore case and trailing spaces.
    IF @outcome = N''unknown'' AND CONVERT(VARBINARY(400), @source) = CONVERT(VARBINARY(400), N''self'')
      SET @jobId = TRY_CONVERT(UNIQUEIDENTIFIER, @externalId);
    IF @jobId IS NOT NULL
    BEGIN
      SELECT @source = i.[Source], @partitionKey = i.[PartitionKey]
      FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
      WHERE i.[Id] = @jobId AND CONVERT(VARBINARY(400), ISNULL(i.[Consumer], N'''')) = CONVERT(VARBINARY(400), @consumer)
        AND CONVERT(VARBINARY(600), i.[ExternalMessageId]) = CONVERT(VARBINARY(600), @externalId);
      IF @@ERROR <> 0 RETURN;
    END;
  END;

  -- Ordered messages have keys too, and no producer may remove those.
  IF @partitionKey IS NOT NULL AND @source COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:%''
  BEGIN
    -- A key names its job, and the timer of its schedule. A timer''s source is 18 characters longer, and a type that is
    -- too long for it has no timer.
    INSERT INTO @keys ([KeyDigest], [Source])
    SELECT CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([PartitionKey]))) + CONVERT(VARBINARY(400), [PartitionKey]))), g.[Source] FROM (SELECT @consumer AS [Consumer], @source AS [Source], @partitionKey AS [PartitionKey]) AS g;
    IF @jobId IS NULL AND DATALENGTH(@source) / 2 + 18 <= 200
    BEGIN
      SET @source = STUFF(@source, 1, LEN(N''relaybox-job:''), N''relaybox-job:relaybox.schedule:'');
      INSERT INTO @keys ([KeyDigest], [Source])
      SELECT CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([PartitionKey]))) + CONVERT(VARBINARY(400), [PartitionKey]))), g.[Source] FROM (SELECT @consumer AS [Consumer], @source AS [Source], @partitionKey AS [PartitionKey]) AS g;
@@ 867,2
    -- These are the steps of an add that replaces a job, without the new job.
    SET XACT_ABORT OFF;
@@ 1950,2
      SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w);
@@ 1952,2
        SET @tries = 0;
        WHILE 1 = 1
        BEGIN
          UPDATE k SET [LockToken] = k.[LockToken]
          FROM [dbo].[InboxKeys] AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
          IF @@ROWCOUNT = 1 BREAK;
          BEGIN TRY
            INSERT INTO [dbo].[InboxKeys] ([KeyDigest], [Consumer], [Source], [PartitionKey], [LaneDigest], [HeadSequence], [HeadType])
            SELECT @key, @consumer, w.[Source], @partitionKey, 0x, 0, N'''' FROM @keys AS w WHERE w.[KeyDigest] = @key;
            BREAK;
          END TRY
          BEGIN CATCH
            SET @tries += 1;
            IF ERROR_NUMBER() NOT IN (2601, 2627) OR @tries = 10 THROW;
          END CATCH;
        END;
        SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w WHERE w.[KeyDigest] > @key);
      END;

      SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w);
@@ 1952,2
        SELECT @source = w.[Source], @head = NULL, @sequence = 9223372036854775807 FROM @keys AS w WHERE w.[KeyDigest] = @key;
        DELETE FROM @waiting;
        INSERT INTO @waiting ([Id])
        SELECT i.[Id] FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] = 0;
        DELETE i FROM @waiting AS w INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
        WHERE 1 = CASE WHEN i.[State] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND i.[AttemptStartedAtUtc] IS NULL
          AND ISNULL(i.[Replays], 0) = 0 AND (@jobId IS NULL OR i.[Id] = @jobId) AND (@replayOf IS NULL
            OR TRY_CONVERT(BIGINT, JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-added-by"'')) IN (SELECT p.[Sequence] FROM @replayed AS p)
            OR CASE WHEN JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-added-late"'') IS NOT NULL THEN i.[Sequence]
              ELSE TRY_CONVERT(BIGINT, JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-added-by"'')) END < @replayOf)
          THEN 1 ELSE 0 END;
        IF @@ROWCOUNT > 0 AND @outcome = N''unknown'' SET @outcome = N''cancelled'';

        -- The head is the earlier of two rows. A mark can move a job from the first index to the second without its key''s
        -- lock, so they are read in that order.
        SELECT TOP (1) @head = i.[Id], @sequence = i.[Sequence], @type = i.[MessageType], @lane = i.[LaneDigest], @state = i.[State],
          @due = i.[NextAttemptAtUtc]
        FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] IN (0, 1, 3) ORDER BY i.[Sequence];
        SELECT TOP (1) @head = i.[Id], @sequence = i.[Sequence], @type = i.[MessageType], @lane = i.[LaneDigest], @state = i.[State]
        FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX([IX_InboxMessages_blocking]), FORCESEEK)
        WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = @key AND i.[State] = 3 AND i.[Sequence] <= @sequence ORDER BY i.[Sequence];
        IF @head IS NULL
          DELETE k FROM [dbo].[InboxKeys] AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
        ELSE
        BEGIN
          UPDATE k SET [HeadSequence] = @sequence, [HeadType] = @type, [LaneDigest] = @lane, [Blocked] = IIF(@state = 3, 1, 0),
            [NextAttemptAtUtc] = IIF(@state = 3, NULL, @due)
          FROM [dbo].[InboxKeys] AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
          IF @jobId IS NULL SET @outcome = N''too-late'';
          -- A claimed timer may still add its run. This mark keeps it from adding its successor.
          IF @source COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:relaybox.schedule:%'' AND @replayOf IS NULL
            AND (@jobId IS NULL OR @jobId = @head OR @outcome = N''cancelled'')
            UPDATE i SET [Headers] = N''{"relaybox-schedule":"ended"}''
            FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @head;
        END;
        SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w WHERE w.[KeyDigest] > @key);
      END;

      -- Its job has been claimed, unless another transaction has replaced it while we waited for the key.
      IF @jobId IS NOT NULL AND @outcome = N''unknown''
        SELECT @outcome = N''too-late'' FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @jobId;
@@ 1990,5
@@ 1355,3
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 15 AND [Step] = N'relaybox_inbox_cancel')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (15, N'relaybox_inbox_cancel', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 15 inbox jobs
-- Finds the newest job of a `jobKey` for `inbox.get`, whose procedure names it. The index of keys has no finished rows.
-- It has every ordered message, because a filter cannot contain LIKE. A claim or a mark changes none of its columns.
IF INDEXPROPERTY(OBJECT_ID(N'[dbo].[InboxMessages]'), N'IX_InboxMessages_jobs', 'IndexID') IS NULL
  CREATE INDEX [IX_InboxMessages_jobs] ON [dbo].[InboxMessages] ([KeyDigest], [Sequence])
    INCLUDE ([Id], [ExternalMessageId], [PartitionKey])
    WHERE [PartitionKey] IS NOT NULL WITH (ALLOW_PAGE_LOCKS = OFF, ONLINE = OFF);
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 15 AND [Step] = N'inbox jobs')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (15, N'inbox jobs', N'OutboxMessages', N'InboxMessages');
GO
-- 15 relaybox_inbox_get
BEGIN TRANSACTION;
EXEC (N'-- `inbox.get`. Takes a JSON array of messages, each as `relaybox_inbox_cancel` takes it, with its place `n`. Returns a JSON
-- status or `null` for each, in that order. It refuses a @version that it does not know. Times are in milliseconds since 1970.
-- The unfinished timer of a schedule also has `nextAt`, and the obstacles of its runs'' type. A finished timer is `null`.
-- A producer''s login calls it, so it returns no text that a handler, a sender or an operator wrote.
--
-- READCOMMITTED keeps no lock, at any isolation level of the caller. It reads row versions if they are on, and otherwise
-- waits for a transaction that has changed the job. A dirty read could report a job or a success that is then rolled back.
-- A key''s indexes and its rows are read in separate statements, because a lookup could deadlock with a mark.
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_get] @messages NVARCHAR(MAX), @version INT = NULL
@@ 831,4
  IF ISNULL(@version, 0) <> 2 THROW 51206, N''Relaybox: relaybox_inbox_get does not know this version of the request'', 1;
  DECLARE @now DATETIMEOFFSET = TODATETIMEOFFSET(SYSUTCDATETIME(), 0), @epoch DATETIMEOFFSET = ''1970-01-01T00:00:00+00:00'',
    @none UNIQUEIDENTIFIER = ''00000000-0000-0000-0000-000000000000'', @tries INT = 0;
  -- What was asked for, and the row that it names.
  DECLARE @asked TABLE ([n] INT NOT NULL PRIMARY KEY, [Identity] BINARY(32) NULL, [KeyDigest] BINARY(32) NULL,
    [OwnId] UNIQUEIDENTIFIER NULL, [Consumer] NVARCHAR(200) NULL, [ExternalMessageId] NVARCHAR(300) NULL, [Id] UNIQUEIDENTIFIER NULL);
  -- Those rows. MessageType is the type whose obstacles count.
  DECLARE @rows TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY, [ExternalMessageId] NVARCHAR(300) NOT NULL,
    [Consumer] NVARCHAR(200) NULL, [MessageType] NVARCHAR(200) NOT NULL, [KeyDigest] BINARY(32) NULL, [Sequence] BIGINT NULL,
    [State] NVARCHAR(20) NOT NULL, [Attempts] BIGINT NOT NULL, [DueMs] BIGINT NOT NULL, [EndedMs] BIGINT NULL, [IsTimer] BIT NOT NULL,
    [Progress] NVARCHAR(4000) NULL, [ScheduledAt] DATETIMEOFFSET NULL, [LaneDigest] BINARY(32) NULL, [Obstacle] NVARCHAR(20) NULL);

  -- A lock timeout would otherwise end only its own statement.
  BEGIN TRY
    INSERT INTO @asked ([n], [Identity], [KeyDigest], [OwnId], [Consumer], [ExternalMessageId])
    SELECT g.[n], CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([ExternalMessageId]))) + CONVERT(VARBINARY(600), [ExternalMessageId]))),
      CASE WHEN g.[ExternalMessageId] IS NULL AND g.[Source] COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:%'' THEN CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([PartitionKey]))) + CONVERT(VARBINARY(400), [PartitionKey]))) END,
      CASE WHEN CONVERT(VARBINARY(400), g.[Source]) = CONVERT(VARBINARY(400), N''self'') THEN TRY_CONVERT(UNIQUEIDENTIFIER, g.[ExternalMessageId]) END,
      g.[Consumer], g.[ExternalMessageId]
    FROM OPENJSON(@messages) WITH ([n] INT ''$.n'', [Consumer] NVARCHAR(200) ''$.consumer'', [Source] NVARCHAR(200) ''$.source'',
      [ExternalMessageId] NVARCHAR(300) ''$.externalMessageId'', [PartitionKey] NVARCHAR(200) ''$.partitionKey'') AS g;

    UPDATE a SET [Id] = i.[Id]
    FROM @asked AS a INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON i.[Identity] = a.[Identity];
    -- The id that `add` has returned for a `jobKey` is the row''s own. Texts are compared as bytes, because collations
    -- ignore case and trailing spaces.
    UPDATE a SET [Id] = i.[Id]
    FROM @asked AS a INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON i.[Id] = a.[OwnId]
    WHERE a.[Id] IS NULL AND 1 = CASE WHEN i.[Source] COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:%''
      AND CONVERT(VARBINARY(400), ISNULL(i.[Consumer], N'''')) = CONVERT(VARBINARY(400), a.[Consumer])
      AND CONVERT(VARBINARY(600), i.[ExternalMessageId]) = CONVERT(VARBINARY(600), a.[ExternalMessageId]) THEN 1 ELSE 0 END;

    -- The statements share no snapshot. A key''s job can be replaced, or its timer succeeded, before its row is read, and the
    -- key would seem to have none. So each key is looked up again until its newest job is the one that was read.
    WHILE @tries < 10
    BEGIN
      -- A requeue with a new payload leaves a Discarded copy, with the same key and sequence.
      UPDATE a SET [Id] = j.[Id]
      FROM @asked AS a OUTER APPLY (
        SELECT TOP (1) i.[Id] FROM [dbo].[InboxMessages] AS i WITH (READCOMMITTED, ROWLOCK, INDEX([IX_InboxMessages_jobs]), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[KeyDigest] = a.[KeyDigest]
          AND 1 = CASE WHEN i.[ExternalMessageId] LIKE N''relaybox-original:%'' THEN 0 ELSE 1 END
        ORDER BY i.[Sequence] DESC
      ) AS j WHERE a.[KeyDigest] IS NOT NULL AND ISNULL(j.[Id], @none) <> ISNULL(a.[Id], @none);
      IF @@ROWCOUNT = 0 AND @tries > 0 BREAK;

      INSERT INTO @rows ([Id], [ExternalMessageId], [Consumer], [MessageType], [KeyDigest], [Sequence], [State], [Attempts], [DueMs],
        [EndedMs], [IsTimer], [Progress], [ScheduledAt])
      SELECT i.[Id], i.[ExternalMessageId], i.[Consumer], i.[MessageType], i.[KeyDigest], i.[Sequence],
        CASE WHEN i.[State] = 2 THEN N''processed'' WHEN i.[State] = 3 THEN N''failed'' WHEN i.[State] = 4 THEN N''discarded''
          WHEN i.[FinalAttempt] IS NOT NULL OR (i.[State] = 1 AND i.[LockedUntilUtc] > @now) THEN N''running'' ELSE N''waiting'' END,
        -- A claim counts its attempt, and a success takes it back. The tries of `onFailed` follow FinalAttempt.
        CONVERT(BIGINT, ISNULL(i.[FinalAttempt], i.[RetryCount])) + IIF(i.[State] = 2, 1, 0),
        DATEDIFF_BIG(millisecond, @epoch, ISNULL(i.[NextAttemptAtUtc], i.[CreatedAtUtc])),
        CASE WHEN i.[State] >= 2 THEN DATEDIFF_BIG(millisecond, @epoch, i.[ProcessedAtUtc]) END,
        IIF(i.[PartitionKey] IS NOT NULL AND i.[Source] COLLATE Latin1_General_100_BIN2 LIKE N''relaybox-job:relaybox.schedule:%'', 1, 0),
        JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-schedule"''),
        TRY_CONVERT(DATETIMEOFFSET, JSON_VALUE(CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END, ''$."relaybox-scheduled-at"''))
      FROM (SELECT a.[Id] FROM @asked AS a WHERE a.[Id] IS NOT NULL EXCEPT SELECT r.[Id] FROM @rows AS r) AS u
      INNER LOOP JOIN [dbo].[InboxMessages] AS i WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON i.[Id] = u.[Id];
      SET @tries += 1;
@@ 867,2
    DELETE FROM @rows WHERE [IsTimer] = 1 AND ([State] NOT IN (N''waiting'', N''running'') OR [Progress] = N''ended'');
    UPDATE @rows SET [MessageType] = SUBSTRING([MessageType], LEN(N''relaybox.schedule:'') + 1, 200), [KeyDigest] = NULL WHERE [IsTimer] = 1;
    UPDATE @rows SET [LaneDigest] = CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([MessageType]))) + CONVERT(VARBINARY(400), [MessageType]))) WHERE [State] = N''waiting'';

    -- The key''s head, if that is an earlier row.
    UPDATE r SET [Obstacle] = IIF(h.[State] = 3, N''blocked'', N''parked'')
    FROM @rows AS r CROSS APPLY (
      SELECT TOP (1) x.[State] FROM (
        SELECT y.[State], y.[Sequence] FROM (
          SELECT TOP (1) i.[State], i.[Sequence] FROM [dbo].[InboxMessages] AS i WITH (READCOMMITTED, ROWLOCK, INDEX([IX_InboxMessages_key]), FORCESEEK)
          WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = r.[KeyDigest] AND i.[State] IN (0, 1, 3)
            AND i.[Sequence] < r.[Sequence] ORDER BY i.[Sequence]) AS y
        UNION ALL
        SELECT y.[State], y.[Sequence] FROM (
          SELECT TOP (1) i.[State], i.[Sequence] FROM [dbo].[InboxMessages] AS i WITH (READCOMMITTED, ROWLOCK, INDEX([IX_InboxMessages_blocking]), FORCESEEK)
          WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = r.[KeyDigest] AND i.[State] = 3
            AND i.[Sequence] < r.[Sequence] ORDER BY i.[Sequence]) AS y
      ) AS x ORDER BY x.[Sequence]
    ) AS h WHERE r.[State] = N''waiting'' AND r.[KeyDigest] IS NOT NULL;

    UPDATE r SET [Obstacle] = CASE WHEN l.[PausedAtUtc] IS NOT NULL AND (l.[PausedUntilUtc] IS NULL OR l.[PausedUntilUtc] > @now) THEN N''paused''
      WHEN l.[UnavailableUntilUtc] IS NOT NULL THEN N''unavailable'' WHEN l.[ThrottledUntilUtc] > @now THEN N''throttled'' END
    FROM @rows AS r INNER LOOP JOIN [dbo].[InboxLanes] AS l WITH (READCOMMITTED, ROWLOCK, FORCESEEK) ON l.[LaneDigest] = r.[LaneDigest]
    WHERE r.[Obstacle] IS NULL;
@@ 1311,4

  -- FOR JSON leaves a null out.
  SELECT CASE WHEN r.[Id] IS NULL THEN N''null'' ELSE (
    SELECT r.[ExternalMessageId] AS [id], r.[State] AS [state], r.[Attempts] AS [attempts],
      CASE WHEN r.[State] = N''waiting'' THEN r.[DueMs] END AS [dueAt], r.[EndedMs] AS [endedAt],
      CASE WHEN r.[IsTimer] = 1 THEN ISNULL(DATEDIFF_BIG(millisecond, @epoch, r.[ScheduledAt]), r.[DueMs]) END AS [nextAt],
      r.[Obstacle] AS [obstacle]
    FOR JSON PATH, WITHOUT_ARRAY_WRAPPER) END AS [status]
  FROM @asked AS a LEFT JOIN @rows AS r ON r.[Id] = a.[Id] ORDER BY a.[n];
END;');
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 15 AND [Step] = N'relaybox_inbox_get')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (15, N'relaybox_inbox_get', N'OutboxMessages', N'InboxMessages');
@@ 28,2
IF NOT EXISTS (SELECT 1 FROM (VALUES (N'relaybox_add'), (N'relaybox_cancel'), (N'relaybox_inbox_add'), (N'relaybox_inbox_cancel'), (N'inbox jobs'), (N'relaybox_inbox_get')) AS s ([Step]) WHERE NOT EXISTS (
  SELECT 1 FROM [dbo].[RelayboxSchemaVersion] AS v WHERE v.[Version] = 15 AND v.[Step] = s.[Step]))
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 15 AND [Step] = N'complete')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (15, N'complete', N'OutboxMessages', N'InboxMessages');
@@ 2037,2