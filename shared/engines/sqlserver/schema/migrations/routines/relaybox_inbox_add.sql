-- `inbox.add`. Takes a JSON array of checked rows, each with its place `n`. Returns an outcome for each, in that order:
-- `added`, `skipped`, or for a duplicate that differs, `otherPayload` or `otherType`. It is `otherTenant` if another tenant
-- has the id or the `jobKey`. A schedule that exists already has its id as its outcome. It refuses a @version that it does
-- not know. These fields are optional:
--   `delayMs`, `sendAt`  when the row is due. Of both, the earlier counts
--   `job`        set for a job with a `jobKey`. `replaces` removes the key's unclaimed job. `yields` is sent by a replay.
--                It removes only a job that the replayed messages may cancel, and is skipped if another job waits
--   `keepsTime`  the job is due no later than the one that it replaces
--   `tenant`     without it, a job keeps the tenant of the one that it replaces, and a schedule keeps its own
-- The first row also has the fields of the whole call:
--   `alsoLock`   keys that the transaction will need later. They join the one sorted lock. For a `jobKey` with a tenant,
--                the caller lists the key of its jobs and that of its schedule
--   `replayOf`   the sequences of the replayed messages
--
-- A job with a `jobKey` is an ordered message whose source starts with 'relaybox-job:', and it may have a due time.
-- ../../../sql.ts has the two conditions on such a job `i`, as `isUnclaimed` and `replayMayRemove`.
-- A schedule's run has the header `relaybox-scheduled-at`. It has its schedule's tenant, and is never refused.
-- `tenantOf` in ../../../inbox/keys.ts says why a tenant is read with READUNCOMMITTED.
--
-- It goes row by row, because only a loop takes locks in a certain order. If two sessions insert one key or message, the
-- second waits and gets a duplicate key. XACT_ABORT OFF keeps the caller's transaction usable then.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_inbox_add] @messages NVARCHAR(MAX), @version INT = NULL
AS
BEGIN
  SET NOCOUNT ON;
  SET XACT_ABORT OFF;
  -- 0.19.0 sends 2 like 0.20.0, but no `ids`. Its worker would finish a schedule's row, and so end the schedule.
  IF @version = 2 AND JSON_VALUE(@messages, '$[0].ids') IS NULL SET @version = 1;
  IF ISNULL(@version, 0) < 2 THROW 51207, N'Relaybox: this database no longer serves this release. Deploy 0.20.0 or later', 1;
  IF @version > 4 THROW 51206, N'Relaybox: relaybox_inbox_add does not know this version of the request', 1;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: inbox.add needs a transaction', 1;
  DECLARE @noHead BIGINT = 9223372036854775807, @digest BINARY(32), @key BINARY(32), @n INT, @sequence BIGINT,
    @type NVARCHAR(200), @lane BINARY(32), @tries INT, @now DATETIMEOFFSET, @id UNIQUEIDENTIFIER, @job NVARCHAR(20),
    @delayMs BIGINT, @sendAt DATETIMEOFFSET, @due DATETIMEOFFSET, @mayWait BIT, @keepsTime BIT, @replayOf BIGINT,
    @oldSequence BIGINT, @oldCreated DATETIMEOFFSET, @oldDue DATETIMEOFFSET, @payload NVARCHAR(MAX), @headers NVARCHAR(MAX),
    @correlationId NVARCHAR(200), @outcome NVARCHAR(20), @tenant NVARCHAR(200), @oldTenant NVARCHAR(200), @isRun BIT,
    @otherKey BINARY(32);
  DECLARE @waiting TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
  DECLARE @replayed TABLE ([Sequence] BIGINT NOT NULL);
  DECLARE @replaced TABLE ([Sequence] BIGINT NOT NULL, [CreatedAtUtc] DATETIMEOFFSET NOT NULL, [NextAttemptAtUtc] DATETIMEOFFSET NULL,
    [Tenant] NVARCHAR(200) NULL);
  DECLARE @input TABLE ([Identity] BINARY(32) NOT NULL, [n] INT NOT NULL UNIQUE, [KeyDigest] BINARY(32) NULL, [LaneDigest] BINARY(32) NOT NULL,
    [Id] UNIQUEIDENTIFIER NOT NULL, [Consumer] NVARCHAR(200) NOT NULL, [Source] NVARCHAR(200) NOT NULL,
    [ExternalMessageId] NVARCHAR(300) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL, [Payload] NVARCHAR(MAX) NOT NULL,
    [Headers] NVARCHAR(MAX) NULL, [CorrelationId] NVARCHAR(200) NULL, [PartitionKey] NVARCHAR(200) NULL, [MaxRetries] INT NOT NULL,
    [LastError] NVARCHAR(MAX) NULL, [Sequence] BIGINT NULL, [Outcome] NVARCHAR(20) NULL, [ScheduleId] UNIQUEIDENTIFIER NULL,
    [DelayMs] BIGINT NULL, [SendAt] DATETIMEOFFSET NULL, [Job] NVARCHAR(20) NULL, [KeepsTime] BIT NULL, [DueAt] DATETIMEOFFSET NULL,
    [Tenant] NVARCHAR(200) NULL, [IsRun] BIT NOT NULL, PRIMARY KEY ([Identity], [n]));
  DECLARE @keys TABLE ([KeyDigest] BINARY(32) NOT NULL INDEX [ByKey] CLUSTERED, [Consumer] NVARCHAR(200) NOT NULL,
    [Source] NVARCHAR(200) NOT NULL, [PartitionKey] NVARCHAR(200) NOT NULL);
  INSERT INTO @input ([Identity], [KeyDigest], [LaneDigest], [IsRun], [n], [Id], [Consumer], [Source], [ExternalMessageId], [MessageType],
    [Payload], [Headers], [CorrelationId], [PartitionKey], [MaxRetries], [LastError], [DelayMs], [SendAt], [Job], [KeepsTime], [Tenant])
  SELECT {{inbox_identity}}, {{inbox_key}}, {{inbox_lane}}, IIF(JSON_VALUE(g.[Headers], '$."relaybox-scheduled-at"') IS NULL, 0, 1), g.*
  FROM OPENJSON(@messages) WITH ([n] INT '$.n', [Id] UNIQUEIDENTIFIER '$.id', [Consumer] NVARCHAR(200) '$.consumer',
    [Source] NVARCHAR(200) '$.source', [ExternalMessageId] NVARCHAR(300) '$.externalMessageId', [MessageType] NVARCHAR(200) '$.messageType',
    [Payload] NVARCHAR(MAX) '$.payload', [Headers] NVARCHAR(MAX) '$.headers', [CorrelationId] NVARCHAR(200) '$.correlationId',
    [PartitionKey] NVARCHAR(200) '$.partitionKey', [MaxRetries] INT '$.maxRetries', [LastError] NVARCHAR(MAX) '$.failedReason',
    [DelayMs] BIGINT '$.delayMs', [SendAt] DATETIMEOFFSET '$.sendAt', [Job] NVARCHAR(20) '$.job', [KeepsTime] BIT '$.keepsTime',
    [Tenant] NVARCHAR(200) '$.tenant') AS g;
  INSERT INTO @replayed ([Sequence]) SELECT CONVERT(BIGINT, g.[value]) FROM OPENJSON(@messages, '$[0].replayOf') AS g;
  SET @replayOf = (SELECT MIN(p.[Sequence]) FROM @replayed AS p);
  INSERT INTO @keys ([KeyDigest], [Consumer], [Source], [PartitionKey])
  SELECT r.[KeyDigest], r.[Consumer], r.[Source], r.[PartitionKey] FROM @input AS r WHERE r.[KeyDigest] IS NOT NULL;
  INSERT INTO @keys ([KeyDigest], [Consumer], [Source], [PartitionKey])
  SELECT {{inbox_key}}, g.* FROM OPENJSON(@messages, '$[0].alsoLock')
    WITH ([Consumer] NVARCHAR(200) '$.consumer', [Source] NVARCHAR(200) '$.source', [PartitionKey] NVARCHAR(200) '$.partitionKey') AS g;

  SAVE TRANSACTION relaybox_inbox_add;
  BEGIN TRY
    -- 1. LOCK the keys in sorted order, as ingest does, and make those that are missing.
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

    -- 2. NUMBER the messages as they are listed.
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

    -- 3. REFUSE a `jobKey` under which another tenant has an unfinished job or a schedule.
    SET @n = -1;
    WHILE 1 = 1
    BEGIN
      SELECT TOP (1) @n = r.[n], @key = r.[KeyDigest], @tenant = r.[Tenant]
      FROM @input AS r WHERE r.[n] > @n AND r.[Job] IS NOT NULL AND r.[Tenant] IS NOT NULL AND r.[IsRun] = 0 ORDER BY r.[n];
      IF @@ROWCOUNT = 0 BREAK;
      SELECT @otherKey = {{inbox_key}} FROM (
        SELECT r.[Consumer], r.[PartitionKey], IIF(r.[Source] COLLATE {{binary}} LIKE N'relaybox-job:relaybox.schedule:%',
          STUFF(r.[Source], 1, LEN(N'relaybox-job:relaybox.schedule:'), N'relaybox-job:'),
          STUFF(r.[Source], 1, LEN(N'relaybox-job:'), N'relaybox-job:relaybox.schedule:')) AS [Source]
        FROM @input AS r WHERE r.[n] = @n
      ) AS g;
      DELETE FROM @waiting;
      INSERT INTO @waiting ([Id])
      SELECT i.[Id] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
      WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] IN (@key, @otherKey);
      IF EXISTS (
        SELECT 1 FROM @waiting AS w INNER LOOP JOIN {{inbox}} AS t WITH (READUNCOMMITTED, FORCESEEK) ON t.[Id] = w.[Id]
        WHERE CONVERT(VARBINARY(400), t.[Tenant]) <> CONVERT(VARBINARY(400), @tenant)
      ) UPDATE @input SET [Outcome] = N'otherTenant' WHERE [n] = @n;
    END;

    -- 4. SAVE the schedules that exist. A new one is a job like any other.
    SET @n = -1;
    WHILE 1 = 1
    BEGIN
      SELECT TOP (1) @n = r.[n], @key = r.[KeyDigest], @sequence = r.[Sequence], @payload = r.[Payload], @headers = r.[Headers],
        @correlationId = r.[CorrelationId], @job = r.[Job], @tenant = r.[Tenant]
      FROM @input AS r WHERE r.[n] > @n AND r.[Job] IS NOT NULL AND r.[Source] COLLATE {{binary}} LIKE N'relaybox-job:relaybox.schedule:%'
        AND r.[Outcome] IS NULL ORDER BY r.[n];
      IF @@ROWCOUNT = 0 BREAK;
      EXEC {{schema}}.[relaybox_schedule_save] @key, @sequence, @payload, @correlationId, @job, NULL, NULL,
        @headers OUTPUT, @outcome OUTPUT, @id OUTPUT;
      UPDATE @input SET [Headers] = @headers, [Outcome] = @outcome, [ScheduleId] = @id WHERE [n] = @n;
      -- The save knows no tenants, because a migration replaces it after this procedure, and its previous text takes none.
      IF @outcome = N'added' AND @tenant IS NOT NULL
        UPDATE i SET [Tenant] = @tenant FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
    END;

    -- 5. INSERT the messages in the order of their identities, as ingest does.
    SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r WHERE r.[Outcome] IS NULL);
    SET @tries = 0;
    WHILE @digest IS NOT NULL
    BEGIN
      IF NOT EXISTS (SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK) WHERE i.[Identity] = @digest)
      BEGIN
        SELECT TOP (1) @n = r.[n], @key = r.[KeyDigest], @sequence = r.[Sequence], @type = r.[MessageType], @lane = r.[LaneDigest],
          @delayMs = r.[DelayMs], @sendAt = r.[SendAt], @tenant = r.[Tenant],
          @mayWait = IIF(r.[LastError] IS NULL AND (r.[PartitionKey] IS NULL OR r.[Job] IS NOT NULL), 1, 0)
        FROM @input AS r WHERE r.[Identity] = @digest ORDER BY r.[n];
        SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
        SET @due = DATEADD(millisecond, CONVERT(INT, @delayMs % 1000), DATEADD(second, CONVERT(INT, @delayMs / 1000), @now));
        IF @due IS NULL OR @sendAt < @due SET @due = @sendAt;
        IF @due <= @now OR @mayWait = 0 SET @due = NULL;
        BEGIN TRY
          INSERT INTO {{inbox}} ([Id], [Consumer], [Source], [ExternalMessageId], [MessageType], [Payload], [Headers], [CorrelationId],
            [PartitionKey], [Tenant], [MaxRetries], [LastError], [Sequence], [CreatedAtUtc], [State], [ProcessedAtUtc], [NextAttemptAtUtc])
          SELECT r.[Id], r.[Consumer], r.[Source], r.[ExternalMessageId], r.[MessageType], r.[Payload], r.[Headers], r.[CorrelationId],
            r.[PartitionKey], r.[Tenant], r.[MaxRetries], r.[LastError], r.[Sequence], @now,
            IIF(r.[LastError] IS NULL, 0, 3), IIF(r.[LastError] IS NULL, NULL, @now), @due
          FROM @input AS r WHERE r.[n] = @n;
          UPDATE @input SET [Outcome] = N'added', [DueAt] = @due WHERE [n] = @n;
          UPDATE k SET [HeadSequence] = @sequence, [HeadType] = @type, [LaneDigest] = @lane, [Tenant] = @tenant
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
      SET @digest = (SELECT MIN(r.[Identity]) FROM @input AS r WHERE r.[Identity] > @digest AND r.[Outcome] IS NULL);
    END;

    -- 6. COMPARE each duplicate with the message that is stored. An erased payload is not compared.
    UPDATE r SET [Outcome] = CASE WHEN CONVERT(VARBINARY(400), i.[Tenant]) <> CONVERT(VARBINARY(400), r.[Tenant]) THEN N'otherTenant'
      WHEN CONVERT(VARBINARY(400), i.[MessageType]) <> CONVERT(VARBINARY(400), r.[MessageType]) THEN N'otherType'
      WHEN i.[ErasedAtUtc] IS NULL AND CONVERT(VARBINARY(MAX), i.[Payload]) <> CONVERT(VARBINARY(MAX), r.[Payload]) THEN N'otherPayload' END
    FROM @input AS r INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK) ON i.[Identity] = r.[Identity]
    WHERE r.[Outcome] IS NULL;

    -- 7. POINT the jobs' keys at their heads. Each new job is stored by now, at the end of its key, and the job that it
    -- replaces goes first. A schedule's run has an id that comes from its time, so it can be a duplicate, and then replaces nothing.
    SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL AND r.[Outcome] = N'added');
    WHILE @n IS NOT NULL
    BEGIN
      SELECT @id = r.[Id], @key = r.[KeyDigest], @sequence = r.[Sequence], @job = r.[Job], @due = r.[DueAt], @keepsTime = r.[KeepsTime],
        @tenant = r.[Tenant], @isRun = r.[IsRun]
      FROM @input AS r WHERE r.[n] = @n;
      DELETE FROM @waiting;
      DELETE FROM @replaced;
      -- This reads only the index. A lookup of the running job's row could deadlock with its mark.
      INSERT INTO @waiting ([Id])
      SELECT i.[Id] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
      WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] = 0 AND i.[Sequence] < @sequence;

      IF @job = N'replaces' OR @replayOf IS NOT NULL
        DELETE i OUTPUT deleted.[Sequence], deleted.[CreatedAtUtc], deleted.[NextAttemptAtUtc], deleted.[Tenant]
        INTO @replaced ([Sequence], [CreatedAtUtc], [NextAttemptAtUtc], [Tenant])
        FROM @waiting AS w INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON i.[Id] = w.[Id]
        WHERE 1 = CASE WHEN {{is_unclaimed}} AND (@job = N'replaces' OR {{replay_may_remove}}) THEN 1 ELSE 0 END;
      SET @oldSequence = NULL;
      SELECT TOP (1) @oldSequence = o.[Sequence], @oldCreated = o.[CreatedAtUtc], @oldDue = o.[NextAttemptAtUtc], @oldTenant = o.[Tenant]
      FROM @replaced AS o ORDER BY o.[Sequence];

      IF @oldSequence IS NOT NULL
      BEGIN
        IF @tenant IS NULL AND @oldTenant IS NOT NULL AND @isRun = 0
          UPDATE i SET [Tenant] = @oldTenant FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
        -- A due job hands on its place and its age, or a busy key would stay at the end of a backlog.
        SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
        IF ISNULL(@oldDue, @now) <= @now AND (@due IS NULL OR @keepsTime = 1)
          UPDATE i SET [Sequence] = @oldSequence, [CreatedAtUtc] = @oldCreated, [NextAttemptAtUtc] = @oldDue
          FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
        ELSE IF @keepsTime = 1 AND @oldDue < @due
          UPDATE i SET [NextAttemptAtUtc] = @oldDue
          FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
      END;
      IF @oldSequence IS NULL AND @job = N'yields' AND (EXISTS (SELECT 1 FROM @waiting AS w)
        OR EXISTS (
          SELECT 1 FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_blocking}}), FORCESEEK)
          WHERE i.[BlocksKey] = 1 AND i.[KeyDigest] = @key AND i.[State] = 3))
      BEGIN
        DELETE i FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @id;
        UPDATE @input SET [Outcome] = N'skipped' WHERE [n] = @n;
      END;
      UPDATE k SET [HeadSequence] = h.[Sequence], [NextAttemptAtUtc] = h.[NextAttemptAtUtc],
        [Tenant] = (SELECT t.[Tenant] FROM {{inbox}} AS t WITH (READUNCOMMITTED, FORCESEEK) WHERE t.[Id] = h.[Id])
      FROM {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) CROSS JOIN (
        SELECT TOP (1) i.[Id], i.[Sequence], i.[NextAttemptAtUtc] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
        WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key AND i.[State] IN (0, 1, 3) ORDER BY i.[Sequence]
      ) AS h WHERE k.[KeyDigest] = @key AND 1 = CASE WHEN k.[Blocked] = 0 THEN 1 ELSE 0 END;
      SET @n = (SELECT MIN(r.[n]) FROM @input AS r WHERE r.[Job] IS NOT NULL AND r.[Outcome] = N'added' AND r.[n] > @n);
    END;

    DELETE k FROM (SELECT DISTINCT w.[KeyDigest] FROM @keys AS w) AS g
    INNER LOOP JOIN {{keys}} AS k WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) ON k.[KeyDigest] = g.[KeyDigest] WHERE k.[HeadSequence] = @noHead;
  END TRY
  BEGIN CATCH
    IF XACT_STATE() = 1 ROLLBACK TRANSACTION relaybox_inbox_add;
    THROW;
  END CATCH;
  SELECT COALESCE(LOWER(CONVERT(NVARCHAR(36), r.[ScheduleId])), r.[Outcome], N'skipped') AS [outcome] FROM @input AS r ORDER BY r.[n];
END;
