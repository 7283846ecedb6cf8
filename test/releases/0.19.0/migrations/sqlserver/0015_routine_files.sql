-- A step with a digest installs the file of its name from routines/. The digest is of that routine's code.

-- step: relaybox_add, routine 21a86eb7

-- step: relaybox_cancel, routine a4f1bcb7

-- step: relaybox_inbox_add, routine 84d103aa

-- step: relaybox_inbox_cancel, routine b403309a

-- step: inbox jobs, index
-- Finds the newest job of a `jobKey` for `inbox.get`, whose procedure names it. The index of keys has no finished rows.
-- It has every ordered message, because a filter cannot contain LIKE. A claim or a mark changes none of its columns.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_jobs_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_jobs}} ON {{inbox}} ([KeyDigest], [Sequence])
    INCLUDE ([Id], [ExternalMessageId], [PartitionKey])
    WHERE [PartitionKey] IS NOT NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: relaybox_inbox_get, routine ab040f8c
