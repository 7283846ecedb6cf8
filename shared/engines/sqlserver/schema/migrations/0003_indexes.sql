-- Enterprise and Developer build these while writers carry on. On other editions writers wait: see docs/engines.md.
-- A filtered index includes the columns that it tests for NULL, or SQL Server would look each row up to test it again.

-- step: outbox due, index
-- Ended, waiting and parked rows lie in other ranges than due ones, so they cost a read nothing. With [Id] included, a
-- read needs no lookups, and still sees a row that a script has locked.
IF INDEXPROPERTY(OBJECT_ID({{outbox_literal}}), {{outbox_index_due_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{outbox_index_due}} ON {{outbox}} ([Parked], [State], [Destination], [Bucket], [NextAttemptAtUtc], [Sequence])
    INCLUDE ([Id], [LockedUntilUtc], [PartitionKey], [BlocksKey]) WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: outbox key, index
-- Finds the rows that later rows of their key must not pass.
IF INDEXPROPERTY(OBJECT_ID({{outbox_literal}}), {{outbox_index_key_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{outbox_index_key}} ON {{outbox}} ([Destination], [PartitionKey], [Parked], [State], [BlocksKey], [NextAttemptAtUtc], [Sequence])
    INCLUDE ([Id], [Bucket]) WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: outbox ended, index
-- For retention, oldest end first, and for lists of Failed ones.
IF INDEXPROPERTY(OBJECT_ID({{outbox_literal}}), {{outbox_index_ended_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{outbox_index_ended}} ON {{outbox}} ([State], [ProcessedAtUtc]) INCLUDE ([Destination]) WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox identity, index, unless legacy identity
-- Includes the consumer, so two consumers of one event each keep their copy. It is left out while the .NET package's
-- unique index exists, because its programs may rely on that index's error.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_identity_literal}}, 'IndexID') IS NULL
  CREATE UNIQUE INDEX {{inbox_index_identity}} ON {{inbox}} ([Identity]) WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});
SET LOCK_TIMEOUT 2000;
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_lookup_literal}}, 'IndexID') IS NOT NULL
  DROP INDEX {{inbox_index_lookup}} ON {{inbox}};

-- step: inbox identity lookup, index
-- Stands in for the unique index while that is left out. Ingest cannot seek the legacy index, whose collation it doesn't know.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_identity_literal}}, 'IndexID') IS NULL
  AND INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_lookup_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_lookup}} ON {{inbox}} ([Identity]) WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox ready, index
-- Unfinished rows without a key. A claim changes none of these columns.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_ready_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_ready}} ON {{inbox}} ([LaneDigest], [Sequence])
    INCLUDE ([ProcessedAtUtc], [NextAttemptAtUtc], [PartitionKey])
    WHERE [ProcessedAtUtc] IS NULL AND [NextAttemptAtUtc] IS NULL AND [PartitionKey] IS NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox waiting, index
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_waiting_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_waiting}} ON {{inbox}} ([LaneDigest], [NextAttemptAtUtc])
    INCLUDE ([ProcessedAtUtc], [PartitionKey])
    WHERE [ProcessedAtUtc] IS NULL AND [NextAttemptAtUtc] IS NOT NULL AND [PartitionKey] IS NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox key order, index
-- A key's unfinished rows of all types, in order of arrival. It holds every column that `headOf` reads.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_key_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_key}} ON {{inbox}} ([KeyDigest], [Sequence])
    INCLUDE ([Id], [State], [Consumer], [MessageType], [LaneDigest], [NextAttemptAtUtc], [PartitionKey], [ProcessedAtUtc])
    WHERE [PartitionKey] IS NOT NULL AND [ProcessedAtUtc] IS NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox blocking, index
-- The Failed rows that block their key. They need a second index because a filter cannot contain OR.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_blocking_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_blocking}} ON {{inbox}} ([KeyDigest], [Sequence])
    INCLUDE ([Id], [State], [Consumer], [MessageType], [LaneDigest], [NextAttemptAtUtc], [BlocksKey])
    WHERE [BlocksKey] = 1 WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox failed, index
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_failed_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_failed}} ON {{inbox}} ([Consumer], [MessageType], [Id]) WHERE [State] = 3 WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox ended, index
-- Leaves Failed rows out. They stay for good, so every purge would have to pass them.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_ended_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_ended}} ON {{inbox}} ([ProcessedAtUtc])
    WHERE [ProcessedAtUtc] IS NOT NULL AND [State] IN (2, 4) WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox keys due, index
IF INDEXPROPERTY(OBJECT_ID({{keys_literal}}), {{keys_index_due_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{keys_index_due}} ON {{keys}} ([LaneDigest], [HeadSequence])
    INCLUDE ([Blocked], [NextAttemptAtUtc])
    WHERE [Blocked] = 0 AND [NextAttemptAtUtc] IS NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox keys waiting, index
IF INDEXPROPERTY(OBJECT_ID({{keys_literal}}), {{keys_index_waiting_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{keys_index_waiting}} ON {{keys}} ([LaneDigest], [NextAttemptAtUtc])
    INCLUDE ([Blocked])
    WHERE [Blocked] = 0 AND [NextAttemptAtUtc] IS NOT NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: inbox receipts age, index
IF INDEXPROPERTY(OBJECT_ID({{receipts_literal}}), {{receipts_index_age_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{receipts_index_age}} ON {{receipts}} ([ReceivedAtUtc]) WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});
