-- `add` can tell a repeat from a message of another type with the same id. No table or index changes.

-- step: routines
-- Version 10 explains the guard and the settings.
DO $relaybox$
BEGIN
  PERFORM FROM pg_proc AS p JOIN pg_class AS c ON c.relnamespace = p.pronamespace AND c.relowner = p.proowner
  WHERE c.oid = '{{lanes_literal}}'::regclass AND p.proname = 'relaybox_inbox_add';
  IF NOT FOUND THEN RETURN; END IF;

  -- `inbox.add`. Takes a JSON array of checked rows, and returns the row ids that it added. It follows ingest's steps, in
  -- ingest's order: lock the keys, number the rows as they are listed, and insert them by identity. These fields are optional:
  --   `alsoLock`   keys that the transaction will need later. They join the one sorted lock
  --   `ifDiffers`  an id to return if the row is a duplicate with another type or payload. An erased payload is not compared
  --   `ifOtherType`  an id to return in place of that one, if the type differs
  --   `leases`     of the first row: a handler's tokens. It does without the lock on such a key if the wait would deadlock
  --   `delaySeconds`, `sendAt`  when the row is due. A list with such a row comes as `{ "delayed": [...] }`, which every
  --                earlier body refuses. It would ignore the two fields, and the message would run at once
  CREATE OR REPLACE FUNCTION {{schema}}.relaybox_inbox_add(messages text)
  RETURNS SETOF uuid LANGUAGE plpgsql SECURITY DEFINER
  SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $body$
  DECLARE
    given json := CASE WHEN starts_with(messages, '{') THEN messages::json -> 'delayed' ELSE messages::json END;
    no_head bigint := 9223372036854775807;
    consumers text[];
    sources text[];
    keys text[];
    tokens uuid[];
    next_sequence bigint;
    added boolean;
    differs boolean;
    other_type boolean;
    r record;
  BEGIN
    WITH g AS (SELECT * FROM json_to_recordset(given) AS g (consumer text, source text, "partitionKey" text, "alsoLock" json, leases uuid[]))
    SELECT array_agg(k.consumer), array_agg(k.source), array_agg(k."partitionKey"), (SELECT g.leases FROM g LIMIT 1)
    INTO consumers, sources, keys, tokens FROM (
      SELECT g.consumer, g.source, g."partitionKey" FROM g WHERE g."partitionKey" IS NOT NULL
      UNION SELECT l.* FROM g, json_to_recordset(g."alsoLock") AS l (consumer text, source text, "partitionKey" text)
    ) AS k;

    -- Leaves out a leased key whose holder waits for this transaction, directly or behind others. That holder cannot go on
    -- before we end, so the two still take turns. A locked row has its holder's transaction id in `xmax`.
    IF tokens IS NOT NULL THEN
      SELECT array_agg(k.consumer), array_agg(k.source), array_agg(k.partition_key) INTO consumers, sources, keys
      FROM unnest(consumers, sources, keys) AS k (consumer, source, partition_key)
      WHERE NOT EXISTS (
        WITH RECURSIVE ahead (pid) AS (
          SELECT unnest(pg_blocking_pids(l.pid)) FROM pg_locks AS l WHERE l.granted AND l.transactionid = (
            SELECT o.xmax FROM {{schema}}.inbox_keys AS o
            WHERE (o.consumer, o.source, o.partition_key) = (k.consumer, k.source, k.partition_key) AND o.lock_token = ANY (tokens))
          UNION SELECT unnest(pg_blocking_pids(a.pid)) FROM ahead AS a
        )
        SELECT FROM ahead AS a WHERE a.pid = pg_backend_pid()
      );
    END IF;

    IF keys IS NOT NULL THEN
      INSERT INTO {{schema}}.inbox_keys (consumer, source, partition_key, head_sequence, head_type)
      SELECT k.*, no_head, '' FROM unnest(consumers, sources, keys) AS k ORDER BY 1, 2, 3
      ON CONFLICT (consumer, source, partition_key) DO UPDATE SET blocked = false WHERE false;
      -- An application that only adds has no startup check, and logical replication copies rows but not sequences.
      next_sequence := nextval('{{inbox_sequence_literal}}');
      PERFORM FROM unnest(consumers, sources, keys) AS k (consumer, source, partition_key) CROSS JOIN LATERAL (
        SELECT FROM {{inbox}} AS i WHERE (i.consumer, i.source, i.partition_key) = (k.consumer, k.source, k.partition_key)
          AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.sequence > next_sequence ORDER BY i.sequence LIMIT 1
      ) AS later LIMIT 1;
      IF FOUND THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE =
          'The inbox''s sequence has fallen behind a value that is already in use, so this message would overtake older ones of its key. Run "relaybox migrate" on this schema to repair it.';
      END IF;
    END IF;

    FOR r IN
      WITH numbered AS MATERIALIZED (
        SELECT g.*, nextval('{{inbox_sequence_literal}}') AS sequence
        FROM json_to_recordset(given) AS g (id uuid, consumer text, source text, "externalMessageId" text, "messageType" text,
          payload text, headers jsonb, "correlationId" text, "partitionKey" text, "maxRetries" integer, "failedReason" text, "ifDiffers" uuid,
          "ifOtherType" uuid, "delaySeconds" float8, "sendAt" timestamptz)
      )
      SELECT * FROM numbered ORDER BY "externalMessageId" COLLATE "C", source, consumer, sequence
    LOOP
      -- A cancel or a purge can remove the duplicate before we have read it. The insert then runs again.
      FOR tries IN 1..10 LOOP
        INSERT INTO {{inbox}} (id, consumer, source, external_message_id, message_type, payload, headers, correlation_id,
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
        SELECT i.erased_at_utc IS NULL AND i.payload <> r.payload, i.message_type <> r."messageType" INTO differs, other_type
        FROM {{inbox}} AS i
        WHERE (i.consumer, i.source, i.external_message_id) = (r.consumer, r.source, r."externalMessageId");
        EXIT WHEN FOUND;
        CONTINUE WHEN tries < 10;
        RAISE unique_violation USING MESSAGE =
          'The inbox has a unique index without the consumer, which takes this message for another consumer''s copy. Use the default consumer, or run "relaybox migrate --replace-legacy-identity".';
      END LOOP;
      IF added THEN
        RETURN NEXT r.id;
        CONTINUE WHEN r."partitionKey" IS NULL;
        UPDATE {{schema}}.inbox_keys AS k SET head_sequence = r.sequence, head_type = r."messageType"
        WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r."partitionKey") AND r.sequence < k.head_sequence;
      ELSIF other_type AND r."ifOtherType" IS NOT NULL THEN
        RETURN NEXT r."ifOtherType";
      ELSIF (differs OR other_type) AND r."ifDiffers" IS NOT NULL THEN
        RETURN NEXT r."ifDiffers";
      END IF;
    END LOOP;

    -- A key that got no row is deleted again. It stays locked all the same.
    FOR r IN SELECT * FROM unnest(consumers, sources, keys) AS k (consumer, source, partition_key) LOOP
      DELETE FROM {{schema}}.inbox_keys AS k
      WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r.partition_key) AND k.head_sequence = no_head;
    END LOOP;
  END $body$;
END $relaybox$;

-- step: producers
-- Each role that may read the outbox's ids may also read what they belong to.
DO $relaybox$
DECLARE
  outbox constant regclass := '{{outbox_literal}}';
  producer regrole;
BEGIN
  FOR producer IN
    SELECT DISTINCT grantee FROM pg_attribute CROSS JOIN aclexplode(attacl)
    WHERE attrelid = outbox AND attname = 'id' AND privilege_type = 'SELECT' AND grantee <> 0
  LOOP
    EXECUTE format('GRANT SELECT (destination, message_type) ON TABLE %s TO %s', outbox, producer);
  END LOOP;
END $relaybox$;
