-- What an application may do without any right on the tables. Each function runs as their owner, so it pins the search
-- path, and only the logins that were granted EXECUTE can call it.

-- step: routines
-- A replaced function would keep the grants that a stranger gave it.
DO $relaybox$
DECLARE
  taken regprocedure := (
    SELECT p.oid FROM pg_proc AS p JOIN pg_class AS c ON c.relnamespace = p.pronamespace AND c.relowner <> p.proowner
    WHERE c.oid = '{{lanes_literal}}'::regclass AND p.proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add') LIMIT 1);
BEGIN
  IF taken IS NOT NULL THEN
    RAISE 'The function % does not belong to the owner of Relaybox''s tables, and Relaybox needs its name. Drop or rename the function.', taken;
  END IF;
END $relaybox$;

-- `outbox.add` for triggers and other languages. Returns the message's id, or null if the outbox already has that id.
CREATE OR REPLACE FUNCTION {{schema}}.relaybox_add(
  destination text, message_type text, payload text, id uuid DEFAULT NULL, partition_key text DEFAULT NULL,
  correlation_id text DEFAULT NULL, headers jsonb DEFAULT NULL, delay_seconds double precision DEFAULT NULL,
  send_at timestamptz DEFAULT NULL, max_retries integer DEFAULT NULL
) RETURNS uuid LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $relaybox$
#variable_conflict use_variable
DECLARE
  -- SQS refuses these two characters unless they are escaped.
  body text := replace(replace(payload, chr(65534), chr(92) || 'ufffe'), chr(65535), chr(92) || 'uffff');
  unsendable text := '[' || chr(1) || '-' || chr(8) || chr(11) || chr(12) || chr(14) || '-' || chr(31) || chr(65534) || chr(65535) || ']';
  added_at timestamptz := clock_timestamp();
  problem text;
  added uuid;
BEGIN
  problem := CASE
    WHEN (destination COLLATE "C" ~ '^[A-Za-z0-9._-]+$' AND length(destination) <= 300) IS NOT TRUE
      THEN 'destination must be 1 to 300 characters (A-Z a-z 0-9 . _ -)'
    WHEN (length(message_type) BETWEEN 1 AND 200) IS NOT TRUE THEN 'message_type must be 1 to 200 characters'
    WHEN message_type = 'relaybox.unreadable' THEN 'message_type must be a name that is not reserved by Relaybox'
    WHEN length(partition_key) NOT BETWEEN 1 AND 200 THEN 'partition_key must be 1 to 200 characters'
    WHEN length(correlation_id) NOT BETWEEN 1 AND 200 THEN 'correlation_id must be 1 to 200 characters'
    WHEN concat(message_type, partition_key, correlation_id, headers ->> 'traceparent') ~ unsendable
      THEN 'message_type, partition_key, correlation_id and traceparent must be free of control characters'
    WHEN payload IS NULL THEN 'payload must be JSON text, but is NULL'
    -- The smaller of the limits of SQS and EventBridge, less our envelope.
    WHEN octet_length(concat(body, headers, message_type, message_type, partition_key, correlation_id)) > 997000
      THEN 'payload must be at most 997000 bytes, including the other fields'
    WHEN jsonb_typeof(headers) <> 'object' THEN 'headers must be a JSON object'
    WHEN EXISTS (SELECT FROM jsonb_each(headers) AS h WHERE jsonb_typeof(h.value) <> 'string' OR h.key = '' OR h.key ILIKE 'relaybox-%')
      THEN 'headers must have string values, and names that are not empty and do not start with "relaybox-"'
    WHEN length(headers ->> 'traceparent') NOT BETWEEN 1 AND 64 THEN 'headers must have a traceparent of 1 to 64 characters, or none'
    WHEN delay_seconds NOT BETWEEN 0 AND 316224000 THEN 'delay_seconds must be 0 to 316224000'
    WHEN send_at > added_at + make_interval(secs => 316224000) THEN 'send_at must be at most ten years from now'
    WHEN num_nonnulls(partition_key, delay_seconds, send_at) > 1
      THEN 'partition_key, delay_seconds and send_at cannot be combined'
    WHEN max_retries < 0 THEN 'max_retries must be 0 or more'
  END;
  IF problem IS NOT NULL THEN
    RAISE invalid_parameter_value USING MESSAGE = 'relaybox_add: ' || problem;
  END IF;
  PERFORM payload::json;
  -- The default of `sequence` takes the transaction id before the number, as the relay needs.
  INSERT INTO {{outbox}} AS o (id, destination, message_type, payload, headers, correlation_id, partition_key, max_retries,
    created_at_utc, next_attempt_at_utc)
  VALUES (
    -- A version 7 UUID: the time in milliseconds, then the version, then random bits.
    coalesce(id, (lpad(to_hex(floor(extract(epoch FROM added_at) * 1000)::bigint), 12, '0') || '7' || substr(gen_random_uuid()::text, 16))::uuid),
    destination, message_type, body, nullif(headers, '{}'), correlation_id, partition_key, coalesce(max_retries, 2147483647), added_at,
    CASE WHEN send_at > added_at THEN send_at ELSE added_at + make_interval(secs => nullif(delay_seconds, 0)) END)
  ON CONFLICT DO NOTHING RETURNING o.id INTO added;
  RETURN added;
END $relaybox$;

-- `outbox.cancel`. A relay locks a scheduled row while it reads it, and skips one that is locked. So a row that is
-- still not due once we hold its lock has not been read, and will not be until this transaction ends.
CREATE OR REPLACE FUNCTION {{schema}}.relaybox_cancel(id uuid)
RETURNS text LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $relaybox$
#variable_conflict use_variable
DECLARE
  due timestamptz;
BEGIN
  -- A row that is already due stays unlocked, or the relay's settle would wait for this transaction.
  SELECT o.next_attempt_at_utc INTO due FROM {{outbox}} AS o
  WHERE o.id = id AND o.state = 0 AND o.retry_count = 0 AND o.partition_key IS NULL AND o.next_attempt_at_utc > clock_timestamp()
  FOR UPDATE;
  IF due > clock_timestamp() THEN
    DELETE FROM {{outbox}} AS o WHERE o.id = id;
    RETURN 'cancelled';
  END IF;
  RETURN CASE WHEN EXISTS (SELECT FROM {{outbox}} AS o WHERE o.id = id) OR EXISTS (SELECT FROM {{outbox_archive}} AS a WHERE a.id = id)
    THEN 'too-late' ELSE 'unknown' END;
END $relaybox$;

-- `inbox.add`. Takes a JSON array of checked rows, and returns the row ids that it added. It follows ingest's steps, in
-- ingest's order: lock the keys, number the rows as they are listed, and insert them by identity.
CREATE OR REPLACE FUNCTION {{schema}}.relaybox_inbox_add(messages text)
RETURNS SETOF uuid LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $relaybox$
DECLARE
  given json := messages::json;
  no_head bigint := 9223372036854775807;
  r record;
BEGIN
  INSERT INTO {{schema}}.inbox_keys (consumer, source, partition_key, head_sequence, head_type)
  SELECT DISTINCT g.*, no_head, '' FROM json_to_recordset(given) AS g (consumer text, source text, "partitionKey" text)
  WHERE g."partitionKey" IS NOT NULL ORDER BY 1, 2, 3
  ON CONFLICT (consumer, source, partition_key) DO UPDATE SET blocked = false WHERE false;

  FOR r IN
    WITH numbered AS MATERIALIZED (
      SELECT g.*, nextval('{{inbox_sequence_literal}}') AS sequence
      FROM json_to_recordset(given) AS g (id uuid, consumer text, source text, "externalMessageId" text, "messageType" text,
        payload text, headers jsonb, "correlationId" text, "partitionKey" text, "maxRetries" integer, "failedReason" text)
    )
    SELECT * FROM numbered ORDER BY "externalMessageId" COLLATE "C", source, consumer, sequence
  LOOP
    INSERT INTO {{inbox}} (id, consumer, source, external_message_id, message_type, payload, headers, correlation_id,
      partition_key, max_retries, sequence, last_error, created_at_utc, state, processed_at_utc)
    VALUES (r.id, r.consumer, r.source, r."externalMessageId", r."messageType", r.payload, r.headers, r."correlationId",
      r."partitionKey", r."maxRetries", r.sequence, r."failedReason", clock_timestamp(),
      CASE WHEN r."failedReason" IS NULL THEN 0 ELSE 3 END, CASE WHEN r."failedReason" IS NOT NULL THEN clock_timestamp() END)
    ON CONFLICT DO NOTHING;
    IF FOUND THEN
      RETURN NEXT r.id;
      CONTINUE WHEN r."partitionKey" IS NULL;
      UPDATE {{schema}}.inbox_keys AS k SET head_sequence = r.sequence, head_type = r."messageType"
      WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r."partitionKey") AND r.sequence < k.head_sequence;
    ELSIF NOT EXISTS (
      SELECT FROM {{inbox}} AS i WHERE (i.consumer, i.source, i.external_message_id) = (r.consumer, r.source, r."externalMessageId")
    ) THEN
      RAISE unique_violation USING MESSAGE =
        'The inbox has a unique index without the consumer, which takes this message for another consumer''s copy. Use the default consumer, or run "relaybox migrate --replace-legacy-identity".';
    END IF;
  END LOOP;

  FOR r IN SELECT * FROM json_to_recordset(given) AS g (consumer text, source text, "partitionKey" text) WHERE g."partitionKey" IS NOT NULL
  LOOP
    DELETE FROM {{schema}}.inbox_keys AS k
    WHERE (k.consumer, k.source, k.partition_key) = (r.consumer, r.source, r."partitionKey") AND k.head_sequence = no_head;
  END LOOP;
END $relaybox$;

-- An administrator may run this migration. The functions must not get that role's rights. And default privileges, which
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
    WHERE c.oid = '{{lanes_literal}}'::regclass AND p.proname IN ('relaybox_add', 'relaybox_cancel', 'relaybox_inbox_add')
  LOOP
    EXECUTE statement;
  END LOOP;
END $relaybox$;
