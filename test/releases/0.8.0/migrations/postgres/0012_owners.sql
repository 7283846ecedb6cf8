-- step: owners of outbox lanes
-- The deployments whose workers serve the lane, and when each first and last said so.
ALTER TABLE {{schema}}.outbox_lanes
  ADD COLUMN IF NOT EXISTS owners jsonb NULL;

-- step: owners of inbox lanes
ALTER TABLE {{schema}}.inbox_lanes
  ADD COLUMN IF NOT EXISTS owners jsonb NULL;
