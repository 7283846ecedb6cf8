-- A step with a digest installs the file of its name from routines/. The digest is of that routine's code.

-- step: relaybox_add, routine 6357beb6

-- step: relaybox_cancel, routine 17bcb72e

-- step: relaybox_inbox_add, routine 59675a9d

-- step: relaybox_inbox_cancel, routine 5a3c3833

-- step: relaybox_inbox_get, routine a26ec75f

-- step: inbox jobs, concurrently
-- Finds the newest job of a `jobKey` for `inbox.get`. The index of keys has no finished rows.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_jobs}} ON {{inbox}} (consumer, source, partition_key, sequence)
  WHERE source::text ~~ 'relaybox-job:%'::text;
