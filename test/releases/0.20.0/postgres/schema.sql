@@ 1,55
  '"public"."ix_inbox_messages_broken"',
@@ 56,36
    ('"public"."ix_inbox_messages_jobs"', '"public"."inbox_messages"'),
    ('"public"."ix_inbox_messages_broken"', '"public"."inbox_messages"')) AS ours (name, "table")
@@ 93,27
    '"public"."ix_inbox_messages_jobs"',
    '"public"."ix_inbox_messages_broken"']) AS name
@@ 121,972
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get', 'relaybox_schedule_save')
@@ 1094,144
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get', 'relaybox_schedule_save')
@@ 1239,73

@@ 1571,5

@@ 1747,5

@@ 1865,11
-- 19 relaybox_schedule_save
@@ 1073,3
  routine constant name := 'relaybox_schedule_save';
@@ 1077,16
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get', 'relaybox_schedule_save')
@@ 1094,10
-- Saves the schedules among the messages of `relaybox_inbox_add`, which has locked their keys and drawn their sequences.
-- Only that routine calls it, so no login needs the right to. A worker's move is in shared/inbox/store/move.ts.
--
-- It returns an outcome for each message that it has dealt with: the id of the key's schedule, or `skipped`. The caller
-- stores the others as new. relaybox_inbox_add.sql explains the settings, and why this is a loop and no join.
CREATE OR REPLACE FUNCTION "public".relaybox_schedule_save(listed jsonb, sequences bigint[])
RETURNS TABLE (message text, outcome text) LANGUAGE plpgsql
@@ 1364,2
  m record;
  stored record;
  clock timestamptz;
  owes boolean;
BEGIN
  FOR m IN
    SELECT * FROM jsonb_to_recordset(listed) AS g (n integer, id text, consumer text, source text, "partitionKey" text,
      "messageType" text, payload text, headers jsonb, "correlationId" text, job text)
    WHERE starts_with(g.source, 'relaybox-job:relaybox.schedule:') AND g.job IS NOT NULL
  LOOP
    SELECT i.id, i.state, i.max_retries, i.headers, i.next_attempt_at_utc, i.last_error INTO stored FROM "public"."inbox_messages" AS i
    WHERE (i.consumer, i.source, i.partition_key) = (m.consumer, m.source, m."partitionKey") AND i.processed_at_utc IS NULL
      -- FOR 0.19.0: its cancel has marked a claimed schedule as `ended`.
      AND i.headers ->> 'relaybox-schedule' IS DISTINCT FROM 'ended'
    ORDER BY i.sequence DESC LIMIT 1 FOR UPDATE;
    -- A time that came between two readings of the clock would be neither owed nor later than the save.
    clock := clock_timestamp();
    message := m.id;
    outcome := stored.id;

    -- FOR 0.19.0, FROM HERE. Delete this once nobody rolls back to it.
    -- Its worker finishes the row that it has claimed, and adds a successor that `yields`. A save in that row would be
    -- lost, so the save goes behind it as a new row, and the successor is skipped. Its "Run now" needs the same.
    -- Only its workers claim a schedule with the highest `max_retries`.
    IF (stored.state = 1 AND stored.max_retries = 2147483647) OR stored.headers ? 'relaybox-run-now' THEN
      CONTINUE WHEN m.job = 'yields' AND NOT listed -> 0 ? 'replayOf';
      IF m.job = 'replaces' THEN
        INSERT INTO "public"."inbox_messages" (id, external_message_id, consumer, source, partition_key, message_type, max_retries, payload,
          correlation_id, sequence, created_at_utc, headers)
        VALUES (m.id::uuid, m.id, m.consumer, m.source, m."partitionKey", m."messageType", 2147483647, m.payload,
          m."correlationId", sequences[m.n + 1], clock,
          coalesce(m.headers, '{}') || jsonb_strip_nulls(jsonb_build_object('relaybox-schedule', stored.headers -> 'relaybox-schedule')));
        outcome := 'added';
        RETURN NEXT;
@@ 1703,2
    END IF;
    -- Its functions send no `ids`, and know no id as an outcome.
    IF outcome IS NOT NULL AND NOT listed -> 0 ? 'ids' THEN outcome := CASE m.job WHEN 'replaces' THEN 'added' END; END IF;
    -- FOR 0.19.0, TO HERE.

    IF m.job = 'yields' THEN
      -- A replay leaves every schedule alone. It may have been cancelled or changed since the replayed message.
      outcome := coalesce(outcome, 'skipped');
    ELSIF stored.id IS NOT NULL THEN
      -- If its time has come, or its last try has failed, it keeps its planned time and the time of its earlier save.
      owes := coalesce(stored.next_attempt_at_utc <= clock, true) OR stored.last_error IS NOT NULL;
      -- It becomes due, so that a worker plans it by the new payload. A worker that has claimed it keeps its lease, or a key
      -- that is saved all day would never run. The new sequence tells that worker of the save.
      UPDATE "public"."inbox_messages" AS i SET payload = m.payload, correlation_id = m."correlationId", sequence = sequences[m.n + 1],
        next_attempt_at_utc = least(coalesce(i.next_attempt_at_utc, i.created_at_utc), clock),
        created_at_utc = CASE WHEN owes THEN i.created_at_utc ELSE clock END,
        headers = coalesce(m.headers, '{}') || jsonb_strip_nulls(jsonb_build_object(
          'relaybox-schedule', i.headers -> 'relaybox-schedule',
          'relaybox-scheduled-at', CASE WHEN owes THEN i.headers -> 'relaybox-scheduled-at' END))
      WHERE i.id = stored.id;
    END IF;
    IF outcome IS NOT NULL THEN RETURN NEXT; END IF;
@@ 1545,26
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (19, 'relaybox_schedule_save', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 171,2
-- 19 relaybox_inbox_add
@@ 1311,20
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get', 'relaybox_schedule_save')
@@ 1332,11
-- their order: `added`, `skipped`, or for a duplicate that differs, `otherPayload` or `otherType`. The result's type is
-- uuid, so `outcomes` gives the value for each name. A schedule that exists already has its id as its outcome.
--
-- A message is a checked row, with a new `id` and its place `n` in the list. These fields are optional:
--   `delaySeconds`, `sendAt`  when the row is due. Of both, the earlier counts
--   `job`        set for a job with a `jobKey`. `replaces` removes the key's unclaimed job. `yields` is sent by a replay.
--                It removes only a job that the replayed messages may cancel, and is skipped if another job waits
--   `keepsTime`  the job is due no later than the one that it replaces
-- The first message also has the fields of the whole call:
--   `alsoLock`   keys that the transaction will need later. They join the one sorted lock
--   `leases`     a handler's tokens. It does without the lock on such a key if the wait would deadlock
--   `replayOf`   the sequences of the replayed messages, lowest first
@@ 1359,2
--
-- Each step handles the whole list in one statement. That relies on a list having at most one job for each key.
-- A session plans each statement once, perhaps while the tables are empty. A join might then read a whole table for
-- ever, so each row is found by a lookup of its own: a LATERAL subquery, or `= ANY (ARRAY(…))`.
-- relaybox_cancel.sql explains the other settings.
@@ 1362,2
@@ 1789,2
  request constant jsonb := messages;
  listed constant jsonb := request -> 'messages';
  tokens constant uuid[] := translate(listed #>> '{0,leases}', '[]', '{}');
  replayed constant bigint[] := translate(listed #>> '{0,replayOf}', '[]', '{}');
  no_head constant bigint := 9223372036854775807;
  -- The three parts of each key that is locked.
@@ 1372,3
  made_keys boolean;
  pointed_keys bigint;
  -- The sequence of the message `n` is `sequences[n + 1]`.
  sequences bigint[];
  -- Maps a job's `id` to that of the job which it replaces.
  replaced jsonb;
  -- Maps a message's `id` to its outcome. A message that has none is still to be stored.
  outcomes jsonb := '{}';
  undecided bigint;
  clock timestamptz;
BEGIN
  -- A release before 0.19.0 would take an empty answer for a duplicate, and lose its message. A later one knows to migrate.
  IF NOT request ? 'version' THEN
    RAISE feature_not_supported USING MESSAGE = 'This database no longer serves this release of Relaybox. Deploy 0.19.0 or later.';
  END IF;
  IF request ->> 'version' <> '2' THEN RETURN; END IF;

  -- 1. LOCK the keys in sorted order, as ingest does, and make those that are missing.
  SELECT array_agg(k.consumer), array_agg(k.source), array_agg(k."partitionKey") INTO consumers, sources, keys FROM (
    SELECT * FROM jsonb_to_recordset(listed) AS m (consumer text, source text, "partitionKey" text) WHERE m."partitionKey" IS NOT NULL
    UNION SELECT * FROM jsonb_to_recordset(listed #> '{0,alsoLock}') AS l (consumer text, source text, "partitionKey" text)
  ) AS k;
@@ 1401,16
  IF keys IS NOT NULL THEN
    INSERT INTO "public".inbox_keys (consumer, source, partition_key, head_sequence, head_type)
    SELECT k.*, no_head, '' FROM unnest(consumers, sources, keys) AS k ORDER BY 1, 2, 3
    ON CONFLICT (consumer, source, partition_key) DO UPDATE SET blocked = false WHERE false;
    made_keys := FOUND;
@@ 1097,2
  -- 2. NUMBER the messages as they are listed. It happens once, because a second insert must not reorder a key.
  sequences := ARRAY(SELECT nextval('"public"."inbox_messages_relaybox_seq"') FROM generate_series(1, jsonb_array_length(listed)));
  -- An application that only adds has no startup check, and logical replication copies rows but not sequences.
  IF keys IS NOT NULL THEN
@@ 1428,2
        AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.sequence >= sequences[1] ORDER BY i.sequence LIMIT 1
@@ 1431,7
  -- 3. FIND what the keyed jobs replace. A schedule that exists is changed in place, and a new one is a job like any other.
  IF listed @? '$[*].source ? (@ starts with "relaybox-job:relaybox.schedule:")' THEN
    SELECT coalesce(jsonb_object_agg(saved.message, saved.outcome), '{}') INTO outcomes
    FROM "public".relaybox_schedule_save(listed, sequences) AS saved;
  END IF;
  -- Only a job that was never claimed may go. Any other may have called a provider under its id. A claim takes its
  -- row without the key's lock, so the row's own lock decides who gets it.
  IF listed @? '$[*].job' THEN
    SELECT jsonb_object_agg(m.id, waiting.id) INTO replaced
    FROM jsonb_to_recordset(listed) AS m (id text, consumer text, source text, "partitionKey" text, job text) CROSS JOIN LATERAL (
      SELECT i.id FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (m.consumer, m.source, m."partitionKey") AND i.processed_at_utc IS NULL
        AND i.state = 0 AND i.last_error IS NULL AND i.attempts IS NULL AND i.attempt_started_at_utc IS NULL AND coalesce(i.replays, 0) = 0
        AND (m.job = 'replaces' OR (i.headers ->> 'relaybox-added-by')::bigint = ANY (replayed)
          OR CASE WHEN i.headers ? 'relaybox-added-late' THEN i.sequence ELSE (i.headers ->> 'relaybox-added-by')::bigint END < replayed[1])
      ORDER BY i.sequence LIMIT 1 FOR UPDATE
    ) AS waiting WHERE m.job IS NOT NULL AND NOT outcomes ? m.id;
  END IF;
  -- In a replay, a job is skipped if its key has one that it may not replace.
  IF replayed IS NOT NULL THEN
    SELECT coalesce(jsonb_object_agg(m.id, 'skipped'), '{}') || outcomes INTO outcomes
    FROM jsonb_to_recordset(listed) AS m (id text, consumer text, source text, "partitionKey" text, job text) CROSS JOIN LATERAL (
      SELECT FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.partition_key) = (m.consumer, m.source, m."partitionKey")
        AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.state IN (0, 3) ORDER BY i.sequence LIMIT 1
    ) AS newer WHERE m.job = 'yields' AND replaced -> m.id IS NULL;
@@ 1097,2
  -- A cancel or a purge can remove a duplicate between the next two steps. Both then run again.
  FOR tries IN 1..10 LOOP
    -- 4. INSERT the messages in the order of their identities, as ingest does.
    clock := clock_timestamp();
    WITH added AS (
      INSERT INTO "public"."inbox_messages" (id, consumer, source, external_message_id, message_type, payload, headers, correlation_id,
        partition_key, max_retries, last_error, state, processed_at_utc, sequence, created_at_utc, next_attempt_at_utc)
      SELECT m.id::uuid, m.consumer, m.source, m."externalMessageId", m."messageType", m.payload, m.headers, m."correlationId",
        m."partitionKey", m."maxRetries", m."failedReason",
        CASE WHEN m."failedReason" IS NULL THEN 0 ELSE 3 END, CASE WHEN m."failedReason" IS NOT NULL THEN clock END,
        CASE WHEN inherits THEN earlier.sequence ELSE sequences[m.n + 1] END,
        CASE WHEN inherits THEN earlier.created_at_utc ELSE clock END,
        CASE WHEN inherits THEN earlier.next_attempt_at_utc WHEN may_wait AND due > clock THEN due END
      FROM jsonb_to_recordset(listed) AS m (n integer, id text, consumer text, source text, "externalMessageId" text, "messageType" text,
        payload text, headers jsonb, "correlationId" text, "partitionKey" text, "maxRetries" integer, "failedReason" text,
        "delaySeconds" float8, "sendAt" timestamptz, job text, "keepsTime" boolean)
      -- The job that it replaces, if any.
      LEFT JOIN LATERAL (
        SELECT i.sequence, i.created_at_utc, i.next_attempt_at_utc, coalesce(i.next_attempt_at_utc, clock) AS was_due
        FROM "public"."inbox_messages" AS i WHERE i.id = (replaced ->> m.id)::uuid LIMIT 1
      ) AS earlier ON true,
      LATERAL (SELECT m."failedReason" IS NULL AND (m."partitionKey" IS NULL OR m.job IS NOT NULL) AS may_wait) AS w,
      LATERAL (SELECT coalesce(least(m."sendAt", clock + make_interval(secs => m."delaySeconds")), clock) AS asked) AS a,
      LATERAL (SELECT CASE WHEN m."keepsTime" THEN least(asked, was_due) ELSE asked END AS due) AS d,
      -- A due job hands on its place and its age, or a busy key would stay at the end of a backlog.
      LATERAL (SELECT was_due <= clock AND due <= clock AS inherits) AS h
      WHERE NOT outcomes ? m.id ORDER BY m."externalMessageId" COLLATE "C", m.source, m.consumer, m.n
      ON CONFLICT DO NOTHING RETURNING id
    )
    SELECT outcomes || coalesce(jsonb_object_agg(id, 'added'), '{}'), cardinality(sequences) - count(*) INTO outcomes, undecided FROM added;
    EXIT WHEN undecided = 0;

    -- 5. COMPARE each duplicate with the message that is stored. An erased payload is not compared.
    SELECT outcomes || coalesce(jsonb_object_agg(m.id, stored.outcome) FILTER (WHERE stored.outcome IS NOT NULL), '{}'),
      count(*) FILTER (WHERE stored.outcome IS NULL)
    INTO outcomes, undecided
    FROM jsonb_to_recordset(listed) AS m (id text, consumer text, source text, "externalMessageId" text, "messageType" text, payload text)
    LEFT JOIN LATERAL (
      SELECT CASE WHEN i.message_type <> m."messageType" THEN 'otherType'
        WHEN i.erased_at_utc IS NULL AND i.payload <> m.payload THEN 'otherPayload' ELSE 'skipped' END AS outcome
      FROM "public"."inbox_messages" AS i WHERE (i.consumer, i.source, i.external_message_id) = (m.consumer, m.source, m."externalMessageId") LIMIT 1
    ) AS stored ON true WHERE NOT outcomes ? m.id;
    EXIT WHEN undecided = 0;
  END LOOP;
  IF undecided > 0 THEN
    RAISE unique_violation USING MESSAGE =
      'The inbox has a unique index without the consumer, which takes this message for another consumer''s copy. Use the default consumer, or run "relaybox migrate --replace-legacy-identity".';
@@ 1097,2
  -- 6. POINT the keys at their heads. First the replaced jobs go. A schedule's run has an id that comes from its time, so
  -- it can be a duplicate, and then replaces nothing.
  IF replaced IS NOT NULL THEN
    DELETE FROM "public"."inbox_messages" WHERE id = ANY (ARRAY(SELECT r.value::uuid FROM jsonb_each_text(replaced) AS r WHERE outcomes ->> r.key = 'added'));
  END IF;
  -- A job writes its key even if the head stays, so that a transaction with an older snapshot fails instead of adding a
  -- second job. Our lock keeps a key's `ctid` stable.
  IF keys IS NOT NULL THEN
    UPDATE "public".inbox_keys AS k SET (head_sequence, head_type, next_attempt_at_utc) = (
      SELECT i.sequence, i.message_type, i.next_attempt_at_utc FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (k.consumer, k.source, k.partition_key)
        AND (i.processed_at_utc IS NULL OR i.blocks_key) AND i.state IN (0, 1, 3) ORDER BY i.sequence LIMIT 1)
    WHERE k.ctid = ANY (ARRAY(
      SELECT (
        SELECT o.ctid FROM "public".inbox_keys AS o
        WHERE (o.consumer, o.source, o.partition_key) = (m.consumer, m.source, m."partitionKey")
          AND (m.job IS NOT NULL OR o.head_sequence > sequences[m.n + 1]))
      FROM jsonb_to_recordset(listed) AS m (n integer, id text, consumer text, source text, "partitionKey" text, job text)
      WHERE outcomes ->> m.id NOT IN ('skipped', 'otherPayload', 'otherType')));
    GET DIAGNOSTICS pointed_keys = ROW_COUNT;
  END IF;
  -- A new key that got no row is deleted again. It stays locked all the same.
  IF made_keys AND pointed_keys < cardinality(keys) THEN
    DELETE FROM "public".inbox_keys WHERE ctid = ANY (ARRAY(
      SELECT (
        SELECT o.ctid FROM "public".inbox_keys AS o
        WHERE (o.consumer, o.source, o.partition_key) = (k.consumer, k.source, k.partition_key) AND o.head_sequence = no_head)
      FROM unnest(consumers, sources, keys) AS k (consumer, source, partition_key)));
@@ 1097,2
  RETURN QUERY SELECT coalesce(request -> 'outcomes' ->> outcome, outcome)::uuid
  FROM (SELECT outcomes ->> m.id AS outcome FROM jsonb_to_recordset(listed) AS m (n integer, id text) ORDER BY m.n) AS in_order;
@@ 1189,25
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (19, 'relaybox_inbox_add', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 171,2
-- 19 relaybox_inbox_cancel
@@ 1575,20
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get', 'relaybox_schedule_save')
@@ 1596,11
-- later version. The message has a consumer, a source, and these fields:
@@ 1608,3
@@ 1612,8
  request json := CASE WHEN starts_with(message, '{') THEN message END;
  given json := request -> 'message';
@@ 1623,5
  schedules constant text := 'relaybox-job:relaybox.schedule:';
@@ 1629,4
  -- The keyed job or the schedule that an id names.
  named uuid;
@@ 1633,2
@@ 1636,2
  IF request -> 'version' IS NULL THEN
    RAISE feature_not_supported USING MESSAGE = 'This database no longer serves this release of Relaybox. Deploy 0.19.0 or later.';
  END IF;
  IF request ->> 'version' <> '2' THEN RETURN NULL; END IF;
@@ 1639,31
        named := its_id;
@@ 1670,8
    -- A schedule and its runs share their key, under two sources. A type that is too long for the second has no schedule.
    sources := ARRAY[its_source];
    IF named IS NULL AND length(its_source) + length('relaybox.schedule:') <= 200 THEN
      sources := sources || (schedules || substr(its_source, length('relaybox-job:') + 1));
    ELSIF named IS NOT NULL AND starts_with(its_source, schedules) THEN
      sources := sources || ('relaybox-job:' || substr(its_source, length(schedules) + 1));
    END IF;
@@ 1682,4
    -- A schedule's id stands for its whole key, until that schedule ends.
    IF named IS NOT NULL AND starts_with(its_source, schedules) AND (SELECT i.processed_at_utc IS NULL FROM "public"."inbox_messages" AS i WHERE i.id = named) THEN
      named := NULL;
@@ 1471,2
    FOREACH each_source IN ARRAY sources LOOP
      -- A schedule always goes, except in a replay. A worker that has claimed it then writes nothing for it.
      -- A job goes only if it was never claimed.
      DELETE FROM "public"."inbox_messages" AS i
      WHERE (i.consumer, i.source, i.partition_key) = (its_consumer, each_source, its_key) AND i.processed_at_utc IS NULL
        AND (named IS NULL OR i.id::text = named::text)
        AND CASE WHEN starts_with(each_source, schedules) THEN replayed IS NULL
          ELSE i.state = 0 AND i.last_error IS NULL AND i.attempts IS NULL AND i.attempt_started_at_utc IS NULL AND coalesce(i.replays, 0) = 0
            AND (replayed IS NULL OR (i.headers ->> 'relaybox-added-by')::bigint = ANY (replayed)
              OR CASE WHEN i.headers ? 'relaybox-added-late' THEN i.sequence ELSE (i.headers ->> 'relaybox-added-by')::bigint END < replayed[1]) END;
      IF FOUND AND outcome = 'unknown' THEN outcome := 'cancelled'; END IF;
      SELECT i.sequence, i.message_type, i.next_attempt_at_utc INTO head FROM "public"."inbox_messages" AS i
@@ 1699,9
      IF named IS NULL THEN outcome := 'too-late'; END IF;
    END LOOP;
    -- Its job has been claimed or has ended, unless another transaction has replaced it while we waited for the key.
    IF named IS NOT NULL AND outcome = 'unknown' THEN
      PERFORM FROM "public"."inbox_messages" AS i WHERE i.id = named;
@@ 1717,4
  RETURN json_build_object('outcome', outcome)::text;
@@ 1189,25
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (19, 'relaybox_inbox_cancel', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 171,2
-- 19 relaybox_inbox_get
@@ 1751,20
    WHERE pronamespace = tables.schema AND proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add', 'relaybox_inbox_cancel', 'relaybox_inbox_get', 'relaybox_schedule_save')
@@ 1772,12
-- A schedule also has `schedule` and `nextAt`, and the obstacles of its runs' type. One that has ended is `null`.
@@ 1785,7
  schedules constant text := 'relaybox-job:relaybox.schedule:';
@@ 1793,10
      'schedule', p.schedule,
      'nextAt', CASE WHEN p.schedule = 'planned' THEN floor(extract(epoch FROM (i.headers ->> 'relaybox-scheduled-at')::timestamptz) * 1000)
        WHEN s.is_schedule THEN s.due_ms END,
      'obstacle', CASE WHEN s.state = 'waiting' THEN coalesce(
        CASE WHEN i.partition_key IS NOT NULL AND NOT s.is_schedule THEN (
@@ 1807,7
          WHERE l.consumer = i.consumer AND l.message_type = CASE WHEN s.is_schedule THEN substr(i.source, length(schedules) + 1) ELSE i.message_type END)
@@ 1815,6
        starts_with(i.source, schedules) AND i.partition_key IS NOT NULL AS is_schedule
    ) AS s CROSS JOIN LATERAL (
      SELECT CASE WHEN NOT s.is_schedule THEN NULL WHEN i.last_error LIKE 'The schedule of % has no next time: %' THEN 'broken'
        WHEN i.headers ? 'relaybox-scheduled-at' THEN 'planned' ELSE 'saved' END AS schedule
    ) AS p
    -- FOR 0.19.0: its cancel has marked a claimed schedule as `ended`.
    WHERE NOT (s.is_schedule AND (i.state >= 2 OR i.headers ->> 'relaybox-schedule' IS NOT DISTINCT FROM 'ended'))
@@ 1824,41
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (19, 'relaybox_inbox_get', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 171,2
-- 19 inbox broken
-- Finds the broken schedules among many that work.
CREATE INDEX CONCURRENTLY IF NOT EXISTS "ix_inbox_messages_broken" ON "public"."inbox_messages" (consumer, message_type)
  WHERE processed_at_utc IS NULL AND last_error IS NOT NULL AND source::text ~~ 'relaybox-job:relaybox.schedule:%'::text;
INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (19, 'inbox broken', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;

INSERT INTO "public"."relaybox_schema_version" (version, step, outbox_table, inbox_table) VALUES (19, 'complete', 'outbox_messages', 'inbox_messages') ON CONFLICT DO NOTHING;
@@ 1875,7