-- Release 0.1.0 recorded versions 1 to 3 for an older layout. These steps add what its tables lack, and change nothing
-- in newer ones. Its columns stay. A statement that names one is dynamic, since a newer table would not compile it.
-- No trigger keeps them in step, because a table with a trigger refuses other programs' OUTPUT clauses (error 334).

-- step: outbox columns, after version 1
IF COL_LENGTH({{outbox_literal}}, N'Parked') IS NULL ALTER TABLE {{outbox}} ADD [Parked] BIT NULL;
IF COL_LENGTH({{outbox_literal}}, N'BlocksKey') IS NULL ALTER TABLE {{outbox}} ADD [BlocksKey] BIT NULL;

-- step: inbox columns, after version 1
IF COL_LENGTH({{inbox_literal}}, N'Attempts') IS NULL ALTER TABLE {{inbox}} ADD [Attempts] NVARCHAR(MAX) NULL;
IF COL_LENGTH({{inbox_literal}}, N'FinalAttempt') IS NULL ALTER TABLE {{inbox}} ADD [FinalAttempt] INT NULL;
IF COL_LENGTH({{inbox_literal}}, N'BlocksKey') IS NULL ALTER TABLE {{inbox}} ADD [BlocksKey] BIT NULL;

-- step: backfill by seeks, in batches, before 2 number old outbox rows
-- Does the work of version 2's batches, and leaves them an empty list. Their plan may scan a whole table per batch.
IF OBJECT_ID({{backfill_literal}}) IS NOT NULL
BEGIN
  DECLARE @done BIGINT = 0, @last BIGINT;
  SELECT @last = MAX([Number]) FROM {{backfill}};
  WHILE @done < @last
  BEGIN
    UPDATE o SET [Sequence] = ISNULL(o.[Sequence], b.[Number] - 1000000000000),
      [Bucket] = ISNULL(o.[Bucket], CONVERT(TINYINT, CHECKSUM(NEWID()) & 63)), [Parked] = ISNULL(o.[Parked], 0),
      [BlocksKey] = ISNULL(o.[BlocksKey], 0)
    FROM {{backfill}} AS b INNER LOOP JOIN {{outbox}} AS o WITH (ROWLOCK, FORCESEEK) ON o.[Id] = b.[Id]
    WHERE b.[Task] = 1 AND b.[Number] > @done AND b.[Number] <= @done + 1000;
    UPDATE i SET [Sequence] = ISNULL(i.[Sequence], b.[Number] - 1000000000000), [Consumer] = ISNULL(i.[Consumer], N''),
      [BlocksKey] = ISNULL(i.[BlocksKey], 0), [LostLeases] = ISNULL(i.[LostLeases], 0)
    FROM {{backfill}} AS b INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, FORCESEEK) ON i.[Id] = b.[Id]
    WHERE b.[Task] = 2 AND b.[Number] > @done AND b.[Number] <= @done + 1000;
    UPDATE o SET [ProcessedAtUtc] = TODATETIMEOFFSET(SYSUTCDATETIME(), 0)
    FROM {{backfill}} AS b INNER LOOP JOIN {{outbox}} AS o WITH (ROWLOCK, FORCESEEK) ON o.[Id] = b.[Id]
    WHERE b.[Task] = 3 AND b.[Number] > @done AND b.[Number] <= @done + 1000
      AND 1 = CASE WHEN o.[ProcessedAtUtc] IS NULL AND o.[State] IN (2, 3, 4) THEN 1 ELSE 0 END;
    UPDATE i SET [ProcessedAtUtc] = ISNULL(i.[ProcessedAtUtc], TODATETIMEOFFSET(SYSUTCDATETIME(), 0)),
      [LastError] = CASE WHEN i.[State] = 3 THEN ISNULL(i.[LastError], N'Failed before Relaybox') ELSE i.[LastError] END
    FROM {{backfill}} AS b INNER LOOP JOIN {{inbox}} AS i WITH (ROWLOCK, FORCESEEK) ON i.[Id] = b.[Id]
    WHERE b.[Task] = 4 AND b.[Number] > @done AND b.[Number] <= @done + 1000
      AND 1 = CASE WHEN i.[State] IN (2, 3, 4) THEN 1 ELSE 0 END;
    SET @done = @done + 1000;
  END;
  TRUNCATE TABLE {{backfill}};
END;

-- step: outbox defaults
IF OBJECT_ID({{outbox_default_parked_literal}}) IS NULL
  ALTER TABLE {{outbox}} ADD CONSTRAINT {{outbox_default_parked}} DEFAULT (0) FOR [Parked];
IF OBJECT_ID({{outbox_default_blocks_key_literal}}) IS NULL
  ALTER TABLE {{outbox}} ADD CONSTRAINT {{outbox_default_blocks_key}} DEFAULT (0) FOR [BlocksKey];

-- step: inbox defaults
IF OBJECT_ID({{inbox_default_blocks_key_literal}}) IS NULL
  ALTER TABLE {{inbox}} ADD CONSTRAINT {{inbox_default_blocks_key}} DEFAULT (0) FOR [BlocksKey];

-- step: outbox lane columns
IF COL_LENGTH({{lanes_literal}}, N'UnavailableUntilUtc') IS NULL ALTER TABLE {{lanes}} ADD [UnavailableUntilUtc] DATETIMEOFFSET NULL;
IF COL_LENGTH({{lanes_literal}}, N'UnavailableSinceUtc') IS NULL ALTER TABLE {{lanes}} ADD [UnavailableSinceUtc] DATETIMEOFFSET NULL;
IF COL_LENGTH({{lanes_literal}}, N'ServedUntilUtc') IS NULL ALTER TABLE {{lanes}} ADD [ServedUntilUtc] DATETIMEOFFSET NULL;

-- step: inbox lane columns
IF COL_LENGTH({{inbox_lanes_literal}}, N'BlocksKeys') IS NULL ALTER TABLE {{inbox_lanes}} ADD [BlocksKeys] BIT NULL;
IF COL_LENGTH({{inbox_lanes_literal}}, N'BlocksKeysSinceUtc') IS NULL ALTER TABLE {{inbox_lanes}} ADD [BlocksKeysSinceUtc] DATETIMEOFFSET NULL;
IF COL_LENGTH({{inbox_lanes_literal}}, N'Failures') IS NULL ALTER TABLE {{inbox_lanes}} ADD [Failures] INT NOT NULL DEFAULT (0);
IF COL_LENGTH({{inbox_lanes_literal}}, N'UnavailableSinceUtc') IS NULL ALTER TABLE {{inbox_lanes}} ADD [UnavailableSinceUtc] DATETIMEOFFSET NULL;
IF COL_LENGTH({{inbox_lanes_literal}}, N'UnavailableUntilUtc') IS NULL ALTER TABLE {{inbox_lanes}} ADD [UnavailableUntilUtc] DATETIMEOFFSET NULL;
IF COL_LENGTH({{inbox_lanes_literal}}, N'LastError') IS NULL ALTER TABLE {{inbox_lanes}} ADD [LastError] NVARCHAR(MAX) NULL;

-- step: receipt columns
IF COL_LENGTH({{receipts_literal}}, N'ContentDigest') IS NULL ALTER TABLE {{receipts}} ADD [ContentDigest] BINARY(32) NULL;

-- step: copy breakers
DECLARE @copy NVARCHAR(MAX) = CONCAT(N'UPDATE ', {{lanes_literal}}, N' SET [UnavailableUntilUtc] = [OpenUntilUtc], [UnavailableSinceUtc] = [OpenedAtUtc]
  WHERE [OpenUntilUtc] IS NOT NULL AND [UnavailableUntilUtc] IS NULL AND [Failures] > 0;');
IF COL_LENGTH({{lanes_literal}}, N'OpenUntilUtc') IS NOT NULL EXEC (@copy);

-- step: copy outbox held, in batches
-- One read lists the rows that need it, so a second run finds only what is left. No row starts as parked: the relay
-- parks the followers of a blocked key when it meets them.
DECLARE @old TABLE ([Number] BIGINT NOT NULL PRIMARY KEY, [Id] UNIQUEIDENTIFIER NOT NULL, [Held] BIT NULL);
DECLARE @list NVARCHAR(MAX) = CONCAT(N'SELECT ROW_NUMBER() OVER (ORDER BY [Id]), [Id], [Held] FROM ', {{outbox_literal}},
  N' WHERE [State] NOT IN (2, 4) AND ([Parked] IS NULL OR [BlocksKey] IS NULL OR ([State] = 3 AND [Held] = 1 AND [BlocksKey] = 0));');
IF COL_LENGTH({{outbox_literal}}, N'Held') IS NOT NULL INSERT INTO @old ([Number], [Id], [Held]) EXEC (@list);
DECLARE @done BIGINT = 0, @last BIGINT;
SELECT @last = MAX([Number]) FROM @old;
WHILE @done < @last
BEGIN
  UPDATE o SET [Parked] = ISNULL(o.[Parked], 0), [BlocksKey] = IIF(o.[State] = 3 AND b.[Held] = 1, 1, ISNULL(o.[BlocksKey], 0))
  FROM {{outbox}} AS o WITH (ROWLOCK) INNER JOIN @old AS b ON b.[Id] = o.[Id]
  WHERE b.[Number] > @done AND b.[Number] <= @done + 1000;
  SET @done = @done + 1000;
END;

-- step: copy inbox held, in batches
DECLARE @old TABLE ([Number] BIGINT NOT NULL PRIMARY KEY, [Id] UNIQUEIDENTIFIER NOT NULL, [Held] BIT NULL);
DECLARE @list NVARCHAR(MAX) = CONCAT(N'SELECT ROW_NUMBER() OVER (ORDER BY [Id]), [Id], [Held] FROM ', {{inbox_literal}},
  N' WHERE [State] NOT IN (2, 4) AND ([BlocksKey] IS NULL OR ([State] = 3 AND [Held] = 1 AND [BlocksKey] = 0));');
IF COL_LENGTH({{inbox_literal}}, N'Held') IS NOT NULL INSERT INTO @old ([Number], [Id], [Held]) EXEC (@list);
DECLARE @done BIGINT = 0, @last BIGINT;
SELECT @last = MAX([Number]) FROM @old;
WHILE @done < @last
BEGIN
  UPDATE i SET [BlocksKey] = IIF(i.[State] = 3 AND b.[Held] = 1, 1, ISNULL(i.[BlocksKey], 0))
  FROM {{inbox}} AS i WITH (ROWLOCK) INNER JOIN @old AS b ON b.[Id] = i.[Id]
  WHERE b.[Number] > @done AND b.[Number] <= @done + 1000;
  SET @done = @done + 1000;
END;

-- step: outbox due, index
-- Statements name these three indexes in their hints, so each successor takes the old one's place in one statement.
IF EXISTS (SELECT 1 FROM sys.index_columns AS c WHERE c.[object_id] = OBJECT_ID({{outbox_literal}})
    AND c.[index_id] = INDEXPROPERTY(c.[object_id], {{outbox_index_due_literal}}, 'IndexID') AND COL_NAME(c.[object_id], c.[column_id]) = N'Held')
  CREATE INDEX {{outbox_index_due}} ON {{outbox}} ([Parked], [State], [Destination], [Bucket], [NextAttemptAtUtc], [Sequence])
    INCLUDE ([Id], [LockedUntilUtc], [PartitionKey], [BlocksKey]) WITH (DROP_EXISTING = ON, ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: outbox key, index
IF EXISTS (SELECT 1 FROM sys.index_columns AS c WHERE c.[object_id] = OBJECT_ID({{outbox_literal}})
    AND c.[index_id] = INDEXPROPERTY(c.[object_id], {{outbox_index_key_literal}}, 'IndexID') AND COL_NAME(c.[object_id], c.[column_id]) = N'Held')
  CREATE INDEX {{outbox_index_key}} ON {{outbox}} ([Destination], [PartitionKey], [Parked], [State], [BlocksKey], [NextAttemptAtUtc], [Sequence])
    INCLUDE ([Id], [Bucket]) WITH (DROP_EXISTING = ON, ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox key order, index
IF EXISTS (SELECT 1 FROM sys.index_columns AS c WHERE c.[object_id] = OBJECT_ID({{inbox_literal}})
    AND c.[index_id] = INDEXPROPERTY(c.[object_id], {{inbox_index_key_literal}}, 'IndexID') AND COL_NAME(c.[object_id], c.[column_id]) = N'Held')
  CREATE INDEX {{inbox_index_key}} ON {{inbox}} ([KeyDigest], [Sequence])
    INCLUDE ([Id], [State], [Consumer], [MessageType], [LaneDigest], [NextAttemptAtUtc], [PartitionKey], [ProcessedAtUtc])
    WHERE [PartitionKey] IS NOT NULL AND [ProcessedAtUtc] IS NULL WITH (DROP_EXISTING = ON, ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: rights
-- Logins that were set up for 0.1.0 lack three rights. A right that only that kind of function has identifies them.
DECLARE @grants NVARCHAR(MAX) = (
  SELECT CONCAT(N'GRANT ', r.[Gains], N' ON OBJECT::', r.[Object], N' TO ', QUOTENAME(USER_NAME(p.[grantee_principal_id])), N';')
  FROM (VALUES
    ('UP', {{outbox_literal}}, N'VIEW DEFINITION', {{outbox_sequence_literal}}),
    ('IN', {{inbox_literal}}, N'VIEW DEFINITION', {{inbox_sequence_literal}}),
    ('IN', {{receipts_literal}}, N'SELECT, INSERT, UPDATE', {{workers_literal}})
  ) AS r ([Has], [Table], [Gains], [Object])
  INNER JOIN sys.database_permissions AS p ON p.[class] = 1 AND p.[major_id] = OBJECT_ID(r.[Table]) AND p.[minor_id] = 0
    AND p.[type] = r.[Has] COLLATE {{binary}} AND p.[state] IN ('G', 'W')
  FOR XML PATH(''), TYPE
).value('.', 'NVARCHAR(MAX)');
IF COL_LENGTH({{outbox_literal}}, N'Held') IS NOT NULL AND @grants IS NOT NULL EXEC (@grants);
