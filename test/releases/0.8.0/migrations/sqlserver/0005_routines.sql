-- What an application may do without any right on the tables, which have the same owner as these procedures.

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
END;

-- step: cancel
-- `outbox.cancel`. A relay skips locked rows. So a row that is still not due once the delete has locked it has not been
-- read, and will not be until this transaction ends.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_cancel] @id UNIQUEIDENTIFIER
AS
BEGIN
  SET NOCOUNT ON;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: outbox.cancel needs a transaction', 1;
  DECLARE @outcome NVARCHAR(20) = N'unknown', @due DATETIMEOFFSET, @deleted INT;
  SELECT @outcome = N'too-late', @due = IIF(o.[State] = 0 AND o.[RetryCount] = 0 AND o.[PartitionKey] IS NULL, o.[NextAttemptAtUtc], NULL)
  FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id;
  IF @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0)
  BEGIN
    SAVE TRANSACTION relaybox_cancel;
    -- The CASE keeps the optimizer to the primary key.
    DELETE o FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
    WHERE o.[Id] = @id AND 1 = CASE WHEN o.[State] = 0 AND o.[RetryCount] = 0 AND o.[NextAttemptAtUtc] = @due THEN 1 ELSE 0 END;
    SET @deleted = @@ROWCOUNT;
    IF @deleted = 1 AND @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0) SET @outcome = N'cancelled';
    ELSE ROLLBACK TRANSACTION relaybox_cancel;
  END;
  IF @outcome = N'unknown'
    SELECT @outcome = N'too-late' FROM {{outbox_archive}} AS a WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE a.[Id] = @id;
  SELECT @outcome AS [outcome];
END;

-- step: inbox add
-- `inbox.add`. Takes a JSON array of checked rows, and returns the row ids that it added. It follows ingest's steps, in
-- ingest's order: lock the keys, number the rows as they are listed, and insert them by identity. If two sessions insert
-- one key or message, the second waits and gets a duplicate key. XACT_ABORT OFF keeps the caller's transaction usable then.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_add] @messages NVARCHAR(MAX)
AS
BEGIN
  SET NOCOUNT ON;
  SET XACT_ABORT OFF;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: inbox.add needs a transaction', 1;
  DECLARE @noHead BIGINT = 9223372036854775807, @digest BINARY(32), @key BINARY(32), @n INT, @sequence BIGINT,
    @type NVARCHAR(200), @lane BINARY(32);
  DECLARE @input TABLE ([Identity] BINARY(32) NOT NULL, [n] INT NOT NULL UNIQUE, [KeyDigest] BINARY(32) NULL, [LaneDigest] BINARY(32) NOT NULL,
    [Id] UNIQUEIDENTIFIER NOT NULL, [Consumer] NVARCHAR(200) NOT NULL, [Source] NVARCHAR(200) NOT NULL,
    [ExternalMessageId] NVARCHAR(300) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL, [Payload] NVARCHAR(MAX) NOT NULL,
    [Headers] NVARCHAR(MAX) NULL, [CorrelationId] NVARCHAR(200) NULL, [PartitionKey] NVARCHAR(200) NULL, [MaxRetries] INT NOT NULL,
    [LastError] NVARCHAR(MAX) NULL, [Sequence] BIGINT NULL, [Added] BIT NULL, PRIMARY KEY ([Identity], [n]));
  INSERT INTO @input ([Identity], [KeyDigest], [LaneDigest], [n], [Id], [Consumer], [Source], [ExternalMessageId], [MessageType],
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError])
  SELECT {{inbox_identity}}, {{inbox_key}}, {{inbox_lane}}, g.*
  FROM OPENJSON(@messages) WITH ([n] INT '$.n', [Id] UNIQUEIDENTIFIER '$.id', [Consumer] NVARCHAR(200) '$.consumer',
    [Source] NVARCHAR(200) '$.source', [ExternalMessageId] NVARCHAR(300) '$.externalMessageId', [MessageType] NVARCHAR(200) '$.messageType',
    [Payload] NVARCHAR(MAX) '$.payload', [Headers] NVARCHAR(MAX) '$.headers', [CorrelationId] NVARCHAR(200) '$.correlationId',
    [PartitionKey] NVARCHAR(200) '$.partitionKey', [MaxRetries] INT '$.maxRetries', [LastError] NVARCHAR(MAX) '$.failedReason') AS g;

  SAVE TRANSACTION relaybox_inbox_add;
  BEGIN TRY
    SET @key = (SELECT MIN(r.[KeyDigest]) FROM @input AS r WHERE r.[KeyDigest] IS NOT NULL);
    WHILE @key IS NOT NULL
    BEGIN
      WHILE NOT EXISTS (SELECT 1 FROM {{keys}} AS k WITH (UPDLOCK, ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key)
      BEGIN
        BEGIN TRY
          INSERT INTO {{keys}} ([KeyDigest], [Consumer], [Source], [PartitionKey], [LaneDigest], [HeadSequence], [HeadType])
          SELECT TOP (1) @key, r.[Consumer], r.[Source], r.[PartitionKey], 0x, @noHead, N'' FROM @input AS r WHERE r.[KeyDigest] = @key;
        END TRY
        BEGIN CATCH
          IF ERROR_NUMBER() NOT IN (2601, 2627) THROW;
        END CATCH;
      END;
      SET @key = (SELECT MIN(r.[KeyDigest]) FROM @input AS r WHERE r.[KeyDigest] > @key);
    END;

    SET @n = (SELECT MIN(r.[n]) FROM @input AS r);
    WHILE @n IS NOT NULL
    BEGIN
      SET @sequence = NEXT VALUE FOR {{inbox_sequence}};
      UPDATE @input SET [Sequence] = @sequence WHERE [n] = @n;
      SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[n] > @n);
    END;

    SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r);
    WHILE @digest IS NOT NULL
    BEGIN
      IF NOT EXISTS (SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK) WHERE i.[Identity] = @digest)
      BEGIN
        SELECT TOP (1) @n = r.[n], @key = r.[KeyDigest], @sequence = r.[Sequence], @type = r.[MessageType], @lane = r.[LaneDigest]
        FROM @input AS r WHERE r.[Identity] = @digest ORDER BY r.[n];
        BEGIN TRY
          INSERT INTO {{inbox}} ([Id], [Consumer], [Source], [ExternalMessageId], [MessageType], [Payload], [Headers], [CorrelationId],
            [PartitionKey], [MaxRetries], [LastError], [Sequence], [CreatedAtUtc], [State], [ProcessedAtUtc])
          SELECT r.[Id], r.[Consumer], r.[Source], r.[ExternalMessageId], r.[MessageType], r.[Payload], r.[Headers], r.[CorrelationId],
            r.[PartitionKey], r.[MaxRetries], r.[LastError], r.[Sequence], TODATETIMEOFFSET(SYSUTCDATETIME(), 0),
            IIF(r.[LastError] IS NULL, 0, 3), IIF(r.[LastError] IS NULL, NULL, TODATETIMEOFFSET(SYSUTCDATETIME(), 0))
          FROM @input AS r WHERE r.[n] = @n;
          UPDATE @input SET [Added] = 1 WHERE [n] = @n;
          UPDATE k SET [HeadSequence] = @sequence, [HeadType] = @type, [LaneDigest] = @lane
          FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key AND @sequence < k.[HeadSequence];
        END TRY
        BEGIN CATCH
          IF ERROR_NUMBER() NOT IN (2601, 2627) THROW;
          -- The .NET package's unique index can take another message for this one.
          IF NOT EXISTS (SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK) WHERE i.[Identity] = @digest) THROW;
        END CATCH;
      END;
      SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r WHERE r.[Identity] > @digest);
    END;

    DELETE k FROM (SELECT DISTINCT r.[KeyDigest] FROM @input AS r WHERE r.[KeyDigest] IS NOT NULL) AS g
    INNER LOOP JOIN {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON k.[KeyDigest] = g.[KeyDigest] WHERE k.[HeadSequence] = @noHead;
  END TRY
  BEGIN CATCH
    IF XACT_STATE() = 1 ROLLBACK TRANSACTION relaybox_inbox_add;
    THROW;
  END CATCH;
  SELECT LOWER(CONVERT(NVARCHAR(36), r.[Id])) AS [id] FROM @input AS r WHERE r.[Added] = 1;
END;
