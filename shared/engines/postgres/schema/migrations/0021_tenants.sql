-- A message's tenant, and what lets tenants take turns. Each step locks one table.

-- step: inbox tenant
ALTER TABLE {{inbox}}
  ADD COLUMN IF NOT EXISTS tenant varchar(200) NULL;

-- step: keys tenant
-- That of the key's head.
ALTER TABLE {{schema}}.inbox_keys
  ADD COLUMN IF NOT EXISTS tenant varchar(200) NULL;

-- step: outbox tenant
ALTER TABLE {{outbox}}
  ADD COLUMN IF NOT EXISTS tenant varchar(200) NULL;

-- step: archive tenant
ALTER TABLE {{outbox_archive}}
  ADD COLUMN IF NOT EXISTS tenant varchar(200) NULL;

-- step: producers
-- Each producer that may read what an id belongs to may also read whose it is. A role that only reads gets nothing.
DO $relaybox$
DECLARE
  outbox constant regclass := '{{outbox_literal}}';
  producer regrole;
BEGIN
  FOR producer IN
    SELECT DISTINCT grantee FROM pg_attribute CROSS JOIN aclexplode(attacl)
    WHERE attrelid = outbox AND attname = 'message_type' AND privilege_type = 'SELECT' AND grantee <> 0
  LOOP
    CONTINUE WHEN NOT has_any_column_privilege(producer, outbox, 'INSERT');
    EXECUTE format('GRANT SELECT (tenant) ON TABLE %s TO %s', outbox, producer);
  END LOOP;
END $relaybox$;

-- step: relaybox_add, routine 812e2c08

-- step: tenants
-- A tenant of a type that is held or capped. No producer writes here. `running_ids` and `running_tokens` are the leases
-- that were last admitted under the cap. Only those that still last count, so a completion writes nothing here.
-- A tenant's wait counts from the end of its last hold, and from the last admission that reached its cap.
CREATE TABLE IF NOT EXISTS {{schema}}.relaybox_tenants (
  consumer       varchar(200) NOT NULL,
  message_type   varchar(200) NOT NULL,
  tenant         varchar(200) NOT NULL,
  held_until_utc timestamptz  NULL,
  capped_at_utc  timestamptz  NULL,
  max_running    integer      NULL,
  running_ids    uuid[]       NULL,
  running_tokens uuid[]       NULL,
  PRIMARY KEY (consumer, message_type, tenant)
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);

-- The table gets the owner and the rights of the types' table. Only maintain's logins may delete workers, so they may
-- delete here too.
DO $relaybox$
DECLARE
  tenants constant regclass := '{{tenants_literal}}';
  lanes constant regclass := '{{inbox_lanes_literal}}';
  workers constant regclass := '{{workers_literal}}';
  statement text;
BEGIN
  FOR statement IN
    SELECT format('GRANT %s ON TABLE %s TO %s', privilege_type, tenants, grantee::regrole)
    FROM pg_class CROSS JOIN aclexplode(coalesce(relacl, acldefault('r', relowner)))
    WHERE grantee <> 0 AND ((oid = lanes AND privilege_type IN ('SELECT', 'INSERT', 'UPDATE'))
      OR (oid = workers AND privilege_type = 'DELETE'))
  LOOP
    EXECUTE statement;
  END LOOP;
  BEGIN
    EXECUTE format('ALTER TABLE %s OWNER TO %s', tenants, (SELECT relowner::regrole FROM pg_class WHERE oid = lanes));
  EXCEPTION WHEN insufficient_privilege THEN NULL;
  END;
END $relaybox$;

-- step: inbox turns, concurrently
-- The ring of tenants, which inbox/tenants/ring.ts explains. The last condition is always true. Only a statement that
-- compares the hash implies it, so no other can be planned on this index.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_turns}} ON {{inbox}}
  (consumer, message_type, COALESCE(hashtextextended(tenant::text, 0::bigint), '-9223372036854775808'::bigint), COALESCE(next_attempt_at_utc, '-infinity'::timestamp with time zone), sequence)
  WHERE processed_at_utc IS NULL AND partition_key IS NULL AND COALESCE(hashtextextended(tenant::text, 0::bigint), '-9223372036854775808'::bigint) IS NOT NULL;

-- step: keys turns, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{keys_index_turns}} ON {{schema}}.inbox_keys
  (consumer, head_type, COALESCE(hashtextextended(tenant::text, 0::bigint), '-9223372036854775808'::bigint), COALESCE(next_attempt_at_utc, '-infinity'::timestamp with time zone), head_sequence)
  WHERE NOT blocked AND COALESCE(hashtextextended(tenant::text, 0::bigint), '-9223372036854775808'::bigint) IS NOT NULL;

-- step: relaybox_inbox_add, routine 752c29cd
-- The add comes before the save, because it refuses the requests of 0.19.0, for which the previous save made room.

-- step: relaybox_schedule_save, routine 6dbdfc12

-- step: relaybox_inbox_cancel, routine 95a13c36

-- step: relaybox_inbox_get, routine 55fdc188
