-- Indexes are built concurrently, so producers can keep inserting. That runs with the login's search path, so every
-- function and operator here must have exact argument types.
-- A row's bucket is the hash that PostgreSQL also uses for hash partitions, so it is stable across versions.

-- step: outbox ready, concurrently
-- Rows that are due, in the order they are published. A row that waits or is parked isn't in it.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_ready}} ON {{outbox}}
  (destination, {{bucket}}, sequence)
  WHERE state < 2 AND next_attempt_at_utc IS NULL AND NOT parked;

-- step: outbox waiting, concurrently
-- Rows that are delayed or wait for a retry.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_waiting}} ON {{outbox}}
  (destination, {{bucket}}, next_attempt_at_utc)
  WHERE state < 2 AND next_attempt_at_utc IS NOT NULL AND NOT parked;

-- step: outbox blocking, concurrently
-- What later rows of a key must not pass: rows that wait, are parked, or are Failed under `block`.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_blocking}} ON {{outbox}}
  (destination, partition_key, sequence)
  WHERE partition_key IS NOT NULL AND (parked OR blocks_key OR (state < 2 AND next_attempt_at_utc IS NOT NULL));

-- step: outbox claimed, concurrently
-- Rows that another program has claimed. The relay respects these claims, and never sets this state itself.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_claimed}} ON {{outbox}} (destination, locked_until_utc)
  WHERE state = 1;

-- step: outbox failed, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_failed}} ON {{outbox}} (destination, id) WHERE state = 3;

-- step: outbox ended, concurrently
-- For retention: terminal rows, oldest end first.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{outbox_index_ended}} ON {{outbox}} (processed_at_utc)
  WHERE state IN (2, 4);

-- step: inbox identity, concurrently, unless legacy identity
-- Gives each consumer its own copy of a message. Skipped while the .NET package's unique index exists, because
-- its services may name (source, external_message_id) as their conflict target.
CREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_identity}} ON {{inbox}}
  (consumer, source, external_message_id);

-- step: inbox ready, concurrently
-- Unfinished rows without a key. A claim changes no column that this index uses, so it stays heap-only.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_ready}} ON {{inbox}}
  (consumer, message_type, sequence)
  WHERE processed_at_utc IS NULL AND next_attempt_at_utc IS NULL AND partition_key IS NULL;

-- step: inbox waiting, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_waiting}} ON {{inbox}}
  (consumer, message_type, next_attempt_at_utc)
  WHERE processed_at_utc IS NULL AND next_attempt_at_utc IS NOT NULL AND partition_key IS NULL;

-- step: inbox key order, concurrently
-- A key's unfinished rows of all types in order of arrival, and the Failed rows that block it.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_key}} ON {{inbox}}
  (consumer, source, partition_key, sequence)
  WHERE partition_key IS NOT NULL AND (processed_at_utc IS NULL OR blocks_key);

-- step: inbox failed, concurrently
-- No predicate of the inbox names `state`: a claim changes it, and would then have to write every index. Failed and
-- Discarded rows are those that ended with an error. A query repeats this predicate and adds `state = 3`.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_failed}} ON {{inbox}} (consumer, message_type, id)
  WHERE processed_at_utc IS NOT NULL AND last_error IS NOT NULL;

-- step: inbox ended, concurrently
-- For retention, which adds `state IN (2, 4)` and so steps over the few that are Failed.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_ended}} ON {{inbox}} (processed_at_utc)
  WHERE processed_at_utc IS NOT NULL;

-- step: inbox keys due, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{keys_index_due}} ON {{schema}}.inbox_keys
  (consumer, head_type, head_sequence)
  WHERE NOT blocked AND next_attempt_at_utc IS NULL;

-- step: inbox keys waiting, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{keys_index_waiting}} ON {{schema}}.inbox_keys
  (consumer, head_type, next_attempt_at_utc)
  WHERE NOT blocked AND next_attempt_at_utc IS NOT NULL;

-- step: inbox receipts age, concurrently
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{receipts_index_age}} ON {{schema}}.inbox_receipts (received_at_utc);
