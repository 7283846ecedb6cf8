-- Delays for `inbox.add`, and the procedure of `inbox.cancel`. No table or index changes.
-- Every procedure now stops at its first error. A lock timeout ends only its own statement, so it would run on otherwise.

-- step: add
-- `outbox.add` for triggers and other languages. @added_id is the message's id, or null if the outbox already has it.
-- The texts are NVARCHAR(MAX), because a shorter parameter would silently cut them.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_add]
  @destination NVARCHAR(MAX), @message_type NVARCHAR(MAX), @payload NVARCHAR(MAX), @id UNIQUEIDENTIFIER = NULL,
  @partition_key NVARCHAR(MAX) = NULL, @correlation_id NVARCHAR(MAX) = NULL, @headers NVARCHAR(MAX) = NULL,
  @delay_seconds FLOAT = NULL, @send_at DATETIMEOFFSET = NULL, @max_retries INT = NULL, @added_id UNIQUEIDENTIFIER = NULL OUTPUT
AS
BEGIN
  SET NOCOUNT ON;
  SET @added_id = NULL;
  -- With IMPLICIT_TRANSACTIONS on, as under JDBC and ODBC without autocommit, EXEC does not begin the caller's transaction.
  -- BEGIN begins that one and a nested one, and COMMIT ends only the nested one.
  IF @@TRANCOUNT = 0 AND (@@OPTIONS & 2) = 2
  BEGIN
    BEGIN TRANSACTION;
    COMMIT TRANSACTION;
  END;
  IF @@TRANCOUNT = 0 THROW 51201, N'relaybox_add needs a transaction. Call it between BEGIN TRANSACTION and COMMIT, or in a trigger', 1;
  DECLARE @now DATETIMEOFFSET = TODATETIMEOFFSET(SYSUTCDATETIME(), 0), @problem NVARCHAR(400), @name NVARCHAR(255), @got INT;
  -- Brokers count UTF-8, which can take three bytes for a code unit. The relay checks the exact size.
  SET @problem = CASE
    WHEN ISNULL(DATALENGTH(@destination), 0) NOT BETWEEN 2 AND 600 OR @destination COLLATE {{binary}} LIKE N'%[^-A-Za-z0-9._]%'
      THEN N'@destination must be 1 to 300 characters (A-Z a-z 0-9 . _ -)'
    WHEN ISNULL(DATALENGTH(@message_type), 0) NOT BETWEEN 2 AND 400 THEN N'@message_type must be 1 to 200 characters'
    WHEN @message_type COLLATE {{binary}} = N'relaybox.unreadable' THEN N'@message_type must be a name that is not reserved by Relaybox'
    WHEN DATALENGTH(@partition_key) NOT BETWEEN 2 AND 400 THEN N'@partition_key must be 1 to 200 characters'
    WHEN DATALENGTH(@correlation_id) NOT BETWEEN 2 AND 400 THEN N'@correlation_id must be 1 to 200 characters'
    WHEN CONCAT(@message_type, @partition_key, @correlation_id) COLLATE {{binary}}
      LIKE CONCAT(N'%[', NCHAR(1), N'-', NCHAR(8), NCHAR(11), NCHAR(12), NCHAR(14), N'-', NCHAR(31), N']%')
      THEN N'@message_type, @partition_key and @correlation_id must be free of control characters'
    WHEN ISNULL(ISJSON(N'{"payload":' + @payload + N'}'), 0) = 0 OR ISJSON(N'[' + @payload + N']') = 0 THEN N'@payload must be JSON text'
    WHEN DATALENGTH(CONCAT(@payload, @headers, @message_type, @message_type, @partition_key, @correlation_id)) / 2 > 997000
      THEN N'@payload must be at most 997000 bytes, including the other fields'
    WHEN ISJSON(@headers) = 0 OR LEFT(LTRIM(@headers), 1) <> N'{' THEN N'@headers must be a JSON object'
    WHEN @delay_seconds NOT BETWEEN 0 AND 316224000 THEN N'@delay_seconds must be 0 to 316224000'
    WHEN @send_at > DATEADD(second, 316224000, @now) THEN N'@send_at must be at most ten years from now'
    WHEN IIF(@partition_key IS NULL, 0, 1) + IIF(@delay_seconds IS NULL, 0, 1) + IIF(@send_at IS NULL, 0, 1) > 1
      THEN N'@partition_key, @delay_seconds and @send_at cannot be combined'
    WHEN @max_retries < 0 THEN N'@max_retries must be 0 or more'
  END;
  IF @problem IS NULL
    SELECT @problem = N'@headers must have string values, and names that are not empty and do not start with "relaybox-"'
    FROM OPENJSON(@headers) AS h WHERE h.[type] <> 1 OR DATALENGTH(h.[key]) = 0 OR LOWER(h.[key]) LIKE N'relaybox-%';
  IF @problem IS NOT NULL
  BEGIN
    SET @problem = N'relaybox_add: ' + @problem;
    THROW 51203, @problem, 1;
  END;
  -- THROW also ends the caller's batch, which could otherwise commit without its message.
  BEGIN TRY
    IF @id IS NOT NULL
    BEGIN
      -- The lock that `outbox.add` takes, so that a duplicate waits and raises no error.
      SET @name = N'relaybox outbox ' + LOWER(CONVERT(NVARCHAR(36), @id));
      EXEC @got = sys.sp_getapplock @Resource = @name, @LockMode = 'Exclusive', @LockOwner = 'Transaction';
      IF @got = -3 THROW 51205, N'Relaybox: deadlock with another transaction that adds the same id or key. Roll back and try again', 1;
      IF @got < 0 THROW 51202, N'Relaybox: timed out waiting for another transaction that adds the same id or key', 1;
      IF EXISTS (SELECT 1 FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id) RETURN;
    END;
    SET @id = ISNULL(@id, NEWID());
    IF @delay_seconds > 0 SET @send_at = DATEADD(second, CONVERT(INT, CEILING(@delay_seconds)), @now);
    DECLARE @bucket TINYINT = CONVERT(TINYINT, CHECKSUM(NEWID()) & 63);
    SELECT @bucket = {{key_bucket}} FROM (SELECT @partition_key AS [PartitionKey]) AS g WHERE g.[PartitionKey] IS NOT NULL;
    INSERT INTO {{outbox}} ([Id], [Destination], [MessageType], [Payload], [Headers], [CorrelationId], [PartitionKey],
      [CreatedAtUtc], [NextAttemptAtUtc], [RetryCount], [MaxRetries], [State], [Parked], [Bucket])
    VALUES (@id, @destination, @message_type, @payload, @headers, @correlation_id, @partition_key,
      @now, IIF(@send_at > @now, SWITCHOFFSET(@send_at, '+00:00'), NULL), 0, ISNULL(@max_retries, 2147483647), 0, 0, @bucket);
    SET @added_id = @id;
  END TRY
  BEGIN CATCH
    THROW;
  END CATCH;
END;

-- step: cancel
-- `outbox.cancel`. A relay skips locked rows. So a row that is still not due once the delete has locked it has not been
-- read, and will not be until this transaction ends.
-- It checks @@ERROR, because TRY and CATCH could add error 3998 to a deadlock, and an ORM may report only the last error.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_cancel] @id UNIQUEIDENTIFIER
AS
BEGIN
  SET NOCOUNT ON;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: outbox.cancel needs a transaction', 1;
  DECLARE @outcome NVARCHAR(20) = N'unknown', @due DATETIMEOFFSET, @deleted INT, @error INT, @got INT,
    @name NVARCHAR(255) = CONCAT(N'relaybox outbox ', LOWER(CONVERT(NVARCHAR(36), @id)));
  -- The lock that `outbox.add` takes. Cancels and adds of one id take turns, even while it has no row, so the last reschedule wins.
  EXEC @got = sys.sp_getapplock @Resource = @name, @LockMode = 'Exclusive', @LockOwner = 'Transaction';
  IF @got = -3 THROW 51205, N'Relaybox: deadlock with another transaction that adds or cancels the same id. Roll back and try again', 1;
  IF @got < 0 THROW 51202, N'Relaybox: timed out waiting for another transaction that adds or cancels the same id', 1;
  SELECT @outcome = N'too-late', @due = IIF(o.[State] = 0 AND o.[RetryCount] = 0 AND o.[PartitionKey] IS NULL, o.[NextAttemptAtUtc], NULL)
  FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id;
  IF @@ERROR <> 0 RETURN;
  IF @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0)
  BEGIN
    SAVE TRANSACTION relaybox_cancel;
    -- The CASE keeps the optimizer to the primary key.
    DELETE o FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
    WHERE o.[Id] = @id AND 1 = CASE WHEN o.[State] = 0 AND o.[RetryCount] = 0 AND o.[NextAttemptAtUtc] = @due THEN 1 ELSE 0 END;
    SELECT @deleted = @@ROWCOUNT, @error = @@ERROR;
    IF @error <> 0 RETURN;
    IF @deleted = 1 AND @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0) SET @outcome = N'cancelled';
    ELSE ROLLBACK TRANSACTION relaybox_cancel;
  END;
  IF @outcome = N'unknown'
  BEGIN
    SELECT @outcome = N'too-late' FROM {{outbox_archive}} AS a WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE a.[Id] = @id;
    IF @@ERROR <> 0 RETURN;
  END;
  SELECT @outcome AS [outcome];
END;

-- step: inbox add
-- `inbox.add`. Takes a JSON array of checked rows, and returns the row ids that it added. It follows ingest's steps, in
-- ingest's order: lock the keys, number the rows as they are listed, and insert them by identity. If two sessions insert
-- one key or message, the second waits and gets a duplicate key. XACT_ABORT OFF keeps the caller's transaction usable then.
-- These fields are optional:
--   `alsoLock`   of the first row: keys that the transaction will need later. They join the one sorted lock
--   `ifDiffers`  an id to return if the row is a duplicate with another type or payload. An erased payload is not compared
--   `delayMs`, `sendAt`  when the row is due. A call with such a row also passes @delayed, only so that every earlier
--                body refuses the call. It would ignore the two fields, and the message would run at once
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_add] @messages NVARCHAR(MAX), @delayed BIT = 0
AS
BEGIN
  SET NOCOUNT ON;
  SET XACT_ABORT OFF;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: inbox.add needs a transaction', 1;
  DECLARE @noHead BIGINT = 9223372036854775807, @digest BINARY(32), @key BINARY(32), @n INT, @sequence BIGINT,
    @type NVARCHAR(200), @lane BINARY(32), @tries INT, @now DATETIMEOFFSET;
  DECLARE @input TABLE ([Identity] BINARY(32) NOT NULL, [n] INT NOT NULL UNIQUE, [KeyDigest] BINARY(32) NULL, [LaneDigest] BINARY(32) NOT NULL,
    [Id] UNIQUEIDENTIFIER NOT NULL, [Consumer] NVARCHAR(200) NOT NULL, [Source] NVARCHAR(200) NOT NULL,
    [ExternalMessageId] NVARCHAR(300) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL, [Payload] NVARCHAR(MAX) NOT NULL,
    [Headers] NVARCHAR(MAX) NULL, [CorrelationId] NVARCHAR(200) NULL, [PartitionKey] NVARCHAR(200) NULL, [MaxRetries] INT NOT NULL,
    [LastError] NVARCHAR(MAX) NULL, [IfDiffers] UNIQUEIDENTIFIER NULL, [Sequence] BIGINT NULL, [Result] UNIQUEIDENTIFIER NULL,
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, PRIMARY KEY ([Identity], [n]));
  DECLARE @keys TABLE ([KeyDigest] BINARY(32) NOT NULL INDEX [ByKey] CLUSTERED, [Consumer] NVARCHAR(200) NOT NULL,
    [Source] NVARCHAR(200) NOT NULL, [PartitionKey] NVARCHAR(200) NOT NULL);
  INSERT INTO @input ([Identity], [KeyDigest], [LaneDigest], [n], [Id], [Consumer], [Source], [ExternalMessageId], [MessageType],
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [IfDiffers], [DelayMs], [SendAt])
  SELECT {{inbox_identity}}, {{inbox_key}}, {{inbox_lane}}, g.*
  FROM OPENJSON(@messages) WITH ([n] INT '$.n', [Id] UNIQUEIDENTIFIER '$.id', [Consumer] NVARCHAR(200) '$.consumer',
    [Source] NVARCHAR(200) '$.source', [ExternalMessageId] NVARCHAR(300) '$.externalMessageId', [MessageType] NVARCHAR(200) '$.messageType',
    [Payload] NVARCHAR(MAX) '$.payload', [Headers] NVARCHAR(MAX) '$.headers', [CorrelationId] NVARCHAR(200) '$.correlationId',
    [PartitionKey] NVARCHAR(200) '$.partitionKey', [MaxRetries] INT '$.maxRetries', [LastError] NVARCHAR(MAX) '$.failedReason',
    [IfDiffers] UNIQUEIDENTIFIER '$.ifDiffers', [DelayMs] BIGINT '$.delayMs', [SendAt] DATETIMEOFFSET '$.sendAt') AS g;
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
            CASE WHEN r.[LastError] IS NOT NULL OR r.[PartitionKey] IS NOT NULL THEN NULL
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

    UPDATE r SET [Result] = r.[IfDiffers]
    FROM @input AS r INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK) ON i.[Identity] = r.[Identity]
    WHERE r.[Result] IS NULL AND ((i.[ErasedAtUtc] IS NULL AND CONVERT(VARBINARY(MAX), i.[Payload]) <> CONVERT(VARBINARY(MAX), r.[Payload]))
      OR CONVERT(VARBINARY(400), i.[MessageType]) <> CONVERT(VARBINARY(400), r.[MessageType]));

    DELETE k FROM (SELECT DISTINCT w.[KeyDigest] FROM @keys AS w) AS g
    INNER LOOP JOIN {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON k.[KeyDigest] = g.[KeyDigest] WHERE k.[HeadSequence] = @noHead;
  END TRY
  BEGIN CATCH
    IF XACT_STATE() = 1 ROLLBACK TRANSACTION relaybox_inbox_add;
    THROW;
  END CATCH;
  SELECT LOWER(CONVERT(NVARCHAR(36), r.[Result])) AS [id] FROM @input AS r WHERE r.[Result] IS NOT NULL;
END;

-- step: inbox cancel
-- `inbox.cancel`. Takes the message's identity as JSON. A claim skips locked rows. So a row that is still not due once the
-- delete has locked it has not been claimed, and will not be until this transaction ends.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_cancel] @message NVARCHAR(MAX)
AS
BEGIN
  SET NOCOUNT ON;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: inbox.cancel needs a transaction', 1;
  DECLARE @outcome NVARCHAR(20) = N'unknown', @digest BINARY(32), @id UNIQUEIDENTIFIER, @due DATETIMEOFFSET, @deleted INT,
    @error INT, @got INT, @name NVARCHAR(255);
  SELECT @digest = {{inbox_identity}}
  FROM OPENJSON(@message) WITH ([Consumer] NVARCHAR(200) '$.consumer', [Source] NVARCHAR(200) '$.source',
    [ExternalMessageId] NVARCHAR(300) '$.externalMessageId') AS g;
  -- Cancels of one message take turns, even while it has no row, so the last move wins.
  SET @name = CONCAT(N'relaybox inbox ', CONVERT(NVARCHAR(64), @digest, 2));
  EXEC @got = sys.sp_getapplock @Resource = @name, @LockMode = 'Exclusive', @LockOwner = 'Transaction';
  IF @got = -3 THROW 51205, N'Relaybox: deadlock with another transaction that cancels the same id. Roll back and try again', 1;
  IF @got < 0 THROW 51202, N'Relaybox: timed out waiting for another transaction that cancels the same id', 1;
  -- Only a job that has never run may go. Every other row must stay, to recognise its duplicates. A refunded attempt leaves
  -- RetryCount at 0, but it leaves an error or a history. Another program's row that is due from its creation has no delay,
  -- even if that program's clock is ahead.
  SELECT @outcome = N'too-late', @id = i.[Id],
    @due = IIF(i.[State] = 0 AND i.[RetryCount] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND ISNULL(i.[Replays], 0) = 0
      AND i.[PartitionKey] IS NULL AND i.[NextAttemptAtUtc] > i.[CreatedAtUtc], i.[NextAttemptAtUtc], NULL)
  FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Identity] = @digest;
  IF @@ERROR <> 0 RETURN;
  IF @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0)
  BEGIN
    SAVE TRANSACTION relaybox_inbox_cancel;
    -- The CASE keeps the optimizer to the primary key.
    DELETE i FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
    WHERE i.[Id] = @id AND 1 = CASE WHEN i.[State] = 0 AND i.[RetryCount] = 0 AND i.[NextAttemptAtUtc] = @due THEN 1 ELSE 0 END;
    SELECT @deleted = @@ROWCOUNT, @error = @@ERROR;
    IF @error <> 0 RETURN;
    IF @deleted = 1 AND @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0) SET @outcome = N'cancelled';
    ELSE ROLLBACK TRANSACTION relaybox_inbox_cancel;
  END;
  SELECT @outcome AS [outcome];
END;
