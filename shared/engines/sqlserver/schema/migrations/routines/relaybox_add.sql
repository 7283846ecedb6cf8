-- `outbox.add` for triggers and other languages. @added_id is the message's id, or null if the outbox already has it.
-- A message whose id belongs to another type, destination or tenant is stored as Failed. An error would fail every write of
-- a trigger that has only renamed its type.
-- The tenant comes as a header, as on PostgreSQL.
-- The texts are NVARCHAR(MAX), because a shorter parameter would silently cut them.
-- Every procedure stops at its first error. A lock timeout ends only its own statement, so it would run on otherwise.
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
  DECLARE @stored_destination NVARCHAR(MAX), @stored_type NVARCHAR(MAX), @stored_tenant NVARCHAR(MAX), @failure NVARCHAR(MAX), @digest CHAR(64);
  DECLARE @tenant NVARCHAR(MAX), @tenant_type INT;
  DECLARE @has_control NVARCHAR(40) = CONCAT(N'%[', NCHAR(1), N'-', NCHAR(8), NCHAR(11), NCHAR(12), NCHAR(14), N'-', NCHAR(31), N']%');
  -- What JavaScript's `trim` removes, because the receiver checks the tenant with that.
  DECLARE @has_blank NVARCHAR(40) = CONCAT(N'%[', NCHAR(9), N'-', NCHAR(13), N' ', NCHAR(160), NCHAR(5760), NCHAR(8192), N'-', NCHAR(8202),
    NCHAR(8232), NCHAR(8233), NCHAR(8239), NCHAR(8287), NCHAR(12288), NCHAR(65279), N']%');
  IF ISJSON(@headers) = 1
    SELECT @tenant = h.[value], @tenant_type = h.[type] FROM OPENJSON(@headers) AS h WHERE h.[key] = N'relaybox-tenant';
  IF @tenant_type IS NOT NULL
  BEGIN
    SET @headers = JSON_MODIFY(@headers, '$."relaybox-tenant"', NULL);
    IF NOT EXISTS (SELECT 1 FROM OPENJSON(@headers) AS h) SET @headers = NULL;
  END;
  -- Brokers count UTF-8, which can take three bytes for a code unit. The relay checks the exact size.
  SET @problem = CASE
    WHEN ISNULL(DATALENGTH(@destination), 0) NOT BETWEEN 2 AND 600 OR @destination COLLATE {{binary}} LIKE N'%[^-A-Za-z0-9._]%'
      THEN N'@destination must be 1 to 300 characters (A-Z a-z 0-9 . _ -)'
    WHEN ISNULL(DATALENGTH(@message_type), 0) NOT BETWEEN 2 AND 400 THEN N'@message_type must be 1 to 200 characters'
    WHEN @message_type COLLATE {{binary}} = N'relaybox.unreadable' THEN N'@message_type must be a name that is not reserved by Relaybox'
    WHEN DATALENGTH(@partition_key) NOT BETWEEN 2 AND 400 THEN N'@partition_key must be 1 to 200 characters'
    WHEN DATALENGTH(@correlation_id) NOT BETWEEN 2 AND 400 THEN N'@correlation_id must be 1 to 200 characters'
    WHEN CONCAT(@message_type, @partition_key, @correlation_id) COLLATE {{binary}} LIKE @has_control
      THEN N'@message_type, @partition_key and @correlation_id must be free of control characters'
    -- The types 0 and 1 are JSON's null and a string.
    WHEN @tenant_type > 1 OR DATALENGTH(@tenant) NOT BETWEEN 2 AND 400 THEN N'the header relaybox-tenant must be a string of 1 to 200 characters'
    WHEN @tenant COLLATE {{binary}} LIKE @has_control OR CONCAT(LEFT(@tenant, 1), RIGHT(@tenant, 1)) COLLATE {{binary}} LIKE @has_blank
      THEN N'the header relaybox-tenant must be free of control characters, and of white space at its ends'
    WHEN @tenant COLLATE {{binary}} IN (N'undefined', N'null', N'NaN') OR CHARINDEX(N'[object Object]', @tenant COLLATE {{binary}}) > 0
      THEN N'the header relaybox-tenant must be built from a field that every message has'
    WHEN ISNULL(ISJSON(N'{"payload":' + @payload + N'}'), 0) = 0 OR ISJSON(N'[' + @payload + N']') = 0 THEN N'@payload must be JSON text'
    WHEN DATALENGTH(CONCAT(@payload, @headers, @message_type, @message_type, @partition_key, @correlation_id, @tenant)) / 2 > 997000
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
      SELECT @stored_destination = o.[Destination], @stored_type = o.[MessageType], @stored_tenant = o.[Tenant]
      FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id;
    END;
    IF @stored_type IS NOT NULL
    BEGIN
      -- Even a binary collation ignores trailing spaces, so the lengths are compared too.
      DECLARE @conflict NVARCHAR(MAX) = CASE
        WHEN @stored_destination COLLATE {{binary}} <> @destination OR DATALENGTH(@stored_destination) <> DATALENGTH(@destination)
          OR @stored_type COLLATE {{binary}} <> @message_type OR DATALENGTH(@stored_type) <> DATALENGTH(@message_type)
          THEN CONCAT(N'a message of the type ', @stored_type, N' for ', @stored_destination, N'. Give each type and destination its own ids. ')
        WHEN @stored_tenant COLLATE {{binary}} <> @tenant THEN N'another tenant. Put the tenant into the id. '
      END;
      IF @conflict IS NULL RETURN;
      DECLARE @taken NVARCHAR(36) = LOWER(CONVERT(NVARCHAR(36), @id));
      SET @failure = CONCAT(N'The message was not sent: its id ', @taken, N' belongs to ', @conflict,
        N'Requeue this message if it is a new one, and discard it if it is a repeat. It now has another id, and no partition key');
      -- The id is derived, so a repeat stores no second row. No part can contain the character that follows it.
      SET @digest = CONVERT(CHAR(64), HASHBYTES('SHA2_256', CONCAT(@taken, N' ', @destination, N' ', @message_type, IIF(@tenant IS NULL, N'', NCHAR(1)), @tenant)), 2);
      -- A version 8 UUID: the first 8 is its version, and the second its variant.
      SET @id = CONVERT(UNIQUEIDENTIFIER, CONCAT(SUBSTRING(@digest, 1, 8), '-', SUBSTRING(@digest, 9, 4), '-8', SUBSTRING(@digest, 14, 3),
        '-8', SUBSTRING(@digest, 18, 3), '-', SUBSTRING(@digest, 21, 12)));
      -- Every call that derives this id holds the lock above, so it needs no lock of its own.
      IF EXISTS (SELECT 1 FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id) RETURN;
      -- The row has no key, so a repeat under a renamed type blocks nothing. It keeps its time, for a requeue.
      SET @partition_key = NULL;
    END;
    SET @id = ISNULL(@id, NEWID());
    IF @delay_seconds > 0 SET @send_at = DATEADD(second, CONVERT(INT, CEILING(@delay_seconds)), @now);
    DECLARE @bucket TINYINT = CONVERT(TINYINT, CHECKSUM(NEWID()) & 63);
    SELECT @bucket = {{key_bucket}} FROM (SELECT @partition_key AS [PartitionKey]) AS g WHERE g.[PartitionKey] IS NOT NULL;
    INSERT INTO {{outbox}} ([Id], [Destination], [MessageType], [Payload], [Headers], [CorrelationId], [PartitionKey], [Tenant],
      [CreatedAtUtc], [NextAttemptAtUtc], [RetryCount], [MaxRetries], [Parked], [Bucket], [State], [ProcessedAtUtc], [LastError])
    VALUES (@id, @destination, @message_type, @payload, @headers, @correlation_id, @partition_key, @tenant,
      @now, IIF(@send_at > @now, SWITCHOFFSET(@send_at, '+00:00'), NULL), 0, ISNULL(@max_retries, 2147483647), 0, @bucket,
      IIF(@failure IS NULL, 0, 3), IIF(@failure IS NULL, NULL, @now), @failure);
    IF @failure IS NULL SET @added_id = @id;
  END TRY
  BEGIN CATCH
    THROW;
  END CATCH;
END;
