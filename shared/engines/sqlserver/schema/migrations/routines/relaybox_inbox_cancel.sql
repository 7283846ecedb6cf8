-- `inbox.cancel`. Takes the message's identity as JSON. A claim skips locked rows. So a row that is still not due once the
-- delete has locked it has not been claimed, and will not be until this transaction ends.
-- With @jobs it takes a `jobKey`. Every earlier body refuses that parameter. It would answer `unknown`.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_cancel] @message NVARCHAR(MAX), @jobs BIT = 0
AS
BEGIN
  SET NOCOUNT ON;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: inbox.cancel needs a transaction', 1;
  DECLARE @outcome NVARCHAR(20) = N'unknown', @digest BINARY(32), @id UNIQUEIDENTIFIER, @due DATETIMEOFFSET, @deleted INT,
    @error INT, @got INT, @name NVARCHAR(255);
  IF @jobs = 1
  BEGIN
    SET XACT_ABORT OFF;
    DECLARE @key BINARY(32), @consumer NVARCHAR(200), @source NVARCHAR(200), @partitionKey NVARCHAR(200), @tries INT = 0;
    DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
    -- Ordered messages have keys too, and no producer may remove those.
    SELECT @key = {{inbox_key}}, @consumer = g.[Consumer], @source = g.[Source], @partitionKey = g.[PartitionKey]
    FROM OPENJSON(@message) WITH ([Consumer] NVARCHAR(200) '$.consumer', [Source] NVARCHAR(200) '$.source',
      [PartitionKey] NVARCHAR(200) '$.partitionKey') AS g
    WHERE g.[Source] COLLATE {{binary}} LIKE N'relaybox-job:%';
    -- These are the steps of an add that replaces a job, without the new job.
    SAVE TRANSACTION relaybox_inbox_cancel;
    BEGIN TRY
      WHILE @key IS NOT NULL
      BEGIN
        UPDATE k SET [LockToken] = k.[LockToken]
        FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
        IF @@ROWCOUNT = 1 BREAK;
        BEGIN TRY
          INSERT INTO {{keys}} ([KeyDigest], [Consumer], [Source], [PartitionKey], [LaneDigest], [HeadSequence], [HeadType])
          VALUES (@key, @consumer, @source, @partitionKey, 0x, 0, N'');
          BREAK;
        END TRY
        BEGIN CATCH
          SET @tries += 1;
          IF ERROR_NUMBER() NOT IN (2601, 2627) OR @tries = 10 THROW;
        END CATCH;
      END;
      INSERT INTO @waiting ([Id])
      SELECT i.[Id] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
      WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] = 0;
      DELETE i FROM @waiting AS w INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
      WHERE 1 = CASE WHEN i.[State] = 0 AND i.[LastError] IS NULL AND i.[Attempts] IS NULL AND i.[AttemptStartedAtUtc] IS NULL
          AND ISNULL(i.[Replays], 0) = 0 THEN 1 ELSE 0 END;
      IF @@ROWCOUNT > 0 SET @outcome = N'cancelled';
      IF EXISTS (
          SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_blocking}}), FORCESEEK)
          WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = @key AND i.[State] = 3)
        SET @outcome = N'too-late';
      ELSE
      BEGIN
        UPDATE k SET [HeadSequence] = h.[Sequence], [HeadType] = h.[MessageType], [LaneDigest] = h.[LaneDigest],
          [NextAttemptAtUtc] = h.[NextAttemptAtUtc]
        FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) CROSS JOIN (
          SELECT TOP (1) i.[Sequence], i.[MessageType], i.[LaneDigest], i.[NextAttemptAtUtc]
          FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
          WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] IN (0, 1, 3) ORDER BY i.[Sequence]
        ) AS h WHERE k.[KeyDigest] = @key;
        IF @@ROWCOUNT = 1 SET @outcome = N'too-late';
        ELSE DELETE k FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
      END;
    END TRY
    BEGIN CATCH
      IF XACT_STATE() = 1 ROLLBACK TRANSACTION relaybox_inbox_cancel;
      THROW;
    END CATCH;
    SELECT @outcome AS [outcome];
    RETURN;
  END;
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
