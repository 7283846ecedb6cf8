-- `inbox.add`. Takes a JSON array of checked rows, and returns the row ids that it added. It follows ingest's steps, in
-- ingest's order: lock the keys, number the rows as they are listed, and insert them by identity. If two sessions insert
-- one key or message, the second waits and gets a duplicate key. XACT_ABORT OFF keeps the caller's transaction usable then.
-- These fields are optional:
--   `alsoLock`   of the first row: keys that the transaction will need later. They join the one sorted lock
--   `ifDiffers`  an id to return if the row is a duplicate with another type or payload. An erased payload is not compared
--   `ifOtherType`  an id to return in place of that one, if the type differs
--   `delayMs`, `sendAt`  when the row is due. A call with such a row also passes @delayed, only so that every earlier
--                body refuses the call. It would ignore the two fields, and the message would run at once
--   `job`        `replaces` or `yields`, for a job with a `jobKey`. The first removes the key's unclaimed job. The second is
--                left out if any job waits. A call with such a row passes @jobs, for the same reason
-- A job with a `jobKey` is an ordered message whose source starts with 'relaybox-job:', and it may have a due time.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_add] @messages NVARCHAR(MAX), @delayed BIT = 0, @jobs BIT = 0
AS
BEGIN
  SET NOCOUNT ON;
  SET XACT_ABORT OFF;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: inbox.add needs a transaction', 1;
  DECLARE @noHead BIGINT = 9223372036854775807, @digest BINARY(32), @key BINARY(32), @n INT, @sequence BIGINT,
    @type NVARCHAR(200), @lane BINARY(32), @tries INT, @now DATETIMEOFFSET, @id UNIQUEIDENTIFIER, @job NVARCHAR(20);
  DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
  DECLARE @replaced TABLE ([By] UNIQUEIDENTIFIER NOT NULL, [Sequence] BIGINT NOT NULL, [CreatedAtUtc] DATETIMEOFFSET NOT NULL,
    [NextAttemptAtUtc] DATETIMEOFFSET NULL);
  DECLARE @input TABLE ([Identity] BINARY(32) NOT NULL, [n] INT NOT NULL UNIQUE, [KeyDigest] BINARY(32) NULL, [LaneDigest] BINARY(32) NOT NULL,
    [Id] UNIQUEIDENTIFIER NOT NULL, [Consumer] NVARCHAR(200) NOT NULL, [Source] NVARCHAR(200) NOT NULL,
    [ExternalMessageId] NVARCHAR(300) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL, [Payload] NVARCHAR(MAX) NOT NULL,
    [Headers] NVARCHAR(MAX) NULL, [CorrelationId] NVARCHAR(200) NULL, [PartitionKey] NVARCHAR(200) NULL, [MaxRetries] INT NOT NULL,
    [LastError] NVARCHAR(MAX) NULL, [IfDiffers] UNIQUEIDENTIFIER NULL, [Sequence] BIGINT NULL, [Result] UNIQUEIDENTIFIER NULL,
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, [IfOtherType] UNIQUEIDENTIFIER NULL, [Job] NVARCHAR(20) NULL,
    PRIMARY KEY ([Identity], [n]));
  DECLARE @keys TABLE ([KeyDigest] BINARY(32) NOT NULL INDEX [ByKey] CLUSTERED, [Consumer] NVARCHAR(200) NOT NULL,
    [Source] NVARCHAR(200) NOT NULL, [PartitionKey] NVARCHAR(200) NOT NULL);
  INSERT INTO @input ([Identity], [KeyDigest], [LaneDigest], [n], [Id], [Consumer], [Source], [ExternalMessageId], [MessageType],
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [IfDiffers], [DelayMs], [SendAt], [IfOtherType], [Job])
  SELECT {{inbox_identity}}, {{inbox_key}}, {{inbox_lane}}, g.*
  FROM OPENJSON(@messages) WITH ([n] INT '$.n', [Id] UNIQUEIDENTIFIER '$.id', [Consumer] NVARCHAR(200) '$.consumer',
    [Source] NVARCHAR(200) '$.source', [ExternalMessageId] NVARCHAR(300) '$.externalMessageId', [MessageType] NVARCHAR(200) '$.messageType',
    [Payload] NVARCHAR(MAX) '$.payload', [Headers] NVARCHAR(MAX) '$.headers', [CorrelationId] NVARCHAR(200) '$.correlationId',
    [PartitionKey] NVARCHAR(200) '$.partitionKey', [MaxRetries] INT '$.maxRetries', [LastError] NVARCHAR(MAX) '$.failedReason',
    [IfDiffers] UNIQUEIDENTIFIER '$.ifDiffers', [DelayMs] BIGINT '$.delayMs', [SendAt] DATETIMEOFFSET '$.sendAt',
    [IfOtherType] UNIQUEIDENTIFIER '$.ifOtherType', [Job] NVARCHAR(20) '$.job') AS g;
  INSERT INTO @keys ([KeyDigest], [Consumer], [Source], [PartitionKey])
  SELECT r.[KeyDigest], r.[Consumer], r.[Source], r.[PartitionKey] FROM @input AS r WHERE r.[KeyDigest] IS NOT NULL;
  INSERT INTO @keys ([KeyDigest], [Consumer], [Source], [PartitionKey])
  SELECT {{inbox_key}}, g.* FROM OPENJSON(@messages, '$[0].alsoLock')
    WITH ([Consumer] NVARCHAR(200) '$.consumer', [Source] NVARCHAR(200) '$.source', [PartitionKey] NVARCHAR(200) '$.partitionKey') AS g;

  SAVE TRANSACTION relaybox_inbox_add;
  BEGIN TRY
    SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w);
    WHILE @key IS NOT NULL
    BEGIN
      SET @tries = 0;
      WHILE 1 = 1
      BEGIN
        -- An update, because a read with UPDLOCK ignores READCOMMITTEDLOCK, and would miss a newer key under SNAPSHOT.
        UPDATE k SET [LockToken] = k.[LockToken]
        FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
        IF @@ROWCOUNT = 1 BREAK;
        BEGIN TRY
          INSERT INTO {{keys}} ([KeyDigest], [Consumer], [Source], [PartitionKey], [LaneDigest], [HeadSequence], [HeadType])
          SELECT TOP (1) @key, w.[Consumer], w.[Source], w.[PartitionKey], 0x, @noHead, N'' FROM @keys AS w WHERE w.[KeyDigest] = @key;
          BREAK;
        END TRY
        BEGIN CATCH
          SET @tries += 1;
          IF ERROR_NUMBER() NOT IN (2601, 2627) OR @tries = 10 THROW;
        END CATCH;
      END;
      SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w WHERE w.[KeyDigest] > @key);
    END;

    SET @n = (SELECT MIN(r.[n]) FROM @input AS r);
    WHILE @n IS NOT NULL
    BEGIN
      SET @sequence = NEXT VALUE FOR {{inbox_sequence}};
      UPDATE @input SET [Sequence] = @sequence WHERE [n] = @n;
      SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[n] > @n);
    END;

    -- An application that only adds has no startup check, and a copy of the rows leaves the sequence behind.
    IF EXISTS (
      SELECT 1 FROM @input AS r INNER LOOP JOIN {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON k.[KeyDigest] = r.[KeyDigest]
      WHERE k.[HeadSequence] > r.[Sequence] AND k.[HeadSequence] < @noHead
    ) THROW 51203, N'The inbox''s sequence has fallen behind a value that is already in use, so this message would overtake older ones of its key. Run "relaybox migrate" on this schema to repair it.', 1;

    SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r);
    SET @tries = 0;
    WHILE @digest IS NOT NULL
    BEGIN
      IF NOT EXISTS (SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK) WHERE i.[Identity] = @digest)
      BEGIN
        SELECT TOP (1) @n = r.[n], @key = r.[KeyDigest], @sequence = r.[Sequence], @type = r.[MessageType], @lane = r.[LaneDigest]
        FROM @input AS r WHERE r.[Identity] = @digest ORDER BY r.[n];
        SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
        BEGIN TRY
          INSERT INTO {{inbox}} ([Id], [Consumer], [Source], [ExternalMessageId], [MessageType], [Payload], [Headers], [CorrelationId],
            [PartitionKey], [MaxRetries], [LastError], [Sequence], [CreatedAtUtc], [State], [ProcessedAtUtc], [NextAttemptAtUtc])
          SELECT r.[Id], r.[Consumer], r.[Source], r.[ExternalMessageId], r.[MessageType], r.[Payload], r.[Headers], r.[CorrelationId],
            r.[PartitionKey], r.[MaxRetries], r.[LastError], r.[Sequence], @now,
            IIF(r.[LastError] IS NULL, 0, 3), IIF(r.[LastError] IS NULL, NULL, @now),
            CASE WHEN r.[LastError] IS NOT NULL OR (r.[PartitionKey] IS NOT NULL AND r.[Job] IS NULL) THEN NULL
              WHEN r.[SendAt] > @now THEN r.[SendAt]
              WHEN r.[DelayMs] > 0 THEN DATEADD(millisecond, CONVERT(INT, r.[DelayMs] % 1000), DATEADD(second, CONVERT(INT, r.[DelayMs] / 1000), @now)) END
          FROM @input AS r WHERE r.[n] = @n;
          UPDATE @input SET [Result] = [Id] WHERE [n] = @n;
          UPDATE k SET [HeadSequence] = @sequence, [HeadType] = @type, [LaneDigest] = @lane
          FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key AND @sequence < k.[HeadSequence];
        END TRY
        BEGIN CATCH
          -- Look for the duplicate again, because a cancel may have removed it. If it never appears, the .NET package's
          -- unique index takes another message for this one.
          SET @tries += 1;
          IF ERROR_NUMBER() NOT IN (2601, 2627) OR @tries = 10 THROW;
          CONTINUE;
        END CATCH;
      END;
      SET @tries = 0;
      SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r WHERE r.[Identity] > @digest);
    END;

    UPDATE r SET [Result] = IIF(CONVERT(VARBINARY(400), i.[MessageType]) <> CONVERT(VARBINARY(400), r.[MessageType]),
      ISNULL(r.[IfOtherType], r.[IfDiffers]), r.[IfDiffers])
    FROM @input AS r INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK) ON i.[Identity] = r.[Identity]
    WHERE r.[Result] IS NULL AND ((i.[ErasedAtUtc] IS NULL AND CONVERT(VARBINARY(MAX), i.[Payload]) <> CONVERT(VARBINARY(MAX), r.[Payload]))
      OR CONVERT(VARBINARY(400), i.[MessageType]) <> CONVERT(VARBINARY(400), r.[MessageType]));

    -- Each job is stored by now, at the end of its key. They go as they are listed, so the last one of a key wins.
    SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL);
    WHILE @n IS NOT NULL
    BEGIN
      SELECT @id = r.[Id], @key = r.[KeyDigest], @sequence = r.[Sequence], @job = r.[Job] FROM @input AS r WHERE r.[n] = @n;
      DELETE FROM @waiting;
      DELETE FROM @replaced;
      -- This reads only the index. A lookup of the running job's row could deadlock with its mark.
      INSERT INTO @waiting ([Id])
      SELECT i.[Id] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
      WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] = 0 AND i.[Sequence] < @sequence;
      IF @job = N'replaces'
      BEGIN
        -- Only a job that was never claimed may go. Any other may have called a provider under its id.
        DELETE i OUTPUT @id, deleted.[Sequence], deleted.[CreatedAtUtc], deleted.[NextAttemptAtUtc]
        INTO @replaced ([By], [Sequence], [CreatedAtUtc], [NextAttemptAtUtc])
        FROM @waiting AS w INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
        WHERE 1 = CASE WHEN i.[State] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND i.[AttemptStartedAtUtc] IS NULL
          AND ISNULL(i.[Replays], 0) = 0 THEN 1 ELSE 0 END;
        -- A due job hands on its turn and its age, or a busy key would stay at the end of a backlog.
        SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
        UPDATE i SET [Sequence] = o.[Sequence], [CreatedAtUtc] = o.[CreatedAtUtc], [NextAttemptAtUtc] = o.[NextAttemptAtUtc]
        FROM @replaced AS o INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = o.[By]
        WHERE 1 = CASE WHEN i.[NextAttemptAtUtc] IS NULL AND ISNULL(o.[NextAttemptAtUtc], @now) <= @now THEN 1 ELSE 0 END;
      END;
      IF @job = N'yields' AND (EXISTS (SELECT 1 FROM @waiting AS w) OR EXISTS (
          SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_blocking}}), FORCESEEK)
          WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = @key AND i.[State] = 3))
      BEGIN
        DELETE i FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
        UPDATE @input SET [Result] = NULL WHERE [n] = @n;
      END;
      UPDATE k SET [HeadSequence] = h.[Sequence], [NextAttemptAtUtc] = h.[NextAttemptAtUtc]
      FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) CROSS JOIN (
        SELECT TOP (1) i.[Sequence], i.[NextAttemptAtUtc] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] IN (0, 1, 3) ORDER BY i.[Sequence]
      ) AS h WHERE k.[KeyDigest] = @key AND 1 = CASE WHEN k.[Blocked] = 0 THEN 1 ELSE 0 END;
      SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL AND r.[n] > @n);
    END;

    DELETE k FROM (SELECT DISTINCT w.[KeyDigest] FROM @keys AS w) AS g
    INNER LOOP JOIN {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON k.[KeyDigest] = g.[KeyDigest] WHERE k.[HeadSequence] = @noHead;
  END TRY
  BEGIN CATCH
    IF XACT_STATE() = 1 ROLLBACK TRANSACTION relaybox_inbox_add;
    THROW;
  END CATCH;
  SELECT LOWER(CONVERT(NVARCHAR(36), r.[Result])) AS [id] FROM @input AS r WHERE r.[Result] IS NOT NULL;
END;
