@@ 1,1227
-- 13 routines
@@ 1121,9
  -- ingest's order: lock the keys, number the rows as they are listed, and insert them by identity. Three fields are optional:
@@ 1131,2
  --   `leases`     of the first row: a handler's tokens. It does without the lock on such a key if the wait would deadlock
@@ 1133,9
    tokens uuid[];
@@ 1142,4
    WITH g AS (SELECT * FROM json_to_recordset(given) AS g (consumer text, source text, "partitionKey" text, "alsoLock" json, leases uuid[]))
    SELECT array_agg(k.consumer), array_agg(k.source), array_agg(k."partitionKey"), (SELECT g.leases FROM g LIMIT 1)
    INTO consumers, sources, keys, tokens FROM (
@@ 1148,4
    -- Leaves out a leased key whose holder waits for this transaction, directly or behind others. That holder cannot go on
    -- before we end, so the two still take turns. A locked row has its holder's transaction id in `xmax`.
    IF tokens IS NOT NULL THEN
      SELECT array_agg(k.consumer), array_agg(k.source), array_agg(k.partition_key) INTO consumers, sources, keys
      FROM unnest(consumers, sources, keys) AS k (consumer, source, partition_key)
      WHERE NOT EXISTS (
        WITH RECURSIVE ahead (pid) AS (
          SELECT unnest(pg_blocking_pids(l.pid)) FROM pg_locks AS l WHERE l.granted AND l.transactionid = (
            SELECT o.xmax FROM "public".inbox_keys AS o
            WHERE (o.consumer, o.source, o.partition_key) = (k.consumer, k.source, k.partition_key) AND o.lock_token = ANY (tokens))
          UNION SELECT unnest(pg_blocking_pids(a.pid)) FROM ahead AS a
        )
        SELECT FROM ahead AS a WHERE a.pid = pg_backend_pid()
      );
@@ 1166,2
@@ 1152,54
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (13, 'routines', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 165,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (13, 'complete', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 1227,6