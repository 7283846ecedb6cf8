-- step: inbox sender id, concurrently
-- Finds a row that is stored under another id than its sender's, as a CloudEvent is. That id may have any length.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_sender}} ON {{inbox}}
  (hashtextextended(headers ->> 'relaybox-id'::text, 0::bigint))
  WHERE headers ? 'relaybox-id'::text;

-- step: archive identity, concurrently
-- An id can be added again once its row is archived, so the id alone is not unique here.
CREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS {{archive_index_identity}} ON {{outbox_archive}} (id, processed_at_utc);

-- step: archive key, in batches
-- Logical replication needs a primary key. The check proves NOT NULL under a weak lock, so the key needs no scan.
DO $relaybox$ BEGIN
  SET LOCAL search_path = pg_catalog, pg_temp;
  IF EXISTS (SELECT FROM pg_index JOIN pg_class ON oid = indrelid
    WHERE indrelid = '{{outbox_archive_literal}}'::regclass AND (indisprimary OR relkind = 'p')) THEN RETURN; END IF;
  SET LOCAL lock_timeout = 2000;
  ALTER TABLE {{outbox_archive}} DROP CONSTRAINT IF EXISTS relaybox_ended,
    ADD CONSTRAINT relaybox_ended CHECK (processed_at_utc IS NOT NULL) NOT VALID;
  COMMIT;
  ALTER TABLE {{outbox_archive}} VALIDATE CONSTRAINT relaybox_ended;
  COMMIT;
  SET LOCAL lock_timeout = 2000;
  ALTER TABLE {{outbox_archive}} ADD PRIMARY KEY USING INDEX {{archive_index_identity}};
  ALTER TABLE {{outbox_archive}} DROP CONSTRAINT relaybox_ended;
END $relaybox$;
