@@ 1,1240
-- 11 add
@@ 1139,49
  -- THROW also ends the caller''s batch, which could otherwise commit without its message.
  BEGIN TRY
    IF @id IS NOT NULL
    BEGIN
      -- The lock that `outbox.add` takes, so that a duplicate waits and raises no error.
      SET @name = N''relaybox outbox '' + LOWER(CONVERT(NVARCHAR(36), @id));
      EXEC @got = sys.sp_getapplock @Resource = @name, @LockMode = ''Exclusive'', @LockOwner = ''Transaction'';
      IF @got = -3 THROW 51205, N''Relaybox: deadlock with another transaction that adds the same id or key. Roll back and try again'', 1;
      IF @got < 0 THROW 51202, N''Relaybox: timed out waiting for another transaction that adds the same id or key'', 1;
      IF EXISTS (SELECT 1 FROM [dbo].[OutboxMessages] AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id) RETURN;
    END;
    SET @id = ISNULL(@id, NEWID());
    IF @delay_seconds > 0 SET @send_at = DATEADD(second, CONVERT(INT, CEILING(@delay_seconds)), @now);
    DECLARE @bucket TINYINT = CONVERT(TINYINT, CHECKSUM(NEWID()) & 63);
    SELECT @bucket = CONVERT(TINYINT, CONVERT(TINYINT, SUBSTRING(HASHBYTES(''SHA2_256'', CONVERT(VARBINARY(400), [PartitionKey])), 1, 1)) & 63) FROM (SELECT @partition_key AS [PartitionKey]) AS g WHERE g.[PartitionKey] IS NOT NULL;
    INSERT INTO [dbo].[OutboxMessages] ([Id], [Destination], [MessageType], [Payload], [Headers], [CorrelationId], [PartitionKey],
      [CreatedAtUtc], [NextAttemptAtUtc], [RetryCount], [MaxRetries], [State], [Parked], [Bucket])
    VALUES (@id, @destination, @message_type, @payload, @headers, @correlation_id, @partition_key,
      @now, IIF(@send_at > @now, SWITCHOFFSET(@send_at, ''+00:00''), NULL), 0, ISNULL(@max_retries, 2147483647), 0, 0, @bucket);
    SET @added_id = @id;
@@ 906,2
@@ 909,2
END;');
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 11 AND [Step] = N'add')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (11, N'add', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 11 cancel
@@ 795,3
-- It checks @@ERROR, because TRY and CATCH could add error 3998 to a deadlock, and an ORM may report only the last error.
@@ 798,5
  DECLARE @outcome NVARCHAR(20) = N''unknown'', @due DATETIMEOFFSET, @deleted INT, @error INT, @got INT,
@@ 951,7
  IF @@ERROR <> 0 RETURN;
@@ 806,6
    SELECT @deleted = @@ROWCOUNT, @error = @@ERROR;
    IF @error <> 0 RETURN;
@@ 813,4
  BEGIN
    SELECT @outcome = N''too-late'' FROM [dbo].[OutboxMessages_archive] AS a WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE a.[Id] = @id;
    IF @@ERROR <> 0 RETURN;
  END;
@@ 818,2
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 11 AND [Step] = N'cancel')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (11, N'cancel', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 11 inbox add
@@ 826,4
-- These fields are optional:
@@ 1015,2
--   `delayMs`, `sendAt`  when the row is due. A call with such a row also passes @delayed, only so that every earlier
--                body refuses the call. It would ignore the two fields, and the message would run at once
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_add] @messages NVARCHAR(MAX), @delayed BIT = 0
@@ 831,6
    @type NVARCHAR(200), @lane BINARY(32), @tries INT, @now DATETIMEOFFSET;
@@ 1025,5
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, PRIMARY KEY ([Identity], [n]));
@@ 1031,3
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [IfDiffers], [DelayMs], [SendAt])
@@ 1035,5
    [IfDiffers] UNIQUEIDENTIFIER ''$.ifDiffers'', [DelayMs] BIGINT ''$.delayMs'', [SendAt] DATETIMEOFFSET ''$.sendAt'') AS g;
@@ 1041,46
    SET @tries = 0;
@@ 878,6
        SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
@@ 884,2
            [PartitionKey], [MaxRetries], [LastError], [Sequence], [CreatedAtUtc], [State], [ProcessedAtUtc], [NextAttemptAtUtc])
          SELECT r.[Id], r.[Consumer], r.[Source], r.[ExternalMessageId], r.[MessageType], r.[Payload], r.[Headers], r.[CorrelationId],
            r.[PartitionKey], r.[MaxRetries], r.[LastError], r.[Sequence], @now,
            IIF(r.[LastError] IS NULL, 0, 3), IIF(r.[LastError] IS NULL, NULL, @now),
            CASE WHEN r.[LastError] IS NOT NULL OR r.[PartitionKey] IS NOT NULL THEN NULL
              WHEN r.[SendAt] > @now THEN r.[SendAt]
              WHEN r.[DelayMs] > 0 THEN DATEADD(millisecond, CONVERT(INT, r.[DelayMs] % 1000), DATEADD(second, CONVERT(INT, r.[DelayMs] / 1000), @now)) END
@@ 1099,6
          -- Look for the duplicate again, because a cancel may have removed it. If it never appears, the .NET package''s
          -- unique index takes another message for this one.
@@ 1065,2
          CONTINUE;
@@ 864,2
      SET @tries = 0;
@@ 1110,17
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 11 AND [Step] = N'inbox add')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (11, N'inbox add', N'OutboxMessages', N'InboxMessages');
@@ 28,2
-- 11 inbox cancel
BEGIN TRANSACTION;
EXEC (N'-- `inbox.cancel`. Takes the message''s identity as JSON. A claim skips locked rows. So a row that is still not due once the
-- delete has locked it has not been claimed, and will not be until this transaction ends.
CREATE OR ALTER PROCEDURE [dbo].[relaybox_inbox_cancel] @message NVARCHAR(MAX)
@@ 735,3
  IF @@TRANCOUNT = 0 THROW 51201, N''Relaybox: inbox.cancel needs a transaction'', 1;
  DECLARE @outcome NVARCHAR(20) = N''unknown'', @digest BINARY(32), @id UNIQUEIDENTIFIER, @due DATETIMEOFFSET, @deleted INT,
    @error INT, @got INT, @name NVARCHAR(255);
  SELECT @digest = CONVERT(BINARY(32), HASHBYTES(''SHA2_256'', CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH(ISNULL([Consumer], N'''')))) + CONVERT(VARBINARY(400), ISNULL([Consumer], N'''')) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([Source]))) + CONVERT(VARBINARY(400), [Source]) + CONVERT(BINARY(2), CONVERT(SMALLINT, DATALENGTH([ExternalMessageId]))) + CONVERT(VARBINARY(600), [ExternalMessageId])))
  FROM OPENJSON(@message) WITH ([Consumer] NVARCHAR(200) ''$.consumer'', [Source] NVARCHAR(200) ''$.source'',
    [ExternalMessageId] NVARCHAR(300) ''$.externalMessageId'') AS g;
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
@@ 806,2
    SAVE TRANSACTION relaybox_inbox_cancel;
    -- The CASE keeps the optimizer to the primary key.
    DELETE i FROM [dbo].[InboxMessages] AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
    WHERE i.[Id] = @id AND 1 = CASE WHEN i.[State] = 0 AND i.[RetryCount] = 0 AND i.[NextAttemptAtUtc] = @due THEN 1 ELSE 0 END;
    SELECT @deleted = @@ROWCOUNT, @error = @@ERROR;
    IF @error <> 0 RETURN;
    IF @deleted = 1 AND @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0) SET @outcome = N''cancelled'';
    ELSE ROLLBACK TRANSACTION relaybox_inbox_cancel;
  END;
@@ 818,2
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 11 AND [Step] = N'inbox cancel')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (11, N'inbox cancel', N'OutboxMessages', N'InboxMessages');
@@ 28,2
IF NOT EXISTS (SELECT 1 FROM (VALUES (N'add'), (N'cancel'), (N'inbox add'), (N'inbox cancel')) AS s ([Step]) WHERE NOT EXISTS (
  SELECT 1 FROM [dbo].[RelayboxSchemaVersion] AS v WHERE v.[Version] = 11 AND v.[Step] = s.[Step]))
IF NOT EXISTS (SELECT 1 FROM [dbo].[RelayboxSchemaVersion] WHERE [Version] = 11 AND [Step] = N'complete')
  INSERT INTO [dbo].[RelayboxSchemaVersion] ([Version], [Step], [OutboxTable], [InboxTable])
  VALUES (11, N'complete', N'OutboxMessages', N'InboxMessages');
@@ 1240,2