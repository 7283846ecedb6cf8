-- A message's tenant, and what lets tenants take turns. Each step locks one table.

-- step: inbox tenant
IF COL_LENGTH({{inbox_literal}}, N'Tenant') IS NULL ALTER TABLE {{inbox}} ADD [Tenant] NVARCHAR(200) COLLATE {{binary}} NULL;

-- step: keys tenant
-- That of the key's head.
IF COL_LENGTH({{keys_literal}}, N'Tenant') IS NULL ALTER TABLE {{keys}} ADD [Tenant] NVARCHAR(200) COLLATE {{binary}} NULL;

-- step: outbox tenant
IF COL_LENGTH({{outbox_literal}}, N'Tenant') IS NULL ALTER TABLE {{outbox}} ADD [Tenant] NVARCHAR(200) COLLATE {{binary}} NULL;

-- step: archive tenant
IF COL_LENGTH({{outbox_archive_literal}}, N'Tenant') IS NULL ALTER TABLE {{outbox_archive}} ADD [Tenant] NVARCHAR(200) COLLATE {{binary}} NULL;

-- step: relaybox_add, routine f63b1e4a

-- step: tenants
-- A tenant of a type that is held or capped. No producer writes here. Running lists the leases that were last admitted
-- under the cap, as JSON. Only those that still last count, so a completion writes nothing here.
-- A tenant's wait counts from the end of its last hold, and from the last admission that reached its cap.
IF OBJECT_ID({{tenants_literal}}) IS NULL
  CREATE TABLE {{tenants}} (
    [LaneDigest]    BINARY(32)     NOT NULL,
    [Tenant]        NVARCHAR(200)  COLLATE {{binary}} NOT NULL,
    [HeldUntilUtc]  DATETIMEOFFSET NULL,
    [CappedAtUtc]   DATETIMEOFFSET NULL,
    [MaxRunning]    INT            NULL,
    [Running]       NVARCHAR(MAX)  NULL,
    PRIMARY KEY CLUSTERED ([LaneDigest], [Tenant]) WITH (ALLOW_PAGE_LOCKS = OFF)
  );
ALTER TABLE {{tenants}} SET (LOCK_ESCALATION = DISABLE);
-- The table gets the rights of the types' table. Only maintain's logins may delete workers, so they may delete here too.
DECLARE @tenant_grants NVARCHAR(MAX) = (
  SELECT CONCAT(N'GRANT ', p.[permission_name] COLLATE DATABASE_DEFAULT, N' ON OBJECT::', {{tenants_literal}}, N' TO ', QUOTENAME(USER_NAME(p.[grantee_principal_id])), N';')
  FROM sys.database_permissions AS p
  WHERE p.[class] = 1 AND p.[minor_id] = 0 AND p.[state] IN ('G', 'W') AND p.[grantee_principal_id] <> DATABASE_PRINCIPAL_ID(N'public')
    AND ((p.[major_id] = OBJECT_ID({{inbox_lanes_literal}}) AND p.[type] IN ('SL', 'IN', 'UP'))
      OR (p.[major_id] = OBJECT_ID({{workers_literal}}) AND p.[type] = 'DL'))
  FOR XML PATH(''), TYPE
).value('.', 'NVARCHAR(MAX)');
IF @tenant_grants IS NOT NULL EXEC (@tenant_grants);

-- step: inbox tenant digest
-- A tenant's place in the ring, which inbox/tenants/ring.ts explains. Like the other digests, it is not persisted.
IF COL_LENGTH({{inbox_literal}}, N'TenantDigest') IS NULL ALTER TABLE {{inbox}} ADD [TenantDigest] AS {{tenant_digest}};

-- step: keys tenant digest
IF COL_LENGTH({{keys_literal}}, N'TenantDigest') IS NULL ALTER TABLE {{keys}} ADD [TenantDigest] AS {{tenant_digest}};

-- step: inbox turns, index
-- Each tenant's unfinished rows without a key, the ready ones first. A claim changes none of these columns.
IF INDEXPROPERTY(OBJECT_ID({{inbox_literal}}), {{inbox_index_turns_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{inbox_index_turns}} ON {{inbox}} ([LaneDigest], [TenantDigest], [NextAttemptAtUtc], [Sequence])
    INCLUDE ([ProcessedAtUtc], [PartitionKey])
    WHERE [ProcessedAtUtc] IS NULL AND [PartitionKey] IS NULL WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: keys turns, index
IF INDEXPROPERTY(OBJECT_ID({{keys_literal}}), {{keys_index_turns_literal}}, 'IndexID') IS NULL
  CREATE INDEX {{keys_index_turns}} ON {{keys}} ([LaneDigest], [TenantDigest], [NextAttemptAtUtc], [HeadSequence])
    INCLUDE ([Blocked])
    WHERE [Blocked] = 0 WITH (ALLOW_PAGE_LOCKS = OFF, {{online}});

-- step: relaybox_inbox_add, routine b5e81ae8
-- The add comes before the save, so that it refuses a worker of 0.19.0 before the save stops serving one.

-- step: relaybox_schedule_save, routine 013d9b7e

-- step: relaybox_inbox_cancel, routine 563dd468

-- step: relaybox_inbox_get, routine b172324f
