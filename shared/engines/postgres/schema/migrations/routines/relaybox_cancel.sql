-- `outbox.cancel`. A relay locks a scheduled row while it reads it, and skips one that is locked. So a row that is
-- still not due once we hold its lock has not been read, and will not be until this transaction ends.
--
-- The function keeps its plans for the whole session, and a queue's tables are usually analysed while they are empty. Such
-- a plan would scan the table for every row, so scans are off. JIT is off because an unavoidable scan now looks expensive.
CREATE OR REPLACE FUNCTION {{schema}}.relaybox_cancel(id uuid)
RETURNS text LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $body$
#variable_conflict use_variable
DECLARE
  due timestamptz;
  outcome text;
BEGIN
  -- Cancels of one id take turns, even while it has no row, so the last reschedule wins. A key that is inserted and
  -- deleted stays locked until the transaction ends. Advisory locks would run out after a few thousand cancels.
  INSERT INTO {{schema}}.inbox_keys (consumer, source, partition_key, head_sequence, head_type)
  VALUES ('', '', concat(id), 0, '') ON CONFLICT DO NOTHING;
  DELETE FROM {{schema}}.inbox_keys AS k WHERE (k.consumer, k.source, k.partition_key) = ('', '', concat(id));
  -- One snapshot gives the verdict. A row that is already due stays unlocked, or the relay's settle would wait for us.
  WITH scheduled AS (
    SELECT o.next_attempt_at_utc FROM {{outbox}} AS o
    WHERE o.id = id AND o.state = 0 AND o.retry_count = 0 AND o.partition_key IS NULL AND o.next_attempt_at_utc > clock_timestamp()
    FOR UPDATE
  )
  SELECT (SELECT * FROM scheduled),
    CASE WHEN EXISTS (SELECT FROM {{outbox}} AS o WHERE o.id = id) OR EXISTS (SELECT FROM {{outbox_archive}} AS a WHERE a.id = id)
      THEN 'too-late' ELSE 'unknown' END
  INTO due, outcome;
  IF due > clock_timestamp() THEN
    DELETE FROM {{outbox}} AS o WHERE o.id = id;
    RETURN 'cancelled';
  END IF;
  RETURN outcome;
END $body$;
