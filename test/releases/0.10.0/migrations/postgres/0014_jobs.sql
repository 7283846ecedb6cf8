-- Delays for `inbox.add`, and the function of `inbox.cancel`. No table or index changes.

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
          "delaySeconds" float8, "sendAt" timestamptz)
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
        SELECT (i.erased_at_utc IS NULL AND i.payload <> r.payload) OR i.message_type <> r."messageType" INTO differs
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
      ELSIF differs AND r."ifDiffers" IS NOT NULL THEN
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

-- A replaced function would keep the grants that a stranger gave it.
DO $relaybox$
DECLARE
  taken regprocedure := (
    SELECT p.oid FROM pg_proc AS p JOIN pg_class AS c ON c.relnamespace = p.pronamespace AND c.relowner <> p.proowner
    WHERE c.oid = '{{lanes_literal}}'::regclass AND p.proname = 'relaybox_inbox_cancel' LIMIT 1);
BEGIN
  IF taken IS NOT NULL THEN
    RAISE 'The function % does not belong to the owner of Relaybox''s tables, and Relaybox needs its name. Drop or rename the function.', taken;
  END IF;
END $relaybox$;

-- `inbox.cancel`. A claim locks a row, and skips one that is locked. So a row that is still not due once we hold its lock
-- has not been claimed, and will not be until this transaction ends.
CREATE OR REPLACE FUNCTION {{schema}}.relaybox_inbox_cancel(message text)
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
  INSERT INTO {{schema}}.inbox_keys (consumer, source, partition_key, head_sequence, head_type)
  VALUES ('', '', turn, 0, '') ON CONFLICT DO NOTHING;
  DELETE FROM {{schema}}.inbox_keys AS k WHERE (k.consumer, k.source, k.partition_key) = ('', '', turn);
  -- Only a job that has never run may go. Every other row must stay, to recognise its duplicates. A refunded attempt leaves
  -- `retry_count` at 0, but it leaves an error or a history. Another program's row that is due from its creation has no delay,
  -- even if that program's clock is ahead. A row that is due stays unlocked, or its handler would wait for us.
  WITH scheduled AS (
    SELECT i.next_attempt_at_utc FROM {{inbox}} AS i
    WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id) AND i.state = 0 AND i.retry_count = 0
      AND i.last_error IS NULL AND i.attempts IS NULL AND coalesce(i.replays, 0) = 0 AND i.partition_key IS NULL
      AND i.next_attempt_at_utc > greatest(i.created_at_utc, clock_timestamp())
    FOR UPDATE
  )
  SELECT (SELECT * FROM scheduled), CASE WHEN EXISTS (
    SELECT FROM {{inbox}} AS i WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id)
  ) THEN 'too-late' ELSE 'unknown' END
  INTO due, outcome;
  IF due > clock_timestamp() THEN
    DELETE FROM {{inbox}} AS i WHERE (i.consumer, i.source, i.external_message_id) = (its_consumer, its_source, its_id);
    RETURN 'cancelled';
  END IF;
  RETURN outcome;
END $relaybox$;

-- An administrator may run this migration. The function must not get that role's rights. And default privileges, which
-- often cover every function, must not let a role write that has no right to insert.
DO $relaybox$
DECLARE
  statement text;
BEGIN
  FOR statement IN
    SELECT format('ALTER FUNCTION %1$s OWNER TO %2$s; REVOKE ALL ON FUNCTION %1$s FROM %3$s', p.oid::regprocedure, c.relowner::regrole,
      concat_ws(', ', 'PUBLIC', (
        SELECT string_agg(DISTINCT a.grantee::regrole::text, ', ') FROM pg_default_acl AS d, aclexplode(d.defaclacl) AS a
        WHERE d.defaclobjtype = 'f' AND d.defaclnamespace IN (0, c.relnamespace)
          AND CASE WHEN a.grantee <> 0 THEN NOT has_table_privilege(a.grantee, '{{outbox_literal}}'::regclass, 'INSERT') END)))
    FROM pg_proc AS p JOIN pg_class AS c ON c.relnamespace = p.pronamespace
    WHERE c.oid = '{{lanes_literal}}'::regclass AND p.proname = 'relaybox_inbox_cancel'
  LOOP
    EXECUTE statement;
  END LOOP;
END $relaybox$;
