-- step: outbox failed keys, concurrently
-- Shows which `onFailedKey` a lane's Failed rows are under, without reading them all.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_failed_keys}} ON {{outbox}} (destination, blocks_key)
  WHERE state = 3 AND partition_key IS NOT NULL;

-- step: inbox failed keys, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_failed_keys}} ON {{inbox}} (consumer, message_type, blocks_key, id)
  WHERE partition_key IS NOT NULL AND processed_at_utc IS NOT NULL AND last_error IS NOT NULL;

-- step: outbox backlog, concurrently
-- For operators' lists: unfinished rows by kind and age. The predicate is one that no worker's statement implies.
-- With `state < 2`, statistics from a quiet hour could make a settle scan this index.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_backlog}} ON {{outbox}}
  (destination, (CASE WHEN parked THEN 2 WHEN next_attempt_at_utc IS NULL THEN 0 ELSE 1 END), created_at_utc, id)
  WHERE CASE WHEN state < 2 THEN 1 ELSE 0 END = 1;

-- step: inbox backlog, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_backlog}} ON {{inbox}}
  (consumer, message_type, (CASE WHEN partition_key IS NOT NULL THEN 2 WHEN next_attempt_at_utc IS NULL THEN 0 ELSE 1 END), created_at_utc, id)
  WHERE CASE WHEN processed_at_utc IS NULL THEN 1 ELSE 0 END = 1;

-- step: outbox fill factor
-- No update of an outbox row is heap-only, so half of each page stayed empty for good. Room for one more row still lets
-- most settles stay on their page, where the log records only the change. The inbox's claims need their 50.
ALTER TABLE {{outbox}} SET (fillfactor = 85);
