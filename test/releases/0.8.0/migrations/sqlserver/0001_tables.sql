-- The .NET package's two tables, plus our columns. Ours are nullable, so its programs can still insert, and so that no
-- edition rewrites a big table to add them. The outbox has no filtered index and no computed column: either would make
-- the application's insert fail in a session with QUOTED_IDENTIFIER OFF (error 1934).

-- step: sequences
-- Sequences give messages their order. A default draws from them for other programs' rows.
IF OBJECT_ID({{outbox_sequence_literal}}) IS NULL
  CREATE SEQUENCE {{outbox_sequence}} AS BIGINT START WITH 1 INCREMENT BY 1 CACHE 1000;
IF OBJECT_ID({{inbox_sequence_literal}}) IS NULL
  CREATE SEQUENCE {{inbox_sequence}} AS BIGINT START WITH 1 INCREMENT BY 1 CACHE 1000;

-- step: tables
-- A new table is clustered by sequence, not by a random id, so inserts append and a batch shares pages.
IF OBJECT_ID({{outbox_literal}}) IS NULL
BEGIN
  CREATE TABLE {{outbox}} (
    [Id]                UNIQUEIDENTIFIER NOT NULL CONSTRAINT {{outbox_pk}} PRIMARY KEY NONCLUSTERED,
    [Destination]       NVARCHAR(300)    COLLATE {{binary}} NOT NULL,
    [MessageType]       NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [Payload]           NVARCHAR(MAX)    NOT NULL,
    [Headers]           NVARCHAR(MAX)    NULL,
    [CorrelationId]     NVARCHAR(200)    NULL,
    [CreatedAtUtc]      DATETIMEOFFSET   NOT NULL,
    [NextAttemptAtUtc]  DATETIMEOFFSET   NULL,
    [RetryCount]        INT              NOT NULL DEFAULT (0),
    [MaxRetries]        INT              NOT NULL DEFAULT (5),
    [State]             INT              NOT NULL DEFAULT (0),
    [LockedUntilUtc]    DATETIMEOFFSET   NULL,
    [ProcessedAtUtc]    DATETIMEOFFSET   NULL,
    [LastError]         NVARCHAR(MAX)    NULL,
    [Sequence]          BIGINT           NULL CONSTRAINT {{outbox_default_sequence}} DEFAULT (NEXT VALUE FOR {{outbox_sequence}})
  );
  CREATE CLUSTERED INDEX {{outbox_index_order}} ON {{outbox}} ([Sequence]);
END;
IF OBJECT_ID({{inbox_literal}}) IS NULL
BEGIN
  CREATE TABLE {{inbox}} (
    [Id]                UNIQUEIDENTIFIER NOT NULL CONSTRAINT {{inbox_pk}} PRIMARY KEY NONCLUSTERED,
    [Source]            NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [ExternalMessageId] NVARCHAR(300)    COLLATE {{binary}} NOT NULL,
    [MessageType]       NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [Payload]           NVARCHAR(MAX)    NOT NULL,
    [Headers]           NVARCHAR(MAX)    NULL,
    [CorrelationId]     NVARCHAR(200)    NULL,
    [CreatedAtUtc]      DATETIMEOFFSET   NOT NULL,
    [NextAttemptAtUtc]  DATETIMEOFFSET   NULL,
    [RetryCount]        INT              NOT NULL DEFAULT (0),
    [MaxRetries]        INT              NOT NULL DEFAULT (5),
    [State]             INT              NOT NULL DEFAULT (0),
    [LockedUntilUtc]    DATETIMEOFFSET   NULL,
    [ProcessedAtUtc]    DATETIMEOFFSET   NULL,
    [LastError]         NVARCHAR(MAX)    NULL,
    [Sequence]          BIGINT           NULL CONSTRAINT {{inbox_default_sequence}} DEFAULT (NEXT VALUE FOR {{inbox_sequence}})
  );
  CREATE CLUSTERED INDEX {{inbox_index_order}} ON {{inbox}} ([Sequence]);
END;

-- step: columns
IF COL_LENGTH({{outbox_literal}}, N'Sequence') IS NULL ALTER TABLE {{outbox}} ADD [Sequence] BIGINT NULL;
IF COL_LENGTH({{outbox_literal}}, N'PartitionKey') IS NULL
  ALTER TABLE {{outbox}} ADD [PartitionKey] NVARCHAR(200) COLLATE {{binary}} NULL;
IF COL_LENGTH({{outbox_literal}}, N'Bucket') IS NULL ALTER TABLE {{outbox}} ADD [Bucket] TINYINT NULL;
IF COL_LENGTH({{outbox_literal}}, N'Parked') IS NULL ALTER TABLE {{outbox}} ADD [Parked] BIT NULL;
IF COL_LENGTH({{outbox_literal}}, N'BlocksKey') IS NULL ALTER TABLE {{outbox}} ADD [BlocksKey] BIT NULL;
IF COL_LENGTH({{inbox_literal}}, N'Sequence') IS NULL ALTER TABLE {{inbox}} ADD [Sequence] BIGINT NULL;
IF COL_LENGTH({{inbox_literal}}, N'Consumer') IS NULL
  ALTER TABLE {{inbox}} ADD [Consumer] NVARCHAR(200) COLLATE {{binary}} NULL;
IF COL_LENGTH({{inbox_literal}}, N'PartitionKey') IS NULL
  ALTER TABLE {{inbox}} ADD [PartitionKey] NVARCHAR(200) COLLATE {{binary}} NULL;
IF COL_LENGTH({{inbox_literal}}, N'LockToken') IS NULL ALTER TABLE {{inbox}} ADD [LockToken] UNIQUEIDENTIFIER NULL;
-- Consecutive lost leases. A row that lost one is claimed alone.
IF COL_LENGTH({{inbox_literal}}, N'LostLeases') IS NULL ALTER TABLE {{inbox}} ADD [LostLeases] INT NULL;
IF COL_LENGTH({{inbox_literal}}, N'Attempts') IS NULL ALTER TABLE {{inbox}} ADD [Attempts] NVARCHAR(MAX) NULL;
IF COL_LENGTH({{inbox_literal}}, N'FinalAttempt') IS NULL ALTER TABLE {{inbox}} ADD [FinalAttempt] INT NULL;
-- Set while a Failed message blocks its key.
IF COL_LENGTH({{inbox_literal}}, N'BlocksKey') IS NULL ALTER TABLE {{inbox}} ADD [BlocksKey] BIT NULL;

-- step: defaults
IF OBJECT_ID({{outbox_default_sequence_literal}}) IS NULL
  ALTER TABLE {{outbox}} ADD CONSTRAINT {{outbox_default_sequence}} DEFAULT (NEXT VALUE FOR {{outbox_sequence}}) FOR [Sequence];
-- A row without a key gets a random bucket.
IF OBJECT_ID({{outbox_default_bucket_literal}}) IS NULL
  ALTER TABLE {{outbox}} ADD CONSTRAINT {{outbox_default_bucket}} DEFAULT (CONVERT(TINYINT, CHECKSUM(NEWID()) & 63)) FOR [Bucket];
IF OBJECT_ID({{outbox_default_parked_literal}}) IS NULL
  ALTER TABLE {{outbox}} ADD CONSTRAINT {{outbox_default_parked}} DEFAULT (0) FOR [Parked];
IF OBJECT_ID({{outbox_default_blocks_key_literal}}) IS NULL
  ALTER TABLE {{outbox}} ADD CONSTRAINT {{outbox_default_blocks_key}} DEFAULT (0) FOR [BlocksKey];
IF OBJECT_ID({{inbox_default_sequence_literal}}) IS NULL
  ALTER TABLE {{inbox}} ADD CONSTRAINT {{inbox_default_sequence}} DEFAULT (NEXT VALUE FOR {{inbox_sequence}}) FOR [Sequence];
IF OBJECT_ID({{inbox_default_consumer_literal}}) IS NULL
  ALTER TABLE {{inbox}} ADD CONSTRAINT {{inbox_default_consumer}} DEFAULT (N'') FOR [Consumer];
IF OBJECT_ID({{inbox_default_lost_leases_literal}}) IS NULL
  ALTER TABLE {{inbox}} ADD CONSTRAINT {{inbox_default_lost_leases}} DEFAULT (0) FOR [LostLeases];
IF OBJECT_ID({{inbox_default_blocks_key_literal}}) IS NULL
  ALTER TABLE {{inbox}} ADD CONSTRAINT {{inbox_default_blocks_key}} DEFAULT (0) FOR [BlocksKey];

-- step: bucket of a key
-- NOCHECK, because no existing row has a key.
IF OBJECT_ID({{outbox_check_bucket_literal}}) IS NULL
  ALTER TABLE {{outbox}} WITH NOCHECK ADD CONSTRAINT {{outbox_check_bucket}}
    CHECK ([PartitionKey] IS NULL OR [Bucket] = {{key_bucket}});

-- step: digests
-- Digests compare exactly, where collations ignore case and trailing spaces. Persisting them would rewrite the table.
-- SQL Server finds their indexes by matching the expression, so it must hold nothing that a query could simplify:
-- no CASE, and ISNULL only on a nullable column.
IF COL_LENGTH({{inbox_literal}}, N'Identity') IS NULL ALTER TABLE {{inbox}} ADD [Identity] AS {{inbox_identity}};
IF COL_LENGTH({{inbox_literal}}, N'LaneDigest') IS NULL ALTER TABLE {{inbox}} ADD [LaneDigest] AS {{inbox_lane}};
IF COL_LENGTH({{inbox_literal}}, N'KeyDigest') IS NULL ALTER TABLE {{inbox}} ADD [KeyDigest] AS {{inbox_key}};

-- step: small tables
-- Which relay may publish each bucket. The token fences its writes.
IF OBJECT_ID({{leases_literal}}) IS NULL
  CREATE TABLE {{leases}} (
    [Destination]     NVARCHAR(300)    COLLATE {{binary}} NOT NULL,
    [Bucket]          TINYINT          NOT NULL,
    [LockToken]       UNIQUEIDENTIFIER NULL,
    [LockedUntilUtc]  DATETIMEOFFSET   NOT NULL DEFAULT ('0001-01-01T00:00:00+00:00'),
    PRIMARY KEY CLUSTERED ([Destination], [Bucket])
  );
-- A destination's breaker and an operator's pause. They have separate columns, so a passing probe cannot end a pause.
IF OBJECT_ID({{lanes_literal}}) IS NULL
  CREATE TABLE {{lanes}} (
    [Destination]     NVARCHAR(300)    COLLATE {{binary}} NOT NULL PRIMARY KEY CLUSTERED,
    [Failures]        INT              NOT NULL DEFAULT (0),
    [UnavailableUntilUtc]    DATETIMEOFFSET   NULL,
    [LastError]       NVARCHAR(MAX)    NULL,
    [UnavailableSinceUtc]     DATETIMEOFFSET   NULL,
    [Tried]           NVARCHAR(MAX)    NOT NULL DEFAULT (N'[]'),
    [ProbeToken]      UNIQUEIDENTIFIER NULL,
    [ProbeUntilUtc]   DATETIMEOFFSET   NULL,
    [ServedUntilUtc]  DATETIMEOFFSET   NULL,
    [PausedAtUtc]     DATETIMEOFFSET   NULL,
    [PausedUntilUtc]  DATETIMEOFFSET   NULL,
    [PausedBy]        NVARCHAR(MAX)    NULL,
    [PausedReason]    NVARCHAR(MAX)    NULL
  );
-- One row per key with an unfinished or blocking message. It holds the key's lease and points at its head, so waiting
-- and blocked keys cost a claim nothing.
IF OBJECT_ID({{keys_literal}}) IS NULL
  CREATE TABLE {{keys}} (
    [KeyDigest]         BINARY(32)       NOT NULL PRIMARY KEY CLUSTERED,
    [Consumer]          NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [Source]            NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [PartitionKey]      NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [LaneDigest]        BINARY(32)       NOT NULL,
    [HeadSequence]      BIGINT           NOT NULL,
    [HeadType]          NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [NextAttemptAtUtc]  DATETIMEOFFSET   NULL,
    [Blocked]           BIT              NOT NULL DEFAULT (0),
    [LockToken]         UNIQUEIDENTIFIER NULL,
    [LockedUntilUtc]    DATETIMEOFFSET   NOT NULL DEFAULT ('0001-01-01T00:00:00+00:00')
  );
-- A message type's pause, breaker and key policy.
IF OBJECT_ID({{inbox_lanes_literal}}) IS NULL
  CREATE TABLE {{inbox_lanes}} (
    [LaneDigest]      BINARY(32)     NOT NULL PRIMARY KEY CLUSTERED,
    [Consumer]        NVARCHAR(200)  COLLATE {{binary}} NOT NULL,
    [MessageType]     NVARCHAR(200)  COLLATE {{binary}} NOT NULL,
    [PausedAtUtc]     DATETIMEOFFSET NULL,
    [PausedUntilUtc]  DATETIMEOFFSET NULL,
    [PausedBy]        NVARCHAR(MAX)  NULL,
    [PausedReason]    NVARCHAR(MAX)  NULL,
    -- A type with due rows and no recent claim has no handler.
    [LastClaimAtUtc]  DATETIMEOFFSET NULL,
    [BlocksKeys]          BIT            NULL,
    [BlocksKeysSinceUtc]  DATETIMEOFFSET NULL,
    [Failures]            INT            NOT NULL DEFAULT (0),
    [UnavailableSinceUtc] DATETIMEOFFSET NULL,
    [UnavailableUntilUtc] DATETIMEOFFSET NULL,
    [LastError]           NVARCHAR(MAX)  NULL
  );
-- The messages that `sqsConsumer` has handled. Inserting a known receipt is not an error.
IF OBJECT_ID({{receipts_literal}}) IS NULL
  CREATE TABLE {{receipts}} (
    [Digest]         BINARY(32)     NOT NULL PRIMARY KEY CLUSTERED WITH (IGNORE_DUP_KEY = ON),
    [ContentDigest]  BINARY(32)     NULL,
    [ReceivedAtUtc]  DATETIMEOFFSET NOT NULL DEFAULT (TODATETIMEOFFSET(SYSUTCDATETIME(), 0))
  );
-- Each worker's last successful cycle, for `health`.
IF OBJECT_ID({{workers_literal}}) IS NULL
  CREATE TABLE {{workers}} (
    [Worker]          NVARCHAR(200)  COLLATE {{binary}} NOT NULL PRIMARY KEY CLUSTERED,
    [LastCycleAtUtc]  DATETIMEOFFSET NOT NULL
  );

-- step: archive
-- Where `afterSuccess: 'archive'` moves published rows.
IF OBJECT_ID({{outbox_archive_literal}}) IS NULL
  CREATE TABLE {{outbox_archive}} (
    [Id]                UNIQUEIDENTIFIER NOT NULL CONSTRAINT {{outbox_archive_pk}} PRIMARY KEY NONCLUSTERED,
    [Destination]       NVARCHAR(300)    COLLATE {{binary}} NOT NULL,
    [MessageType]       NVARCHAR(200)    COLLATE {{binary}} NOT NULL,
    [Payload]           NVARCHAR(MAX)    NOT NULL,
    [Headers]           NVARCHAR(MAX)    NULL,
    [CorrelationId]     NVARCHAR(200)    NULL,
    [CreatedAtUtc]      DATETIMEOFFSET   NOT NULL,
    [NextAttemptAtUtc]  DATETIMEOFFSET   NULL,
    [RetryCount]        INT              NOT NULL,
    [MaxRetries]        INT              NOT NULL,
    [State]             INT              NOT NULL,
    [ProcessedAtUtc]    DATETIMEOFFSET   NULL,
    [LastError]         NVARCHAR(MAX)    NULL,
    [PartitionKey]      NVARCHAR(200)    COLLATE {{binary}} NULL,
    [Sequence]          BIGINT           NULL
  );

-- step: no escalation
-- A table lock taken for a big statement would make every claim wait, or skip everything.
ALTER TABLE {{outbox}} SET (LOCK_ESCALATION = DISABLE);
ALTER TABLE {{inbox}} SET (LOCK_ESCALATION = DISABLE);
ALTER TABLE {{leases}} SET (LOCK_ESCALATION = DISABLE);
ALTER TABLE {{keys}} SET (LOCK_ESCALATION = DISABLE);

-- step: no page locks
-- READPAST skips row locks only. One script that locked a page would make claims, reads and producers wait.
ALTER INDEX ALL ON {{outbox}} SET (ALLOW_PAGE_LOCKS = OFF);
ALTER INDEX ALL ON {{inbox}} SET (ALLOW_PAGE_LOCKS = OFF);
ALTER INDEX ALL ON {{leases}} SET (ALLOW_PAGE_LOCKS = OFF);
ALTER INDEX ALL ON {{keys}} SET (ALLOW_PAGE_LOCKS = OFF);
