-- step: owners of outbox lanes
-- The deployments whose workers serve the lane, and when each first and last said so, as JSON.
IF COL_LENGTH({{lanes_literal}}, N'Owners') IS NULL ALTER TABLE {{lanes}} ADD [Owners] NVARCHAR(MAX) COLLATE Latin1_General_100_BIN2 NULL;

-- step: owners of inbox lanes
IF COL_LENGTH({{inbox_lanes_literal}}, N'Owners') IS NULL ALTER TABLE {{inbox_lanes}} ADD [Owners] NVARCHAR(MAX) COLLATE Latin1_General_100_BIN2 NULL;
