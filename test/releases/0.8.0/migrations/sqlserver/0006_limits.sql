-- step: inbox lane limits
-- A handler's `Throttled` holds the type until ThrottledUntilUtc. StartLog has the recent starts of a type with a `rate`.
IF COL_LENGTH({{inbox_lanes_literal}}, N'ThrottledUntilUtc') IS NULL ALTER TABLE {{inbox_lanes}} ADD [ThrottledUntilUtc] DATETIMEOFFSET NULL;
IF COL_LENGTH({{inbox_lanes_literal}}, N'ThrottledReason') IS NULL ALTER TABLE {{inbox_lanes}} ADD [ThrottledReason] NVARCHAR(MAX) NULL;
IF COL_LENGTH({{inbox_lanes_literal}}, N'StartLog') IS NULL ALTER TABLE {{inbox_lanes}} ADD [StartLog] NVARCHAR(MAX) NULL;
