-- A schedule becomes one row that is changed in place. The rows keep their form, so no step changes them.

-- step: relaybox_schedule_save, routine 7e02a469

-- step: relaybox_inbox_add, routine 514dc12f

-- step: relaybox_inbox_cancel, routine f6bfc0b9

-- step: relaybox_inbox_get, routine b6fce9f3

-- step: inbox broken, concurrently
-- Finds the broken schedules among many that work.
CREATE INDEX CONCURRENTLY IF NOT EXISTS {{inbox_index_broken}} ON {{inbox}} (consumer, message_type)
  WHERE processed_at_utc IS NULL AND last_error IS NOT NULL AND source::text ~~ 'relaybox-job:relaybox.schedule:%'::text;
