-- A schedule becomes one row that is changed in place. The rows keep their form, so no step changes them.

-- step: relaybox_schedule_save, routine f5c82695

-- step: relaybox_inbox_add, routine b7587375

-- step: relaybox_inbox_cancel, routine ebebd282

-- step: relaybox_inbox_get, routine 0ccefec4

-- step: inbox broken, index
-- Finds the broken schedules among many that work. A filter cannot contain LIKE, so it has every ordered message that
-- is unfinished and has an error. A claim changes none of its columns.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_broken_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_broken}} ON {{inbox}} ([LaneDigest])
    INCLUDE ([Id], [PartitionKey], [ProcessedAtUtc], [LastError])
    WHERE [PartitionKey] IS NOT NULL AND [ProcessedAtUtc] IS NULL AND [LastError] IS NOT NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});
