-- step: inbox lane limits
-- A handler's `Throttled` holds the type until throttled_until_utc. start_log has the recent starts of a type with a `rate`.
ALTER TABLE {{schema}}.inbox_lanes
  ADD COLUMN IF NOT EXISTS throttled_until_utc timestamptz NULL,
  ADD COLUMN IF NOT EXISTS throttled_reason    text        NULL,
  ADD COLUMN IF NOT EXISTS start_log           text        NULL;
