-- `inbox.cancel`. Takes a message as JSON, and returns the outcome. It refuses a @version that it does not know.
-- The message has a consumer, a source, and these fields:
--   `externalMessageId` or `partitionKey`  the first for an id, and the second for a `jobKey`
--   `replayOf`  in a replay, the sequences of the replayed messages, lowest first
--
-- It cancels one of three things: a delayed job by its id, a keyed job by its id, or a whole key with its schedule.
-- Step 1 is the first, and the later steps serve the other two. relaybox_inbox_add.sql explains the conditions on a keyed job.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_cancel] @message NVARCHAR(MAX), @version INT = NULL
AS
BEGIN
  SET NOCOUNT ON;
  IF ISNULL(@version, 0) < 2 THROW 51207, N'Relaybox: this database no longer serves this release. Deploy 0.20.0 or later', 1;
  IF @version > 4 THROW 51206, N'Relaybox: relaybox_inbox_cancel does not know this version of the request', 1;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: inbox.cancel needs a transaction', 1;
  DECLARE @consumer NVARCHAR(200), @source NVARCHAR(200), @externalId NVARCHAR(300), @givenKey NVARCHAR(200), @digest BINARY(32),
    @replayOf BIGINT, @hasRemoved BIT = 0, @hasLeft BIT = 0;
  -- For step 1.
  DECLARE @name NVARCHAR(255), @got INT, @id UNIQUEIDENTIFIER, @due DATETIMEOFFSET, @deleted INT, @error INT;
  -- The key that the message names, or that its row has. @onlyJob is set unless the whole key is cancelled.
  DECLARE @keySource NVARCHAR(200), @jobKey NVARCHAR(200), @onlyJob UNIQUEIDENTIFIER, @namesSchedule BIT, @otherSource NVARCHAR(200);
  -- One of that key's two rows in InboxKeys, and its head.
  DECLARE @key BINARY(32), @tries INT, @ofSchedule BIT, @head UNIQUEIDENTIFIER, @sequence BIGINT, @type NVARCHAR(200),
    @lane BINARY(32), @state INT, @headDue DATETIMEOFFSET;
  DECLARE @keys TABLE ([KeyDigest] BINARY(32) NOT NULL PRIMARY KEY, [Source] NVARCHAR(200) NOT NULL);
  DECLARE @replayed TABLE ([Sequence] BIGINT NOT NULL);
  DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
  SELECT @digest = {{inbox_identity}}, @consumer = g.[Consumer], @source = g.[Source], @externalId = g.[ExternalMessageId],
    @givenKey = g.[PartitionKey]
  FROM OPENJSON(@message) WITH ([Consumer] NVARCHAR(200) '$.consumer', [Source] NVARCHAR(200) '$.source',
    [ExternalMessageId] NVARCHAR(300) '$.externalMessageId', [PartitionKey] NVARCHAR(200) '$.partitionKey') AS g;
  INSERT INTO @replayed ([Sequence]) SELECT CONVERT(BIGINT, g.[value]) FROM OPENJSON(@message, '$.replayOf') AS g;
  SET @replayOf = (SELECT MIN(p.[Sequence]) FROM @replayed AS p);

  -- 1. CANCEL a delayed job. A claim skips locked rows. So a row that is still not due once the delete has locked it has
  -- not been claimed, and will not be until this transaction ends.
  IF @externalId IS NOT NULL
  BEGIN
    -- Cancels of one message take turns, even while it has no row, so the last move wins.
    SET @name = CONCAT(N'relaybox inbox ', CONVERT(NVARCHAR(64), @digest, 2));
    EXEC @got = sys.sp_getapplock @Resource = @name, @LockMode = 'Exclusive', @LockOwner = 'Transaction';
    IF @got = -3 THROW 51205, N'Relaybox: deadlock with another transaction that cancels the same id. Roll back and try again', 1;
    IF @got < 0 THROW 51202, N'Relaybox: timed out waiting for another transaction that cancels the same id', 1;
    -- Only a job that has never run may go. Every other row must stay, to recognise its duplicates. A refunded attempt leaves
    -- RetryCount at 0, but it leaves an error or a history. Another program's row that is due from its creation has no delay,
    -- even if that program's clock is ahead.
    SELECT @id = i.[Id],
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
      IF @deleted = 1 AND @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0) SET @hasRemoved = 1;
      ELSE ROLLBACK TRANSACTION relaybox_inbox_cancel;
    END;
    IF @id IS NOT NULL
    BEGIN
      SELECT IIF(@hasRemoved = 1, N'cancelled', N'too-late') AS [outcome];
      RETURN;
    END;
  END;

  -- 2. FIND the key. The id that `add` has returned for a `jobKey` is the row's own. Texts are compared as bytes, because
  -- collations ignore case and trailing spaces.
  IF @externalId IS NULL SELECT @keySource = @source, @jobKey = @givenKey;
  IF CONVERT(VARBINARY(400), @source) = CONVERT(VARBINARY(400), N'self') SET @onlyJob = TRY_CONVERT(UNIQUEIDENTIFIER, @externalId);
  IF @onlyJob IS NOT NULL
  BEGIN
    SELECT @keySource = i.[Source], @jobKey = i.[PartitionKey]
    FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
    WHERE i.[Id] = @onlyJob AND CONVERT(VARBINARY(400), ISNULL(i.[Consumer], N'')) = CONVERT(VARBINARY(400), @consumer)
      AND CONVERT(VARBINARY(600), i.[ExternalMessageId]) = CONVERT(VARBINARY(600), @externalId);
    IF @@ERROR <> 0 RETURN;
  END;

  -- Ordered messages have keys too, and no producer may remove those.
  IF @jobKey IS NOT NULL AND @keySource COLLATE {{binary}} LIKE N'relaybox-job:%'
  BEGIN
    -- 3. LOCK the key, as an add does. A schedule and its runs share it, under two sources. A schedule's source is 18
    -- characters longer, so a type that is too long for it has no schedule.
    SET @namesSchedule = IIF(@keySource COLLATE {{binary}} LIKE N'relaybox-job:relaybox.schedule:%', 1, 0);
    IF @onlyJob IS NULL AND DATALENGTH(@keySource) / 2 + 18 <= 200
      SET @otherSource = STUFF(@keySource, 1, LEN(N'relaybox-job:'), N'relaybox-job:relaybox.schedule:');
    IF @onlyJob IS NOT NULL AND @namesSchedule = 1
      SET @otherSource = STUFF(@keySource, 1, LEN(N'relaybox-job:relaybox.schedule:'), N'relaybox-job:');
    INSERT INTO @keys ([KeyDigest], [Source])
    SELECT {{inbox_key}}, g.[Source] FROM (
      SELECT @consumer AS [Consumer], @keySource AS [Source], @jobKey AS [PartitionKey]
      UNION ALL SELECT @consumer, @otherSource, @jobKey
    ) AS g WHERE g.[Source] IS NOT NULL;

    SET XACT_ABORT OFF;
    SAVE TRANSACTION relaybox_inbox_cancel;
    BEGIN TRY
      SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w);
      WHILE @key IS NOT NULL
      BEGIN
        SET @tries = 0;
        WHILE 1 = 1
        BEGIN
          UPDATE k SET [LockToken] = k.[LockToken]
          FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
          IF @@ROWCOUNT = 1 BREAK;
          BEGIN TRY
            INSERT INTO {{keys}} ([KeyDigest], [Consumer], [Source], [PartitionKey], [LaneDigest], [HeadSequence], [HeadType])
            SELECT @key, @consumer, w.[Source], @jobKey, 0x, 0, N'' FROM @keys AS w WHERE w.[KeyDigest] = @key;
            BREAK;
          END TRY
          BEGIN CATCH
            SET @tries += 1;
            IF ERROR_NUMBER() NOT IN (2601, 2627) OR @tries = 10 THROW;
          END CATCH;
        END;
        SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w WHERE w.[KeyDigest] > @key);
      END;

      -- A schedule's id stands for its whole key, until that schedule ends.
      IF @namesSchedule = 1 AND EXISTS (
        SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
        WHERE i.[Id] = @onlyJob AND 1 = CASE WHEN i.[ProcessedAtUtc] IS NULL THEN 1 ELSE 0 END
      ) SET @onlyJob = NULL;

      SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w);
      WHILE @key IS NOT NULL
      BEGIN
        SELECT @ofSchedule = IIF(w.[Source] COLLATE {{binary}} LIKE N'relaybox-job:relaybox.schedule:%', 1, 0), @head = NULL,
          @sequence = 9223372036854775807
        FROM @keys AS w WHERE w.[KeyDigest] = @key;
        -- 4. DELETE what may go. A schedule always may, except in a replay. A worker that has claimed it then writes nothing for it.
        DELETE FROM @waiting;
        INSERT INTO @waiting ([Id])
        SELECT i.[Id] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND (i.[State] = 0 OR @ofSchedule = 1);
        DELETE i FROM @waiting AS w INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
        WHERE 1 = CASE WHEN i.[Id] <> @onlyJob THEN 0 WHEN @ofSchedule = 1 THEN IIF(@replayOf IS NULL, 1, 0)
          WHEN {{is_unclaimed}} AND (@replayOf IS NULL OR {{replay_may_remove}}) THEN 1 ELSE 0 END;
        IF @@ROWCOUNT > 0 SET @hasRemoved = 1;

        -- 5. POINT the key at its head, or delete it if it has none. The head is the earlier of two rows. A mark can move a
        -- job from the first index to the second without its key's lock, so they are read in that order.
        SELECT TOP (1) @head = i.[Id], @sequence = i.[Sequence], @type = i.[MessageType], @lane = i.[LaneDigest], @state = i.[State],
          @headDue = i.[NextAttemptAtUtc]
        FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] IN (0, 1, 3) ORDER BY i.[Sequence];
        SELECT TOP (1) @head = i.[Id], @sequence = i.[Sequence], @type = i.[MessageType], @lane = i.[LaneDigest], @state = i.[State]
        FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_blocking}}), FORCESEEK)
        WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = @key AND i.[State] = 3 AND i.[Sequence] <= @sequence ORDER BY i.[Sequence];
        IF @head IS NULL
          DELETE k FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
        ELSE
        BEGIN
          UPDATE k SET [HeadSequence] = @sequence, [HeadType] = @type, [LaneDigest] = @lane, [Blocked] = IIF(@state = 3, 1, 0),
            [NextAttemptAtUtc] = IIF(@state = 3, NULL, @headDue),
            [Tenant] = (SELECT t.[Tenant] FROM {{inbox}} AS t WITH (READUNCOMMITTED, FORCESEEK) WHERE t.[Id] = @head)
          FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE k.[KeyDigest] = @key;
          IF @onlyJob IS NULL SET @hasLeft = 1;
        END;
        SET @key = (SELECT MIN(w.[KeyDigest]) FROM @keys AS w WHERE w.[KeyDigest] > @key);
      END;

      -- A single job that is left has been claimed or has ended. Another transaction may have replaced it while we waited.
      IF @onlyJob IS NOT NULL AND @hasRemoved = 0
        SELECT @hasLeft = 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @onlyJob;
    END TRY
    BEGIN CATCH
      IF XACT_STATE() = 1 ROLLBACK TRANSACTION relaybox_inbox_cancel;
      THROW;
    END CATCH;
  END;

  -- 6. ANSWER. It is too late if anything that was named is left.
  SELECT CASE WHEN @hasLeft = 1 THEN N'too-late' WHEN @hasRemoved = 1 THEN N'cancelled' ELSE N'unknown' END AS [outcome];
END;
