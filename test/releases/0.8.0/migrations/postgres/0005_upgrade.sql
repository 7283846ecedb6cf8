-- Release 0.1.0 recorded versions 1 to 4 for an older layout. These steps add what its tables lack, and change nothing
-- in newer ones. Its columns and indexes stay, so its workers keep running until they are replaced.
-- Each step locks one table, so it cannot deadlock with a worker that holds another.

-- step: outbox columns, after version 1
ALTER TABLE {{outbox}}
  ADD COLUMN IF NOT EXISTS parked        boolean      NOT NULL DEFAULT false,
  ADD COLUMN IF NOT EXISTS blocks_key    boolean      NOT NULL DEFAULT false;

-- step: inbox columns, after version 1
ALTER TABLE {{inbox}}
  ADD COLUMN IF NOT EXISTS attempts      jsonb        NULL,
  ADD COLUMN IF NOT EXISTS final_attempt integer      NULL,
  ADD COLUMN IF NOT EXISTS blocks_key    boolean      NOT NULL DEFAULT false;

-- step: outbox numbering
ALTER TABLE {{outbox}} ALTER COLUMN sequence SET DEFAULT
  CASE WHEN pg_catalog.pg_current_xact_id() IS NOT NULL THEN pg_catalog.nextval('{{outbox_sequence_literal}}') END;

-- step: inbox numbering
ALTER TABLE {{inbox}} ALTER COLUMN sequence SET DEFAULT pg_catalog.nextval('{{inbox_sequence_literal}}');

-- step: archive columns
ALTER TABLE {{outbox_archive}}
  ADD COLUMN IF NOT EXISTS parked        boolean      NOT NULL DEFAULT false,
  ADD COLUMN IF NOT EXISTS blocks_key    boolean      NOT NULL DEFAULT false;

-- step: lease columns
ALTER TABLE {{schema}}.outbox_leases
  ADD COLUMN IF NOT EXISTS floor bigint NOT NULL DEFAULT -9223372036854775807;

-- step: outbox lane columns
ALTER TABLE {{schema}}.outbox_lanes
  ADD COLUMN IF NOT EXISTS unavailable_until_utc timestamptz NULL,
  ADD COLUMN IF NOT EXISTS unavailable_since_utc timestamptz NULL,
  ADD COLUMN IF NOT EXISTS served_until_utc      timestamptz NULL;

-- step: inbox lane columns
ALTER TABLE {{schema}}.inbox_lanes
  ADD COLUMN IF NOT EXISTS blocks_keys           boolean     NULL,
  ADD COLUMN IF NOT EXISTS blocks_keys_since_utc timestamptz NULL,
  ADD COLUMN IF NOT EXISTS failures              integer     NOT NULL DEFAULT 0,
  ADD COLUMN IF NOT EXISTS unavailable_since_utc timestamptz NULL,
  ADD COLUMN IF NOT EXISTS unavailable_until_utc timestamptz NULL,
  ADD COLUMN IF NOT EXISTS last_error            text        NULL;

-- step: receipt columns
ALTER TABLE {{schema}}.inbox_receipts
  ADD COLUMN IF NOT EXISTS content_digest bytea NULL;

-- step: mirror outbox held
-- 0.1.0 has one flag, `held`, for `parked` and `blocks_key`. Each release writes only its own columns, so the columns
-- that an UPDATE names tell which way to copy. Dropping `held` with CASCADE removes the triggers and the old indexes.
-- The function is dropped, not replaced, because a replaced function would keep a stranger as its owner.
DO $relaybox$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '{{outbox_literal}}'::regclass AND attname = 'held') THEN RETURN; END IF;
  DROP FUNCTION IF EXISTS {{schema}}.relaybox_mirror_outbox() CASCADE;
  CREATE FUNCTION {{schema}}.relaybox_mirror_outbox() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $mirror$
  BEGIN
    IF TG_NAME = 'relaybox_to_held' THEN
      NEW.held := NEW.parked OR NEW.blocks_key;
      RETURN NEW;
    END IF;
    NEW.parked := NEW.held AND NEW.state < 2;
    NEW.blocks_key := NEW.held AND NEW.state = 3;
    -- 0.1.0 knows no floors, and a ready row below its bucket's floor would be overtaken.
    IF NEW.state < 2 AND NOT NEW.held THEN
      UPDATE {{schema}}.outbox_leases SET floor = NEW.sequence WHERE floor > NEW.sequence AND destination = NEW.destination
        AND bucket = (SELECT {{bucket}} FROM (SELECT NEW.id, NEW.partition_key) AS o);
    END IF;
    RETURN NEW;
  END $mirror$;
  CREATE TRIGGER relaybox_from_held BEFORE UPDATE OF held ON {{outbox}}
    FOR EACH ROW EXECUTE FUNCTION {{schema}}.relaybox_mirror_outbox();
  CREATE TRIGGER relaybox_to_held BEFORE UPDATE OF parked, blocks_key ON {{outbox}}
    FOR EACH ROW WHEN (NEW.held <> (NEW.parked OR NEW.blocks_key)) EXECUTE FUNCTION {{schema}}.relaybox_mirror_outbox();
END $relaybox$;

-- step: mirror inbox held
DO $relaybox$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '{{inbox_literal}}'::regclass AND attname = 'held') THEN RETURN; END IF;
  DROP FUNCTION IF EXISTS {{schema}}.relaybox_mirror_inbox() CASCADE;
  CREATE FUNCTION {{schema}}.relaybox_mirror_inbox() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $mirror$
  BEGIN
    IF TG_NAME = 'relaybox_to_held' THEN NEW.held := NEW.blocks_key; ELSE NEW.blocks_key := NEW.held; END IF;
    RETURN NEW;
  END $mirror$;
  CREATE TRIGGER relaybox_from_held BEFORE UPDATE OF held ON {{inbox}}
    FOR EACH ROW WHEN (NEW.held <> NEW.blocks_key) EXECUTE FUNCTION {{schema}}.relaybox_mirror_inbox();
  CREATE TRIGGER relaybox_to_held BEFORE UPDATE OF blocks_key ON {{inbox}}
    FOR EACH ROW WHEN (NEW.held <> NEW.blocks_key) EXECUTE FUNCTION {{schema}}.relaybox_mirror_inbox();
END $relaybox$;

-- step: mirror breakers
-- One way is enough: a relay of 0.1.0 finds an outage by itself. Without failures, the old columns are left over from
-- an outage that 0.2.0 saw end.
DO $relaybox$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '{{lanes_literal}}'::regclass AND attname = 'open_until_utc') THEN RETURN; END IF;
  DROP FUNCTION IF EXISTS {{schema}}.relaybox_mirror_breaker() CASCADE;
  CREATE FUNCTION {{schema}}.relaybox_mirror_breaker() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $mirror$
  BEGIN
    IF TG_OP = 'INSERT' AND NEW.open_until_utc IS NULL THEN RETURN NEW; END IF;
    NEW.unavailable_until_utc := NEW.open_until_utc;
    NEW.unavailable_since_utc := NEW.opened_at_utc;
    RETURN NEW;
  END $mirror$;
  CREATE TRIGGER relaybox_from_open BEFORE INSERT OR UPDATE OF open_until_utc ON {{schema}}.outbox_lanes
    FOR EACH ROW EXECUTE FUNCTION {{schema}}.relaybox_mirror_breaker();
  UPDATE {{schema}}.outbox_lanes SET unavailable_until_utc = open_until_utc, unavailable_since_utc = opened_at_utc
  WHERE open_until_utc IS NOT NULL AND unavailable_until_utc IS NULL AND failures > 0;
END $relaybox$;

-- step: copy outbox held, in batches
-- One read lists the rows whose flags disagree, so a second run finds only what is left. If 0.2.0 has worked on the
-- table, either side may be the newer one. A flag set in error only delays a key: `maintain` frees a row that is parked
-- behind nothing, and the relay applies its key policy when it starts.
DO $relaybox$
DECLARE
  ids uuid[];
BEGIN
  SET LOCAL search_path = pg_catalog, pg_temp;
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '{{outbox_literal}}'::regclass AND attname = 'held') THEN RETURN; END IF;
  FOR ids IN
    SELECT array_agg(id) FROM (
      SELECT id, row_number() OVER () / 1000 AS batch FROM {{outbox}} WHERE held <> (parked OR blocks_key)
    ) AS listed GROUP BY batch ORDER BY batch
  LOOP
    SET LOCAL search_path = pg_catalog, pg_temp;
    -- Shorter than the deadlock timeout, so the migration gives way and the relay's statement survives.
    SET LOCAL lock_timeout = 500;
    UPDATE {{outbox}} SET parked = state < 2, blocks_key = state = 3 WHERE id = ANY (ids) AND held <> (parked OR blocks_key);
    COMMIT;
  END LOOP;
END $relaybox$;

-- step: copy inbox held, in batches
-- It also blocks the keys again that the `maintain` of 0.2.0 moved past their Failed head, unless that head's handler
-- has asked to skip since.
DO $relaybox$
DECLARE
  ids uuid[];
BEGIN
  SET LOCAL search_path = pg_catalog, pg_temp;
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '{{inbox_literal}}'::regclass AND attname = 'held') THEN RETURN; END IF;
  FOR ids IN
    SELECT array_agg(id) FROM (
      SELECT id, row_number() OVER () / 1000 AS batch FROM {{inbox}} WHERE held <> blocks_key
    ) AS listed GROUP BY batch ORDER BY batch
  LOOP
    SET LOCAL search_path = pg_catalog, pg_temp;
    SET LOCAL lock_timeout = 500;
    WITH copied AS (
      UPDATE {{inbox}} AS i SET blocks_key = i.state = 3 AND i.partition_key IS NOT NULL AND NOT EXISTS (
        SELECT FROM {{schema}}.inbox_lanes AS l WHERE l.consumer = i.consumer AND l.message_type = i.message_type AND NOT l.blocks_keys)
      WHERE i.id = ANY (ids) AND i.held <> i.blocks_key
      RETURNING i.consumer, i.source, i.partition_key, i.sequence, i.message_type, i.blocks_key
    )
    INSERT INTO {{schema}}.inbox_keys AS k (consumer, source, partition_key, head_sequence, head_type, blocked)
    SELECT DISTINCT ON (consumer, source, partition_key) consumer, source, partition_key, coalesce(sequence, 0), message_type, true
    FROM copied WHERE blocks_key ORDER BY consumer, source, partition_key, sequence
    ON CONFLICT (consumer, source, partition_key) DO UPDATE
      SET head_sequence = excluded.head_sequence, head_type = excluded.head_type, blocked = true, next_attempt_at_utc = NULL
      WHERE excluded.head_sequence < k.head_sequence;
    COMMIT;
  END LOOP;
END $relaybox$;

-- step: set old indexes aside
-- They serve 0.1.0 under another name, and the next steps build their successors.
DO $relaybox$
DECLARE
  old regclass;
BEGIN
  FOR old IN
    SELECT indexrelid FROM pg_index WHERE pg_get_expr(indpred, indrelid) ~ '[( ]held[) ]' AND indexrelid IN (
      to_regclass('{{outbox_index_ready_literal}}'), to_regclass('{{outbox_index_waiting_literal}}'),
      to_regclass('{{outbox_index_blocking_literal}}'), to_regclass('{{inbox_index_key_literal}}'))
  LOOP
    EXECUTE format('ALTER INDEX %s RENAME TO %I', old, 'ix_relaybox_held_' || old::oid);
  END LOOP;
END $relaybox$;

-- step: outbox ready, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_ready}} ON {{outbox}}
  (destination, {{bucket}}, sequence)
  WHERE state < 2 AND next_attempt_at_utc IS NULL AND NOT parked;

-- step: outbox waiting, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_waiting}} ON {{outbox}}
  (destination, {{bucket}}, next_attempt_at_utc)
  WHERE state < 2 AND next_attempt_at_utc IS NOT NULL AND NOT parked;

-- step: outbox blocking, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_blocking}} ON {{outbox}}
  (destination, partition_key, sequence)
  WHERE partition_key IS NOT NULL AND (parked OR blocks_key OR (state < 2 AND next_attempt_at_utc IS NOT NULL));

-- step: inbox key order, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_key}} ON {{inbox}}
  (consumer, source, partition_key, sequence)
  WHERE partition_key IS NOT NULL AND (processed_at_utc IS NULL OR blocks_key);

-- step: rights
-- Logins that were set up for 0.1.0 lack three rights. A right that only that kind of function has identifies them.
DO $relaybox$
DECLARE
  statement text;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '{{outbox_literal}}'::regclass AND attname = 'held') THEN RETURN; END IF;
  FOR statement IN
    SELECT DISTINCT format('GRANT %s TO %s', gains, CASE WHEN grantee = 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
    FROM (VALUES
      ('UPDATE', '{{outbox_literal}}', 'SELECT ON SEQUENCE {{outbox_sequence_literal}}'),
      ('INSERT', '{{inbox_literal}}', 'SELECT ON SEQUENCE {{inbox_sequence_literal}}'),
      ('INSERT', '{{receipts_literal}}', 'SELECT, INSERT, UPDATE ON TABLE {{workers_literal}}')
    ) AS rule (has, on_table, gains)
    JOIN pg_class ON oid = on_table::regclass CROSS JOIN aclexplode(relacl)
    WHERE privilege_type = has
  LOOP
    EXECUTE statement;
  END LOOP;
END $relaybox$;
