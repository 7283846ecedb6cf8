@@ 1,8
SET quote_all_identifiers = off;
@@ 8,1330
-- 14 routines
@@ 1121,9
  -- ingest's order: lock the keys, number the rows as they are listed, and insert them by identity. These fields are optional:
@@ 1239,3
  --   `delaySeconds`, `sendAt`  when the row is due. A list with such a row comes as `{ "delayed": [...] }`, which every
  --                earlier body refuses. It would ignore the two fields, and the message would run at once
@@ 1133,4
    given json := CASE WHEN starts_with(messages, '{') THEN messages::json -> 'delayed' ELSE messages::json END;
@@ 1247,6
    added boolean;
@@ 1253,46
          payload text, headers jsonb, "correlationId" text, "partitionKey" text, "maxRetries" integer, "failedReason" text, "ifDiffers" uuid,
          "delaySeconds" float8, "sendAt" timestamptz)
@@ 1173,3
      -- A cancel or a purge can remove the duplicate before we have read it. The insert then runs again.
      FOR tries IN 1..10 LOOP
        INSERT INTO "public"."inbox_messages" (id, consumer, source, external_message_id, message_type, payload, headers, correlation_id,
          partition_key, max_retries, sequence, last_error, created_at_utc, state, processed_at_utc, next_attempt_at_utc)
        VALUES (r.id, r.consumer, r.source, r."externalMessageId", r."messageType", r.payload, r.headers, r."correlationId",
          r."partitionKey", r."maxRetries", r.sequence, r."failedReason", clock_timestamp(),
          CASE WHEN r."failedReason" IS NULL THEN 0 ELSE 3 END, CASE WHEN r."failedReason" IS NOT NULL THEN clock_timestamp() END,
          CASE WHEN r."failedReason" IS NOT NULL OR r."partitionKey" IS NOT NULL THEN NULL
            WHEN r."sendAt" IS NOT NULL THEN CASE WHEN r."sendAt" > clock_timestamp() THEN r."sendAt" END
            WHEN r."delaySeconds" > 0 THEN clock_timestamp() + make_interval(secs => r."delaySeconds") END)
        ON CONFLICT DO NOTHING;
        added := FOUND;
        EXIT WHEN added;
        SELECT (i.erased_at_utc IS NULL AND i.payload <> r.payload) OR i.message_type <> r."messageType" INTO differs
        FROM "public"."inbox_messages" AS i
        WHERE (i.consumer, i.source, i.external_message_id) = (r.consumer, r.source, r."externalMessageId");
        EXIT WHEN FOUND;
        CONTINUE WHEN tries < 10;
@@ 1193,2
      END LOOP;
      IF added THEN
@@ 1183,4
      ELSIF differs AND r."ifDiffers" IS NOT NULL THEN
        RETURN NEXT r."ifDiffers";
      END IF;
@@ 1197,9

@@ 883,5
    WHERE c.oid = '"public"."outbox_lanes"'::regclass AND p.proname = 'relaybox_inbox_cancel' LIMIT 1);
@@ 889,6
-- `inbox.cancel`. A claim locks a row, and skips one that is locked. So a row that is still not due once we hold its lock
-- has not been claimed, and will not be until this transaction ends.
CREATE OR REPLACE FUNCTION "public".relaybox_inbox_cancel(message text)
RETURNS text LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $relaybox$
DECLARE
  its_consumer text := message::json ->> 'consumer';
  its_source text := message::json ->> 'source';
  its_id text := message::json ->> 'externalMessageId';
  turn text := encode(sha256(convert_to(json_build_array(its_consumer, its_source, its_id)::text, 'UTF8')), 'hex');
  due timestamptz;
  outcome text;
BEGIN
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
    FOR UPDATE
  )
  SELECT (SELECT * FROM scheduled), CASE WHEN EXISTS (
    SELECT FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id)
  ) THEN 'too-late' ELSE 'unknown' END
  INTO due, outcome;
  IF due > clock_timestamp() THEN
    DELETE FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id);
@@ 963,2
  RETURN outcome;
@@ 90,2
-- An administrator may run this migration. The function must not get that role's rights. And default privileges, which
@@ 1018,12
    WHERE c.oid = '"public"."outbox_lanes"'::regclass AND p.proname = 'relaybox_inbox_cancel'
@@ 347,4
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (14, 'routines', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 165,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (14, 'complete', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 1337,2
RESET quote_all_identifiers;
@@ 1339,4