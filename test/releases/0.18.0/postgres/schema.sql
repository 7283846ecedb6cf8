@@ 1,1590
-- 16 routines
@@ 1342,12
  --   `ifOtherType`  an id to return in place of that one, if the type differs
@@ 1354,16
    other_type boolean;
@@ 1370,46
          "ifOtherType" uuid, "delaySeconds" float8, "sendAt" timestamptz)
@@ 1417,16
        SELECT i.erased_at_utc IS NULL AND i.payload <> r.payload, i.message_type <> r."messageType" INTO differs, other_type
@@ 1434,12
      ELSIF other_type AND r."ifOtherType" IS NOT NULL THEN
        RETURN NEXT r."ifOtherType";
      ELSIF (differs OR other_type) AND r."ifDiffers" IS NOT NULL THEN
@@ 1447,11
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (16, 'routines', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
-- 16 producers
BEGIN;
-- Each role that may read the outbox's ids may also read what they belong to.
@@ 341,2
  outbox constant regclass := '"public"."outbox_messages"';
  producer regrole;
BEGIN
  FOR producer IN
    SELECT DISTINCT grantee FROM pg_attribute CROSS JOIN aclexplode(attacl)
    WHERE attrelid = outbox AND attname = 'id' AND privilege_type = 'SELECT' AND grantee <> 0
  LOOP
    EXECUTE format('GRANT SELECT (destination, message_type) ON TABLE %s TO %s', outbox, producer);
@@ 352,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (16, 'producers', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (16, 'complete', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;

-- 17 routines
@@ 1342,12
  --   `ifOtherType`  an id to return in place of that one, if the type differs
@@ 1354,3
  --   `job`        `replaces` or `yields`, for a job with a `jobKey`. The first removes the key's unclaimed job. The second is
  --                left out if any job waits. A list with such a row comes as `{ "delayed": { "jobs": [...] } }`, for the same reason
@@ 1357,5
    listed json := CASE WHEN json_typeof(given) = 'object' THEN given -> 'jobs' ELSE given END;
@@ 1250,5
    new_consumers text[];
    new_sources text[];
    new_keys text[];
@@ 1367,3
    other_type boolean;
    due timestamptz;
    replaced record;
@@ 1147,2
    WITH g AS (SELECT * FROM json_to_recordset(listed) AS g (consumer text, source text, "partitionKey" text, "alsoLock" json, leases uuid[]))
@@ 1260,8
    -- A job's key is never left out: we could not see the job that its holder has added, and both would stay.
@@ 1268,3
      WHERE starts_with(k.source, 'relaybox-job:') OR NOT EXISTS (
@@ 1272,11
      WITH made AS (
        INSERT INTO "public".inbox_keys (consumer, source, partition_key, head_sequence, head_type)
        SELECT k.*, no_head, '' FROM unnest(consumers, sources, keys) AS k ORDER BY 1, 2, 3
        ON CONFLICT (consumer, source, partition_key) DO UPDATE SET blocked = false WHERE false
        RETURNING consumer, source, partition_key
      )
      SELECT array_agg(m.consumer), array_agg(m.source), array_agg(m.partition_key) INTO new_consumers, new_sources, new_keys FROM made AS m;
@@ 1159,15
        FROM json_to_recordset(listed) AS g (id uuid, consumer text, source text, "externalMessageId" text, "messageType" text,
          payload text, headers jsonb, "correlationId" text, "partitionKey" text, "maxRetries" integer, "failedReason" text, "ifDiffers" uuid,
          "ifOtherType" uuid, "delaySeconds" float8, "sendAt" timestamptz, job text)
      )
      -- Jobs have new ids, so they can go as they are listed, and the last one of a key wins.
      SELECT *, NULL::timestamptz AS created FROM numbered
      ORDER BY CASE WHEN job IS NULL THEN "externalMessageId" END COLLATE "C", source, consumer, sequence
    LOOP
      due := CASE WHEN r."failedReason" IS NOT NULL OR (r."partitionKey" IS NOT NULL AND r.job IS NULL) THEN NULL
        WHEN r."sendAt" IS NOT NULL THEN CASE WHEN r."sendAt" > clock_timestamp() THEN r."sendAt" END
        WHEN r."delaySeconds" > 0 THEN clock_timestamp() + make_interval(secs => r."delaySeconds") END;
      IF r.job = 'yields' THEN
        PERFORM FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.partition_key) = (r.consumer, r.source, r."partitionKey")
          AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.state IN (0, 3) ORDER BY i.sequence LIMIT 1;
        CONTINUE WHEN FOUND;
      ELSIF r.job = 'replaces' THEN
        -- Only a job that was never claimed may go. Any other may have called a provider under its id. A claim takes its
        -- row without the key's lock, so the row's own lock decides who gets it.
        SELECT i.id, i.sequence, i.created_at_utc, i.next_attempt_at_utc INTO replaced FROM "public"."inbox_messages" AS i
        WHERE (i.consumer, i.source, i.partition_key) = (r.consumer, r.source, r."partitionKey") AND i.processed_at_utc IS NULL
          AND i.state = 0 AND i.last_error IS NULL AND i.attempts IS NULL AND i.attempt_started_at_utc IS NULL AND coalesce(i.replays, 0) = 0
        ORDER BY i.sequence LIMIT 1 FOR UPDATE;
        IF FOUND THEN
          DELETE FROM "public"."inbox_messages" AS i WHERE i.id = replaced.id;
          -- A due job hands on its turn and its age, or a busy key would stay at the end of a backlog.
          IF due IS NULL AND coalesce(replaced.next_attempt_at_utc <= clock_timestamp(), true) THEN
            r.sequence := replaced.sequence;
            r.created := replaced.created_at_utc;
            due := replaced.next_attempt_at_utc;
          END IF;
        END IF;
      END IF;
@@ 1420,5
          r."partitionKey", r."maxRetries", r.sequence, r."failedReason", coalesce(r.created, clock_timestamp()),
          CASE WHEN r."failedReason" IS NULL THEN 0 ELSE 3 END, CASE WHEN r."failedReason" IS NOT NULL THEN clock_timestamp() END, due)
@@ 1430,3
        SELECT i.erased_at_utc IS NULL AND i.payload <> r.payload, i.message_type <> r."messageType" INTO differs, other_type
@@ 1434,10
        IF r.job IS NULL THEN
          UPDATE "public".inbox_keys AS k SET head_sequence = r.sequence, head_type = r."messageType", next_attempt_at_utc = due
          WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r."partitionKey") AND r.sequence < k.head_sequence;
          CONTINUE;
        END IF;
        -- It writes even if the head stays, so that a transaction with an older snapshot fails instead of adding a second job.
        UPDATE "public".inbox_keys AS k SET (head_sequence, head_type, next_attempt_at_utc) = (
          SELECT i.sequence, i.message_type, i.next_attempt_at_utc FROM "public"."inbox_messages" AS i
          WHERE (i.consumer, i.source, i.partition_key) = (r.consumer, r.source, r."partitionKey")
            AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.state IN (0, 1, 3) ORDER BY i.sequence LIMIT 1)
        WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r."partitionKey");
      ELSIF other_type AND r."ifOtherType" IS NOT NULL THEN
        RETURN NEXT r."ifOtherType";
      ELSIF (differs OR other_type) AND r."ifDiffers" IS NOT NULL THEN
@@ 1447,4
    -- A new key that got no row is deleted again. It stays locked all the same.
    FOR r IN SELECT * FROM unnest(new_consumers, new_sources, new_keys) AS k (consumer, source, partition_key) LOOP
@@ 1453,6
@@ 1057,3
  WHERE c.oid = '"public"."outbox_lanes"'::regclass AND p.proname = 'relaybox_inbox_cancel';
@@ 1061,2
  -- `inbox.cancel`. A claim locks a row, and skips one that is locked. So a row that is still not due once we hold its lock
  -- has not been claimed, and will not be until this transaction ends.
  -- A `jobKey` comes as `job {...}`. That is no JSON, so every earlier body refuses it. It would answer `unknown`.
  CREATE OR REPLACE FUNCTION "public".relaybox_inbox_cancel(message text)
@@ 1066,2
  DECLARE
    given json := CASE WHEN starts_with(message, 'job ') THEN substr(message, 5) ELSE message END;
    its_consumer text := given ->> 'consumer';
    its_source text := given ->> 'source';
    its_id text := given ->> 'externalMessageId';
    its_key text := CASE WHEN starts_with(message, 'job ') THEN given ->> 'partitionKey' END;
    turn text := encode(sha256(convert_to(json_build_array(its_consumer, its_source, its_id)::text, 'UTF8')), 'hex');
@@ 1070,2
    unclaimed uuid;
    head record;
  BEGIN
    IF its_key IS NOT NULL THEN
      -- Ordered messages have keys too, and no producer may remove those.
      IF NOT starts_with(its_source, 'relaybox-job:') THEN RETURN 'unknown'; END IF;
      -- These are the steps of an add that replaces a job, without the new job.
      INSERT INTO "public".inbox_keys (consumer, source, partition_key, head_sequence, head_type)
      VALUES (its_consumer, its_source, its_key, 0, '')
      ON CONFLICT (consumer, source, partition_key) DO UPDATE SET blocked = false WHERE false;
      SELECT i.id INTO unclaimed FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (its_consumer, its_source, its_key) AND i.processed_at_utc IS NULL
        AND i.state = 0 AND i.last_error IS NULL AND i.attempts IS NULL AND i.attempt_started_at_utc IS NULL AND coalesce(i.replays, 0) = 0
      ORDER BY i.sequence LIMIT 1 FOR UPDATE;
      DELETE FROM "public"."inbox_messages" AS i WHERE i.id = unclaimed;
      SELECT i.sequence, i.message_type, i.next_attempt_at_utc INTO head FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (its_consumer, its_source, its_key)
        AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.state IN (0, 1, 3) ORDER BY i.sequence LIMIT 1;
      IF FOUND THEN
        UPDATE "public".inbox_keys AS k
        SET head_sequence = head.sequence, head_type = head.message_type, next_attempt_at_utc = head.next_attempt_at_utc
        WHERE (k.consumer, k.source, k.partition_key) = (its_consumer, its_source, its_key);
        RETURN 'too-late';
      END IF;
      DELETE FROM "public".inbox_keys AS k WHERE (k.consumer, k.source, k.partition_key) = (its_consumer, its_source, its_key);
      RETURN CASE WHEN unclaimed IS NULL THEN 'unknown' ELSE 'cancelled' END;
@@ 1169,2
    -- Cancels of one message take turns, as in `relaybox_cancel`, so the last reschedule wins.
    INSERT INTO "public".inbox_keys (consumer, source, partition_key, head_sequence, head_type)
    VALUES ('', '', turn, 0, '') ON CONFLICT DO NOTHING;
    DELETE FROM "public".inbox_keys AS k WHERE (k.consumer, k.source, k.partition_key) = ('', '', turn);
    -- Only a job that has never run may go. Every other row must stay, to recognise its duplicates. A refunded attempt leaves
    -- `retry_count` at 0, but it leaves an error or a history. Another program's row that is due from its creation has no delay,
    -- even if that program's clock is ahead. A row that is due stays unlocked, or its handler would wait for us.
    WITH scheduled AS (
      SELECT i.next_attempt_at_utc FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id) AND i.state = 0 AND i.retry_count = 0
        AND i.last_error IS NULL AND i.attempts IS NULL AND coalesce(i.replays, 0) = 0 AND i.partition_key IS NULL
        AND i.next_attempt_at_utc > greatest(i.created_at_utc, clock_timestamp())
@@ 1082,2
    SELECT (SELECT * FROM scheduled), CASE WHEN EXISTS (
      SELECT FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id)
    ) THEN 'too-late' ELSE 'unknown' END
@@ 1087,2
      DELETE FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id);
@@ 1090,5
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (17, 'routines', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (17, 'complete', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 1590,7