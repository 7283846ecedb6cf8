@@ 1,54
  '"public"."ix_inbox_messages_jobs"',
@@ 55,35
    ('"public"."ix_inbox_messages_backlog"', '"public"."inbox_messages"'),
    ('"public"."ix_inbox_messages_jobs"', '"public"."inbox_messages"')) AS ours (name, "table")
@@ 91,26
    '"public"."ix_inbox_messages_backlog"',
    '"public"."ix_inbox_messages_jobs"']) AS name
@@ 118,768

@@ 1038,19

@@ 1095,30

@@ 1209,24

@@ 1336,7

@@ 1527,66

@@ 1712,25

@@ 1976,5
-- 18 relaybox_add
@@ 1056,2
DECLARE
  routine constant name := 'relaybox_add';
  tables record;
  taken regprocedure;
  repair text;
  already_closed oid[];
  exposed regprocedure;
  unwanted text;
BEGIN
  SELECT relnamespace AS schema, relowner AS owner INTO STRICT tables FROM pg_class WHERE oid = '"public"."outbox_lanes"'::regclass;

  -- A replaced function would keep a stranger as its owner, and the grants that the stranger gave it.
  SELECT oid INTO taken FROM pg_proc WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner;
  IF FOUND THEN
    -- It names all of that owner's routines, or each would cost a deployment. An owner's right to call goes with the function.
    SELECT string_agg(format('ALTER FUNCTION %1$s OWNER TO %2$s; GRANT EXECUTE ON FUNCTION %1$s TO %3$s',
      oid::regprocedure, tables.owner::regrole, proowner::regrole), '; ' ORDER BY proname)
    INTO repair FROM pg_proc
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get')
      AND proowner = (SELECT proowner FROM pg_proc WHERE oid = taken);
    RAISE 'The function % does not belong to the owner of Relaybox''s tables, so Relaybox cannot install its function of that name. If Relaybox did not create it, rename it. If Relaybox did, and you have changed an owner since, run this as an administrator: %;',
      taken, repair;
  END IF;

  -- The functions that exist, and that PUBLIC cannot call. Their grants were made on purpose, and stay.
  already_closed := ARRAY(
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND NOT has_function_privilege('public', oid, 'EXECUTE'));
@@ 897,2
-- A message whose id belongs to another type or destination is stored as Failed. An error would fail every write of a trigger
-- that has only renamed its type.
@@ 899,4
) RETURNS uuid LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $body$
@@ 904,7
  due timestamptz;
  added uuid;
  stored_destination text;
  stored_type text;
  digest text;
@@ 912,28
  due := CASE WHEN send_at > added_at THEN send_at ELSE added_at + make_interval(secs => nullif(delay_seconds, 0)) END;

  -- A relay may publish and delete the id's row between the two statements. The id is then free, so the insert runs again.
  FOR attempt IN 1..2 LOOP
    -- The default of `sequence` takes the transaction id before the number, as the relay needs.
    INSERT INTO "public"."outbox_messages" AS o (id, destination, message_type, payload, headers, correlation_id, partition_key, max_retries,
      created_at_utc, next_attempt_at_utc)
    VALUES (
      -- A version 7 UUID: the time in milliseconds, then the version, then random bits.
      coalesce(id, (lpad(to_hex(floor(extract(epoch FROM added_at) * 1000)::bigint), 12, '0') || '7' || substr(gen_random_uuid()::text, 16))::uuid),
      destination, message_type, body, nullif(headers, '{}'), correlation_id, partition_key, coalesce(max_retries, 2147483647), added_at, due)
    ON CONFLICT DO NOTHING RETURNING o.id INTO added;
    IF added IS NOT NULL OR id IS NULL THEN
      RETURN added;
    END IF;
    -- A statement of its own, because the insert's snapshot does not show a row whose commit it waited for.
    SELECT o.destination, o.message_type INTO stored_destination, stored_type FROM "public"."outbox_messages" AS o WHERE o.id = id;
    EXIT WHEN FOUND;
@@ 1011,2
  IF stored_destination <> destination OR stored_type <> message_type THEN
    -- The id is derived, so a repeat stores no second row. Spaces keep the parts apart, because only the type can contain one.
    digest := encode(sha256(convert_to(concat_ws(' ', id, destination, message_type), 'UTF8')), 'hex');
    -- The row has no key, so a repeat under a renamed type blocks nothing. It keeps its time, for a requeue.
    INSERT INTO "public"."outbox_messages" (id, destination, message_type, payload, headers, correlation_id, max_retries,
      created_at_utc, next_attempt_at_utc, state, processed_at_utc, last_error)
    VALUES (
      -- A version 8 UUID: the first 8 is its version, and the second its variant.
      concat(substr(digest, 1, 12), '8', substr(digest, 14, 3), '8', substr(digest, 18, 15))::uuid,
      destination, message_type, body, nullif(headers, '{}'), correlation_id, coalesce(max_retries, 2147483647), added_at, due, 3, added_at,
      format('The message was not sent: its id %s belongs to a message of the type %s for %s. ', id, stored_type, stored_destination)
        || 'Give each type and destination its own ids. Requeue this message if it is a new one, and discard it if it is a repeat. '
        || 'It now has another id, and no partition key')
    ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $body$;

  IF EXISTS (
    SELECT FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner AND pg_get_userbyid(proowner) <> current_user
  ) THEN
    RAISE 'Another role has just created a function named %, and Relaybox needs that name. Rename that function', routine;
  END IF;

  -- Default privileges often cover every function. They must not let a role write that has no right to insert.
  SELECT string_agg(DISTINCT a.grantee::regrole::text, ', ') INTO unwanted FROM pg_default_acl AS d, aclexplode(d.defaclacl) AS a
  WHERE d.defaclobjtype = 'f' AND d.defaclnamespace IN (0, tables.schema)
    AND CASE WHEN a.grantee <> 0 THEN NOT has_table_privilege(a.grantee, '"public"."outbox_messages"'::regclass, 'INSERT') END;

  -- Close the function if it is new, or was open to PUBLIC.
  FOR exposed IN
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND oid <> ALL (already_closed)
      AND (proowner = tables.owner OR pg_get_userbyid(proowner) = current_user)
  LOOP
    -- An administrator may run the migration. The function must not get that role's rights.
    EXECUTE format('ALTER FUNCTION %s OWNER TO %s', exposed, tables.owner::regrole);
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', exposed, concat_ws(', ', 'PUBLIC', unwanted));
@@ 352,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (18, 'relaybox_add', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
-- 18 relaybox_cancel
@@ 1056,2
DECLARE
  routine constant name := 'relaybox_cancel';
  tables record;
  taken regprocedure;
  repair text;
  already_closed oid[];
  exposed regprocedure;
  unwanted text;
BEGIN
  SELECT relnamespace AS schema, relowner AS owner INTO STRICT tables FROM pg_class WHERE oid = '"public"."outbox_lanes"'::regclass;

  -- A replaced function would keep a stranger as its owner, and the grants that the stranger gave it.
  SELECT oid INTO taken FROM pg_proc WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner;
  IF FOUND THEN
    -- It names all of that owner's routines, or each would cost a deployment. An owner's right to call goes with the function.
    SELECT string_agg(format('ALTER FUNCTION %1$s OWNER TO %2$s; GRANT EXECUTE ON FUNCTION %1$s TO %3$s',
      oid::regprocedure, tables.owner::regrole, proowner::regrole), '; ' ORDER BY proname)
    INTO repair FROM pg_proc
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get')
      AND proowner = (SELECT proowner FROM pg_proc WHERE oid = taken);
    RAISE 'The function % does not belong to the owner of Relaybox''s tables, so Relaybox cannot install its function of that name. If Relaybox did not create it, rename it. If Relaybox did, and you have changed an owner since, run this as an administrator: %;',
      taken, repair;
  END IF;

  -- The functions that exist, and that PUBLIC cannot call. Their grants were made on purpose, and stay.
  already_closed := ARRAY(
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND NOT has_function_privilege('public', oid, 'EXECUTE'));
@@ 951,3
--
-- The function keeps its plans for the whole session, and a queue's tables are usually analysed while they are empty. Such
-- a plan would scan the table for every row, so scans are off. JIT is off because an unavoidable scan now looks expensive.
CREATE OR REPLACE FUNCTION "public".relaybox_cancel(id uuid)
RETURNS text LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $body$
@@ 956,3
@@ 1482,2
  -- Cancels of one id take turns, even while it has no row, so the last reschedule wins. A key that is inserted and
  -- deleted stays locked until the transaction ends. Advisory locks would run out after a few thousand cancels.
  INSERT INTO "public".inbox_keys (consumer, source, partition_key, head_sequence, head_type)
  VALUES ('', '', concat(id), 0, '') ON CONFLICT DO NOTHING;
  DELETE FROM "public".inbox_keys AS k WHERE (k.consumer, k.source, k.partition_key) = ('', '', concat(id));
  -- One snapshot gives the verdict. A row that is already due stays unlocked, or the relay's settle would wait for us.
  WITH scheduled AS (
    SELECT o.next_attempt_at_utc FROM "public"."outbox_messages" AS o
    WHERE o.id = id AND o.state = 0 AND o.retry_count = 0 AND o.partition_key IS NULL AND o.next_attempt_at_utc > clock_timestamp()
@@ 1496,2
  SELECT (SELECT * FROM scheduled),
    CASE WHEN EXISTS (SELECT FROM "public"."outbox_messages" AS o WHERE o.id = id) OR EXISTS (SELECT FROM "public"."outbox_messages_archive" AS a WHERE a.id = id)
      THEN 'too-late' ELSE 'unknown' END
@@ 1501,2
@@ 965,3
  RETURN outcome;
END $body$;

  IF EXISTS (
    SELECT FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner AND pg_get_userbyid(proowner) <> current_user
  ) THEN
    RAISE 'Another role has just created a function named %, and Relaybox needs that name. Rename that function', routine;
  END IF;

  -- Default privileges often cover every function. They must not let a role write that has no right to insert.
  SELECT string_agg(DISTINCT a.grantee::regrole::text, ', ') INTO unwanted FROM pg_default_acl AS d, aclexplode(d.defaclacl) AS a
  WHERE d.defaclobjtype = 'f' AND d.defaclnamespace IN (0, tables.schema)
    AND CASE WHEN a.grantee <> 0 THEN NOT has_table_privilege(a.grantee, '"public"."outbox_messages"'::regclass, 'INSERT') END;

  -- Close the function if it is new, or was open to PUBLIC.
  FOR exposed IN
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND oid <> ALL (already_closed)
      AND (proowner = tables.owner OR pg_get_userbyid(proowner) = current_user)
  LOOP
    -- An administrator may run the migration. The function must not get that role's rights.
    EXECUTE format('ALTER FUNCTION %s OWNER TO %s', exposed, tables.owner::regrole);
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', exposed, concat_ws(', ', 'PUBLIC', unwanted));
@@ 352,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (18, 'relaybox_cancel', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
-- 18 relaybox_inbox_add
@@ 1056,2
DECLARE
  routine constant name := 'relaybox_inbox_add';
  tables record;
  taken regprocedure;
  repair text;
  already_closed oid[];
  exposed regprocedure;
  unwanted text;
BEGIN
  SELECT relnamespace AS schema, relowner AS owner INTO STRICT tables FROM pg_class WHERE oid = '"public"."outbox_lanes"'::regclass;

  -- A replaced function would keep a stranger as its owner, and the grants that the stranger gave it.
  SELECT oid INTO taken FROM pg_proc WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner;
  IF FOUND THEN
    -- It names all of that owner's routines, or each would cost a deployment. An owner's right to call goes with the function.
    SELECT string_agg(format('ALTER FUNCTION %1$s OWNER TO %2$s; GRANT EXECUTE ON FUNCTION %1$s TO %3$s',
      oid::regprocedure, tables.owner::regrole, proowner::regrole), '; ' ORDER BY proname)
    INTO repair FROM pg_proc
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get')
      AND proowner = (SELECT proowner FROM pg_proc WHERE oid = taken);
    RAISE 'The function % does not belong to the owner of Relaybox''s tables, so Relaybox cannot install its function of that name. If Relaybox did not create it, rename it. If Relaybox did, and you have changed an owner since, run this as an administrator: %;',
      taken, repair;
  END IF;

  -- The functions that exist, and that PUBLIC cannot call. Their grants were made on purpose, and stay.
  already_closed := ARRAY(
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND NOT has_function_privilege('public', oid, 'EXECUTE'));

-- `inbox.add`. Takes `{ "version": 2, "messages": [...], "outcomes": {...} }`, and returns an outcome for each message, in
-- their order: `added`, `skipped`, or for a duplicate that differs, `otherPayload` or `otherType`. The result's type is uuid,
-- which the previous release needs, so `outcomes` gives the value for each name. For a version that it does not know, it
-- writes and returns nothing.
--
-- It follows ingest's steps, in ingest's order: lock the keys, number the rows as they are listed, and insert them by
-- identity. A message is a checked row, with its place `n` in the list. These fields are optional:
--   `alsoLock`   keys that the transaction will need later. They join the one sorted lock
--   `leases`     of the first row: a handler's tokens. It does without the lock on such a key if the wait would deadlock
--   `delaySeconds`, `sendAt`  when the row is due. Of both, the earlier counts
--   `job`        `replaces` or `yields`, for a job with a `jobKey`. The first removes the key's unclaimed job. The second is
--                skipped if any job waits, or if a cancel has ended the key's claimed timer
--   `keepsTime`  the job is due no later than the one that it replaces
--   `replayOf`   of the first row: the sequences of the replayed messages. A job does not yield to one that they may cancel
--
-- Release 0.18.0 sends a bare list, `{ "delayed": [...] }` or `{ "delayed": { "jobs": [...] } }`. It gets the `id` of each added
-- row, and the `ifDiffers` or `ifOtherType` of a duplicate that differs.
--
-- A job with a `jobKey` is an ordered message whose source starts with 'relaybox-job:', and it may have a due time.
-- relaybox_cancel.sql explains the settings.
CREATE OR REPLACE FUNCTION "public".relaybox_inbox_add(messages text)
RETURNS SETOF uuid LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $body$
DECLARE
  request record;
  listed json;
  outcomes text[];
  outcome text;
  timers constant text := 'relaybox-job:relaybox.schedule:';
  no_head bigint := 9223372036854775807;
  consumers text[];
  sources text[];
  keys text[];
  tokens uuid[];
  replayed bigint[];
  new_consumers text[];
  new_sources text[];
  new_keys text[];
  next_sequence bigint;
  clock timestamptz;
  due timestamptz;
  waiting record;
  progress jsonb;
@@ 979,2
  SELECT * INTO request FROM json_to_record(CASE WHEN starts_with(messages, '[') THEN '{"delayed":' || messages || '}' ELSE messages END::json)
    AS given (version integer, messages json, outcomes jsonb, delayed json);
  IF request.version <> 2 THEN RETURN; END IF;
  listed := coalesce(request.messages, request.delayed -> 'jobs', request.delayed);

  WITH g AS (
    SELECT * FROM json_to_recordset(listed) AS g (consumer text, source text, "partitionKey" text, "alsoLock" json, leases uuid[], "replayOf" bigint[])
  )
  SELECT array_agg(k.consumer), array_agg(k.source), array_agg(k."partitionKey"), (SELECT g.leases FROM g LIMIT 1), (SELECT g."replayOf" FROM g LIMIT 1)
  INTO consumers, sources, keys, tokens, replayed FROM (
    SELECT g.consumer, g.source, g."partitionKey" FROM g WHERE g."partitionKey" IS NOT NULL
    UNION SELECT l.* FROM g, json_to_recordset(g."alsoLock") AS l (consumer text, source text, "partitionKey" text)
  ) AS k;

  -- Leaves out a leased key whose holder waits for this transaction, directly or behind others. That holder cannot go on
  -- before we end, so the two still take turns. A locked row has its holder's transaction id in `xmax`.
  -- A job's key is never left out: we could not see the job that its holder has added, and both would stay.
  IF tokens IS NOT NULL THEN
    SELECT array_agg(k.consumer), array_agg(k.source), array_agg(k.partition_key) INTO consumers, sources, keys
    FROM unnest(consumers, sources, keys) AS k (consumer, source, partition_key)
    WHERE starts_with(k.source, 'relaybox-job:') OR NOT EXISTS (
      WITH RECURSIVE ahead (pid) AS (
        SELECT unnest(pg_blocking_pids(l.pid)) FROM pg_locks AS l WHERE l.granted AND l.transactionid = (
          SELECT o.xmax FROM "public".inbox_keys AS o
          WHERE (o.consumer, o.source, o.partition_key) = (k.consumer, k.source, k.partition_key) AND o.lock_token = ANY (tokens))
        UNION SELECT unnest(pg_blocking_pids(a.pid)) FROM ahead AS a
      )
      SELECT FROM ahead AS a WHERE a.pid = pg_backend_pid()
    );
  END IF;

  IF keys IS NOT NULL THEN
    WITH made AS (
@@ 1156,2
      ON CONFLICT (consumer, source, partition_key) DO UPDATE SET blocked = false WHERE false
      RETURNING consumer, source, partition_key
    )
    SELECT array_agg(m.consumer), array_agg(m.source), array_agg(m.partition_key) INTO new_consumers, new_sources, new_keys FROM made AS m;
    -- An application that only adds has no startup check, and logical replication copies rows but not sequences.
    next_sequence := nextval('"public"."inbox_messages_relaybox_seq"');
    PERFORM FROM unnest(consumers, sources, keys) AS k (consumer, source, partition_key) CROSS JOIN LATERAL (
      SELECT FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.partition_key) = (k.consumer, k.source, k.partition_key)
        AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.sequence > next_sequence ORDER BY i.sequence LIMIT 1
    ) AS later LIMIT 1;
    IF FOUND THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE =
        'The inbox''s sequence has fallen behind a value that is already in use, so this message would overtake older ones of its key. Run "relaybox migrate" on this schema to repair it.';
    END IF;
  END IF;
@@ 985,4
      FROM json_to_recordset(listed) AS g (n integer, id uuid, consumer text, source text, "externalMessageId" text, "messageType" text,
        payload text, headers jsonb, "correlationId" text, "partitionKey" text, "maxRetries" integer, "failedReason" text, "ifDiffers" uuid,
        "ifOtherType" uuid, "delaySeconds" float8, "sendAt" timestamptz, job text, "keepsTime" boolean)
    )
    -- Keyed jobs have new ids, so they can go as they are listed, and the last one of a key wins.
    SELECT *, NULL::timestamptz AS created FROM numbered
    ORDER BY CASE WHEN job IS NULL THEN "externalMessageId" END COLLATE "C", source, consumer, sequence
  LOOP
    outcome := NULL;
    IF r.job IS NOT NULL THEN
      -- Only a job that was never claimed may go. Any other may have called a provider under its id. A claim takes its
      -- row without the key's lock, so the row's own lock decides who gets it.
      SELECT i.id, i.sequence, i.created_at_utc, i.next_attempt_at_utc, i.headers -> 'relaybox-scheduled-at' AS planned INTO waiting FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (r.consumer, r.source, r."partitionKey") AND i.processed_at_utc IS NULL
        AND i.state = 0 AND i.last_error IS NULL AND i.attempts IS NULL AND i.attempt_started_at_utc IS NULL AND coalesce(i.replays, 0) = 0
        AND (r.job = 'replaces' OR (i.headers ->> 'relaybox-added-by')::bigint = ANY (replayed)
          OR CASE WHEN i.headers ? 'relaybox-added-late' THEN i.sequence ELSE (i.headers ->> 'relaybox-added-by')::bigint END < replayed[1])
      ORDER BY i.sequence LIMIT 1 FOR UPDATE;
      IF r.job = 'yields' AND NOT FOUND THEN
        PERFORM FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.partition_key) = (r.consumer, r.source, r."partitionKey")
          AND (i.processed_at_utc IS NULL OR i.blocks_key) AND (i.state IN (0, 3) OR i.headers ->> 'relaybox-schedule' = 'ended')
        ORDER BY i.sequence LIMIT 1;
        IF FOUND THEN outcome := 'skipped'; END IF;
      ELSIF r.job = 'replaces' AND starts_with(r.source, timers) THEN
        -- A new timer goes on from where the key's last one was.
        SELECT i.headers -> 'relaybox-schedule' INTO progress FROM "public"."inbox_messages" AS i
        WHERE (i.consumer, i.source, i.partition_key) = (r.consumer, r.source, r."partitionKey") AND i.processed_at_utc IS NULL
        ORDER BY i.sequence DESC LIMIT 1;
        IF progress <> '"ended"' THEN r.headers := coalesce(r.headers, '{}') || jsonb_build_object('relaybox-schedule', progress); END IF;
@@ 1168,3
    clock := clock_timestamp();
    due := least(r."sendAt", clock + make_interval(secs => r."delaySeconds"));
    IF due <= clock OR r."failedReason" IS NOT NULL OR (r."partitionKey" IS NOT NULL AND r.job IS NULL) THEN due := NULL; END IF;
    IF r.job IS NOT NULL THEN
      IF r."keepsTime" AND waiting.id IS NOT NULL AND due IS NOT NULL THEN
        due := CASE WHEN waiting.next_attempt_at_utc > clock THEN least(due, waiting.next_attempt_at_utc) END;
      END IF;
      -- A due job hands on its turn and its age, or a busy key would stay at the end of a backlog.
      IF waiting.id IS NOT NULL AND due IS NULL AND coalesce(waiting.next_attempt_at_utc <= clock, true) THEN
        r.sequence := waiting.sequence;
        r.created := waiting.created_at_utc;
        due := waiting.next_attempt_at_utc;
        -- A timer's time has come, so its run is owed, even if the new payload has other times.
        IF starts_with(r.source, timers) AND waiting.planned IS NOT NULL THEN
          r.headers := coalesce(r.headers, '{}') || jsonb_build_object('relaybox-scheduled-at', waiting.planned);
@@ 1853,2
@@ 1169,2
    -- A cancel or a purge can remove the duplicate before we have read it. The insert then runs again.
    FOR tries IN 1..10 LOOP
      EXIT WHEN outcome IS NOT NULL;
      INSERT INTO "public"."inbox_messages" (id, consumer, source, external_message_id, message_type, payload, headers, correlation_id,
        partition_key, max_retries, sequence, last_error, created_at_utc, state, processed_at_utc, next_attempt_at_utc)
      VALUES (r.id, r.consumer, r.source, r."externalMessageId", r."messageType", r.payload, r.headers, r."correlationId",
        r."partitionKey", r."maxRetries", r.sequence, r."failedReason", coalesce(r.created, clock),
        CASE WHEN r."failedReason" IS NULL THEN 0 ELSE 3 END, CASE WHEN r."failedReason" IS NOT NULL THEN clock END, due)
@@ 1184,2
        outcome := 'added';
      ELSE
        -- An erased payload is not compared.
        SELECT CASE WHEN i.message_type <> r."messageType" THEN 'otherType'
          WHEN i.erased_at_utc IS NULL AND i.payload <> r.payload THEN 'otherPayload' ELSE 'skipped' END
        INTO outcome FROM "public"."inbox_messages" AS i
        WHERE (i.consumer, i.source, i.external_message_id) = (r.consumer, r.source, r."externalMessageId");
@@ 1448,2
    IF outcome IS NULL THEN
@@ 1008,3

    IF outcome = 'added' AND r.job IS NOT NULL THEN
      -- A schedule's run can be a duplicate, because its id comes from its time. So the waiting job goes only now.
      IF waiting.id IS NOT NULL THEN DELETE FROM "public"."inbox_messages" AS i WHERE i.id = waiting.id; END IF;
      -- It writes even if the head stays, so that a transaction with an older snapshot fails instead of adding a second job.
      UPDATE "public".inbox_keys AS k SET (head_sequence, head_type, next_attempt_at_utc) = (
        SELECT i.sequence, i.message_type, i.next_attempt_at_utc FROM "public"."inbox_messages" AS i
        WHERE (i.consumer, i.source, i.partition_key) = (r.consumer, r.source, r."partitionKey")
          AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.state IN (0, 1, 3) ORDER BY i.sequence LIMIT 1)
      WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r."partitionKey");
    ELSIF outcome = 'added' AND r."partitionKey" IS NOT NULL THEN
      UPDATE "public".inbox_keys AS k SET head_sequence = r.sequence, head_type = r."messageType", next_attempt_at_utc = due
      WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r."partitionKey") AND r.sequence < k.head_sequence;
@@ 1169,2
    IF request.version IS NOT NULL THEN outcomes[r.n] := outcome;
    ELSIF outcome = 'added' THEN RETURN NEXT r.id;
    ELSIF outcome = 'otherType' AND r."ifOtherType" IS NOT NULL THEN RETURN NEXT r."ifOtherType";
    ELSIF outcome <> 'skipped' AND r."ifDiffers" IS NOT NULL THEN RETURN NEXT r."ifDiffers";
@@ 1010,3
  -- A new key that got no row is deleted again. It stays locked all the same.
  FOR r IN SELECT * FROM unnest(new_consumers, new_sources, new_keys) AS k (consumer, source, partition_key) LOOP
    DELETE FROM "public".inbox_keys AS k
    WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r.partition_key) AND k.head_sequence = no_head;
@@ 1011,2
  FOREACH outcome IN ARRAY coalesce(outcomes, '{}') LOOP
    RETURN NEXT request.outcomes ->> outcome;
  END LOOP;
END $body$;

  IF EXISTS (
    SELECT FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner AND pg_get_userbyid(proowner) <> current_user
  ) THEN
    RAISE 'Another role has just created a function named %, and Relaybox needs that name. Rename that function', routine;
  END IF;

  -- Default privileges often cover every function. They must not let a role write that has no right to insert.
  SELECT string_agg(DISTINCT a.grantee::regrole::text, ', ') INTO unwanted FROM pg_default_acl AS d, aclexplode(d.defaclacl) AS a
  WHERE d.defaclobjtype = 'f' AND d.defaclnamespace IN (0, tables.schema)
    AND CASE WHEN a.grantee <> 0 THEN NOT has_table_privilege(a.grantee, '"public"."outbox_messages"'::regclass, 'INSERT') END;

  -- Close the function if it is new, or was open to PUBLIC.
  FOR exposed IN
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND oid <> ALL (already_closed)
      AND (proowner = tables.owner OR pg_get_userbyid(proowner) = current_user)
  LOOP
    -- An administrator may run the migration. The function must not get that role's rights.
    EXECUTE format('ALTER FUNCTION %s OWNER TO %s', exposed, tables.owner::regrole);
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', exposed, concat_ws(', ', 'PUBLIC', unwanted));
@@ 352,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (18, 'relaybox_inbox_add', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
-- 18 relaybox_inbox_cancel
@@ 1056,2
DECLARE
  routine constant name := 'relaybox_inbox_cancel';
  tables record;
  taken regprocedure;
  repair text;
  already_closed oid[];
  exposed regprocedure;
  unwanted text;
BEGIN
  SELECT relnamespace AS schema, relowner AS owner INTO STRICT tables FROM pg_class WHERE oid = '"public"."outbox_lanes"'::regclass;

  -- A replaced function would keep a stranger as its owner, and the grants that the stranger gave it.
  SELECT oid INTO taken FROM pg_proc WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner;
  IF FOUND THEN
    -- It names all of that owner's routines, or each would cost a deployment. An owner's right to call goes with the function.
    SELECT string_agg(format('ALTER FUNCTION %1$s OWNER TO %2$s; GRANT EXECUTE ON FUNCTION %1$s TO %3$s',
      oid::regprocedure, tables.owner::regrole, proowner::regrole), '; ' ORDER BY proname)
    INTO repair FROM pg_proc
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get')
      AND proowner = (SELECT proowner FROM pg_proc WHERE oid = taken);
    RAISE 'The function % does not belong to the owner of Relaybox''s tables, so Relaybox cannot install its function of that name. If Relaybox did not create it, rename it. If Relaybox did, and you have changed an owner since, run this as an administrator: %;',
      taken, repair;
  END IF;

  -- The functions that exist, and that PUBLIC cannot call. Their grants were made on purpose, and stay.
  already_closed := ARRAY(
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND NOT has_function_privilege('public', oid, 'EXECUTE'));

-- `inbox.cancel`. Takes `{ "version": 2, "message": ... }`, and returns `{ "outcome": ... }`. It changes nothing for a
-- version that it does not know. The message has a consumer, a source, and these fields:
--   `externalMessageId` or `partitionKey`  the first for an id, and the second for a `jobKey`
--   `replayOf`  in a replay, the sequences of the replayed messages, lowest first. Only a keyed job that one of them or
--               an earlier message has added may go. A message that ran late, as after a delay, is as early as its job
-- Release 0.18.0 sends the bare message, with `job ` in front of a `jobKey`, and gets the bare outcome.
--
-- A claim locks a row, and skips one that is locked. So a row that is still not due once we hold its lock has not been
-- claimed, and will not be until this transaction ends.
-- relaybox_cancel.sql explains the settings.
@@ 1473,2
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $body$
DECLARE
  request json := CASE WHEN starts_with(message, 'job ') THEN substr(message, 5) ELSE message END;
  version integer := request ->> 'version';
  given json := coalesce(request -> 'message', request);
  its_consumer text := given ->> 'consumer';
  its_source text := given ->> 'source';
  its_id text := given ->> 'externalMessageId';
  its_key text := CASE WHEN its_id IS NULL THEN given ->> 'partitionKey' END;
  replayed bigint[];
  timers constant text := 'relaybox-job:relaybox.schedule:';
  outcome text := 'unknown';
  turn text;
  due timestamptz;
  job record;
  sources text[];
  each_source text;
  unclaimed uuid;
  head record;
BEGIN
  IF version <> 2 THEN RETURN NULL; END IF;
  IF given -> 'replayOf' IS NOT NULL THEN replayed := ARRAY(SELECT json_array_elements_text(given -> 'replayOf')); END IF;

  IF its_id IS NOT NULL THEN
    -- Cancels of one message take turns, as in `relaybox_cancel`, so the last reschedule wins.
    turn := encode(sha256(convert_to(json_build_array(its_consumer, its_source, its_id)::text, 'UTF8')), 'hex');
@@ 1952,19
      outcome := 'cancelled';
@@ 1169,2
    -- The id that `add` has returned for a `jobKey` is the row's own.
    IF outcome = 'unknown' AND its_source = 'self' AND its_id ~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' THEN
      SELECT i.consumer, i.source, i.external_message_id, i.partition_key INTO job FROM "public"."inbox_messages" AS i WHERE i.id = its_id::uuid;
      IF (job.consumer, job.external_message_id) = (its_consumer, its_id) THEN
        its_source := job.source;
        its_key := job.partition_key;
@@ 1168,2
  END IF;

  -- Ordered messages have keys too, and no producer may remove those.
  IF its_key IS NOT NULL AND starts_with(its_source, 'relaybox-job:') THEN
    -- A key names its job, and the timer of its schedule. A type that is too long for a timer has none.
    sources := ARRAY[its_source];
    each_source := timers || substr(its_source, length('relaybox-job:') + 1);
    IF its_id IS NULL AND length(each_source) <= 200 THEN sources := sources || each_source; END IF;
    -- These are the steps of an add that replaces a job, without the new job.
    INSERT INTO "public".inbox_keys (consumer, source, partition_key, head_sequence, head_type)
    SELECT its_consumer, s.source, its_key, 0, '' FROM unnest(sources) AS s (source) ORDER BY 2
    ON CONFLICT (consumer, source, partition_key) DO UPDATE SET blocked = false WHERE false;
    FOREACH each_source IN ARRAY sources LOOP
      SELECT i.id INTO unclaimed FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (its_consumer, each_source, its_key) AND i.processed_at_utc IS NULL
        AND i.state = 0 AND i.last_error IS NULL AND i.attempts IS NULL AND i.attempt_started_at_utc IS NULL AND coalesce(i.replays, 0) = 0
        AND (its_id IS NULL OR i.id::text = its_id)
        AND (replayed IS NULL OR (i.headers ->> 'relaybox-added-by')::bigint = ANY (replayed)
          OR CASE WHEN i.headers ? 'relaybox-added-late' THEN i.sequence ELSE (i.headers ->> 'relaybox-added-by')::bigint END < replayed[1])
      ORDER BY i.sequence LIMIT 1 FOR UPDATE;
      IF FOUND THEN
        DELETE FROM "public"."inbox_messages" AS i WHERE i.id = unclaimed;
        IF outcome = 'unknown' THEN outcome := 'cancelled'; END IF;
      END IF;
      SELECT i.id, i.sequence, i.message_type, i.next_attempt_at_utc INTO head FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (its_consumer, each_source, its_key)
        AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.state IN (0, 1, 3) ORDER BY i.sequence LIMIT 1;
      IF NOT FOUND THEN
        DELETE FROM "public".inbox_keys AS k WHERE (k.consumer, k.source, k.partition_key) = (its_consumer, each_source, its_key);
@@ 1190,2
      UPDATE "public".inbox_keys AS k
      SET head_sequence = head.sequence, head_type = head.message_type, next_attempt_at_utc = head.next_attempt_at_utc
      WHERE (k.consumer, k.source, k.partition_key) = (its_consumer, each_source, its_key);
      IF its_id IS NULL THEN outcome := 'too-late'; END IF;
      -- A claimed timer may still add its run. This mark keeps it from adding its successor.
      IF starts_with(each_source, timers) AND replayed IS NULL AND (its_id IS NULL OR head.id::text = its_id OR unclaimed IS NOT NULL) THEN
        UPDATE "public"."inbox_messages" AS i SET headers = '{"relaybox-schedule": "ended"}' WHERE i.id = head.id;
@@ 1448,2
    -- Its job has been claimed, unless another transaction has replaced it while we waited for the key.
    IF its_id IS NOT NULL AND outcome = 'unknown' THEN
      PERFORM FROM "public"."inbox_messages" AS i WHERE i.id = its_id::uuid;
      IF FOUND THEN outcome := 'too-late'; END IF;
    END IF;
  END IF;

  RETURN CASE WHEN version IS NULL THEN outcome ELSE json_build_object('outcome', outcome)::text END;
END $body$;

  IF EXISTS (
    SELECT FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner AND pg_get_userbyid(proowner) <> current_user
  ) THEN
    RAISE 'Another role has just created a function named %, and Relaybox needs that name. Rename that function', routine;
  END IF;

  -- Default privileges often cover every function. They must not let a role write that has no right to insert.
  SELECT string_agg(DISTINCT a.grantee::regrole::text, ', ') INTO unwanted FROM pg_default_acl AS d, aclexplode(d.defaclacl) AS a
  WHERE d.defaclobjtype = 'f' AND d.defaclnamespace IN (0, tables.schema)
    AND CASE WHEN a.grantee <> 0 THEN NOT has_table_privilege(a.grantee, '"public"."outbox_messages"'::regclass, 'INSERT') END;

  -- Close the function if it is new, or was open to PUBLIC.
  FOR exposed IN
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND oid <> ALL (already_closed)
      AND (proowner = tables.owner OR pg_get_userbyid(proowner) = current_user)
  LOOP
    -- An administrator may run the migration. The function must not get that role's rights.
    EXECUTE format('ALTER FUNCTION %s OWNER TO %s', exposed, tables.owner::regrole);
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', exposed, concat_ws(', ', 'PUBLIC', unwanted));
@@ 352,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (18, 'relaybox_inbox_cancel', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
-- 18 relaybox_inbox_get
@@ 1056,2
DECLARE
  routine constant name := 'relaybox_inbox_get';
  tables record;
  taken regprocedure;
  repair text;
  already_closed oid[];
  exposed regprocedure;
  unwanted text;
BEGIN
  SELECT relnamespace AS schema, relowner AS owner INTO STRICT tables FROM pg_class WHERE oid = '"public"."outbox_lanes"'::regclass;

  -- A replaced function would keep a stranger as its owner, and the grants that the stranger gave it.
  SELECT oid INTO taken FROM pg_proc WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner;
  IF FOUND THEN
    -- It names all of that owner's routines, or each would cost a deployment. An owner's right to call goes with the function.
    SELECT string_agg(format('ALTER FUNCTION %1$s OWNER TO %2$s; GRANT EXECUTE ON FUNCTION %1$s TO %3$s',
      oid::regprocedure, tables.owner::regrole, proowner::regrole), '; ' ORDER BY proname)
    INTO repair FROM pg_proc
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get')
      AND proowner = (SELECT proowner FROM pg_proc WHERE oid = taken);
    RAISE 'The function % does not belong to the owner of Relaybox''s tables, so Relaybox cannot install its function of that name. If Relaybox did not create it, rename it. If Relaybox did, and you have changed an owner since, run this as an administrator: %;',
      taken, repair;
  END IF;

  -- The functions that exist, and that PUBLIC cannot call. Their grants were made on purpose, and stay.
  already_closed := ARRAY(
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND NOT has_function_privilege('public', oid, 'EXECUTE'));

-- `inbox.get`. Takes `{ "version": 2, "messages": [...] }`, each as `relaybox_inbox_cancel` takes it. Returns a JSON status
-- or `null` for each, in their order, and nothing for a version that it does not know. Times are in milliseconds since 1970.
-- The unfinished timer of a schedule also has `nextAt`, and the obstacles of its runs' type. A finished timer is `null`.
-- A producer's login calls it, so it returns no text that a handler, a sender or an operator wrote. It locks no row.
-- relaybox_cancel.sql explains the settings. The plan does not depend on the list, so it is made once.
CREATE OR REPLACE FUNCTION "public".relaybox_inbox_get(messages text)
RETURNS SETOF text LANGUAGE plpgsql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $body$
DECLARE
  request json := messages;
  timers constant text := 'relaybox-job:relaybox.schedule:';
BEGIN
  IF request ->> 'version' IS DISTINCT FROM '2' THEN RETURN; END IF;
  RETURN QUERY SELECT coalesce((
    SELECT json_strip_nulls(json_build_object(
      'id', i.external_message_id,
      'state', s.state,
      -- A claim counts its attempt, and a success takes it back. The tries of `onFailed` follow `final_attempt`.
      'attempts', coalesce(i.final_attempt, i.retry_count)::bigint + (i.state = 2)::int,
      'dueAt', CASE WHEN s.state = 'waiting' THEN s.due_ms END,
      'endedAt', CASE WHEN i.state >= 2 THEN floor(extract(epoch FROM i.processed_at_utc) * 1000) END,
      'nextAt', CASE WHEN s.is_timer
        THEN coalesce(floor(extract(epoch FROM (i.headers ->> 'relaybox-scheduled-at')::timestamptz) * 1000), s.due_ms) END,
      'obstacle', CASE WHEN s.state = 'waiting' THEN coalesce(
        CASE WHEN i.partition_key IS NOT NULL AND NOT s.is_timer THEN (
          SELECT CASE WHEN h.state = 3 THEN 'blocked' WHEN h.id <> i.id THEN 'parked' END FROM "public"."inbox_messages" AS h
          WHERE (h.consumer, h.source, h.partition_key) = (i.consumer, i.source, i.partition_key)
            AND (h.processed_at_utc IS NULL OR h.blocks_key) AND h.state IN (0, 1, 3) ORDER BY h.sequence LIMIT 1) END,
        (SELECT CASE WHEN l.paused_at_utc IS NOT NULL AND coalesce(l.paused_until_utc, 'infinity') > statement_timestamp() THEN 'paused'
            WHEN l.unavailable_until_utc IS NOT NULL THEN 'unavailable'
            WHEN l.throttled_until_utc > statement_timestamp() THEN 'throttled' END
          FROM "public".inbox_lanes AS l
          WHERE l.consumer = i.consumer AND l.message_type = CASE WHEN s.is_timer THEN substr(i.source, length(timers) + 1) ELSE i.message_type END)
      ) END))::text
    FROM "public"."inbox_messages" AS i CROSS JOIN LATERAL (
      SELECT CASE WHEN i.state = 2 THEN 'processed' WHEN i.state = 3 THEN 'failed' WHEN i.state = 4 THEN 'discarded'
          WHEN i.final_attempt IS NOT NULL OR (i.state = 1 AND i.locked_until_utc > statement_timestamp()) THEN 'running'
          ELSE 'waiting' END AS state,
        floor(extract(epoch FROM coalesce(i.next_attempt_at_utc, i.created_at_utc)) * 1000) AS due_ms,
        starts_with(i.source, timers) AND i.partition_key IS NOT NULL AS is_timer
    ) AS s
    WHERE NOT (s.is_timer AND (i.state >= 2 OR i.headers ->> 'relaybox-schedule' IS NOT DISTINCT FROM 'ended'))
      AND i.id = CASE WHEN g.id IS NULL THEN (
        -- A requeue with a new payload leaves a Discarded copy, with the same key and sequence.
        SELECT m.id FROM "public"."inbox_messages" AS m WHERE (m.consumer, m.source, m.partition_key) = (g.consumer, g.source, g.key)
          AND m.source LIKE 'relaybox-job:%' AND NOT starts_with(m.external_message_id, 'relaybox-original:')
        ORDER BY m.sequence DESC LIMIT 1
      ) ELSE coalesce(
        (SELECT m.id FROM "public"."inbox_messages" AS m WHERE (m.consumer, m.source, m.external_message_id) = (g.consumer, g.source, g.id) LIMIT 1),
        -- The id that `add` has returned for a `jobKey` is the row's own. The CASE keeps the planner to the primary key.
        (SELECT CASE WHEN (m.consumer, m.external_message_id) = (g.consumer, g.id) AND starts_with(m.source, 'relaybox-job:') THEN m.id END
          FROM "public"."inbox_messages" AS m
          WHERE m.id = CASE WHEN g.source = 'self' AND g.id ~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' THEN g.id::uuid END)
      ) END
  ), 'null')
  FROM ROWS FROM (json_to_recordset(request -> 'messages') AS (consumer text, source text, "externalMessageId" text, "partitionKey" text))
    WITH ORDINALITY AS g (consumer, source, id, key, n)
  ORDER BY g.n;
END $body$;

  IF EXISTS (
    SELECT FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND proowner <> tables.owner AND pg_get_userbyid(proowner) <> current_user
  ) THEN
    RAISE 'Another role has just created a function named %, and Relaybox needs that name. Rename that function', routine;
  END IF;

  -- Default privileges often cover every function. They must not let a role write that has no right to insert.
  SELECT string_agg(DISTINCT a.grantee::regrole::text, ', ') INTO unwanted FROM pg_default_acl AS d, aclexplode(d.defaclacl) AS a
  WHERE d.defaclobjtype = 'f' AND d.defaclnamespace IN (0, tables.schema)
    AND CASE WHEN a.grantee <> 0 THEN NOT has_table_privilege(a.grantee, '"public"."outbox_messages"'::regclass, 'INSERT') END;

  -- Close the function if it is new, or was open to PUBLIC.
  FOR exposed IN
    SELECT oid FROM pg_proc
    WHERE pronamespace = tables.schema AND proname = routine AND oid <> ALL (already_closed)
      AND (proowner = tables.owner OR pg_get_userbyid(proowner) = current_user)
  LOOP
    -- An administrator may run the migration. The function must not get that role's rights.
    EXECUTE format('ALTER FUNCTION %s OWNER TO %s', exposed, tables.owner::regrole);
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', exposed, concat_ws(', ', 'PUBLIC', unwanted));
@@ 352,2
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (18, 'relaybox_inbox_get', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 168,2
-- 18 inbox jobs
-- Finds the newest job of a `jobKey` for `inbox.get`. The index of keys has no finished rows.
CREATE INDEX CONCURRENTLY IF NOT EXISTS "ix_inbox_messages_jobs" ON "public"."inbox_messages" (consumer, source, partition_key, sequence)
  WHERE source::text ~~ 'relaybox-job:%'::text;
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (18, 'inbox jobs', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;

INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (18, 'complete', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 1980,7