-- Saves one schedule for `relaybox_inbox_add`, which has locked its key and drawn its sequence. Only that procedure calls
-- it, so no login needs the right to. A worker's move is in shared/inbox/store/move.ts.
--
-- It sets @outcome to `added` if it has changed the key's schedule in place, and to `skipped` if it has left it alone. @id
-- is then that schedule's id, if it has one. Otherwise @outcome is null, and the caller stores a new row with @headers.
-- @inReplay and @takesIds are unused. The add passes them, because it calls the previous text until this one's step has run.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_schedule_save] @key BINARY(32), @sequence BIGINT, @payload NVARCHAR(MAX),
  @correlationId NVARCHAR(200), @job NVARCHAR(20), @inReplay BIT, @takesIds BIT, @headers NVARCHAR(MAX) OUTPUT,
  @outcome NVARCHAR(20) OUTPUT, @id UNIQUEIDENTIFIER OUTPUT
AS
BEGIN
  SET NOCOUNT ON;
  DECLARE @stored UNIQUEIDENTIFIER, @due DATETIMEOFFSET, @failed BIT, @old NVARCHAR(MAX),
    @progress NVARCHAR(4000), @now DATETIMEOFFSET, @owes BIT;
  SELECT @outcome = NULL, @id = NULL;
  -- The index and the row are read in separate statements, because a lookup could deadlock with a mark.
  SELECT TOP (1) @stored = i.[Id] FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, INDEX({{inbox_index_key}}), FORCESEEK)
  WHERE i.[PartitionKey] IS NOT NULL AND i.[ProcessedAtUtc] IS NULL AND i.[KeyDigest] = @key ORDER BY i.[Sequence] DESC;
  SELECT @due = i.[NextAttemptAtUtc], @failed = IIF(i.[LastError] IS NULL, 0, 1),
    @old = CASE WHEN ISJSON(i.[Headers]) = 1 THEN i.[Headers] END
  FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @stored;
  -- A time that came between two readings of the clock would be neither owed nor later than the save.
  SET @now = TODATETIMEOFFSET(SYSUTCDATETIME(), 0);
  SET @progress = JSON_VALUE(@old, '$."relaybox-schedule"');
  -- STORED BY 0.19.0: its cancel has marked a claimed schedule as `ended`.
  IF @progress = N'ended' SET @stored = NULL;
  IF @stored IS NULL
  BEGIN
    -- A replay starts no schedule. It may have been cancelled since the replayed message.
    IF @job = N'yields' SET @outcome = N'skipped';
    RETURN;
  END;
  -- JSON_MODIFY leaves a null out.
  IF @job = N'replaces' SET @headers = JSON_MODIFY(ISNULL(@headers, N'{}'), '$."relaybox-schedule"', @progress);
  -- STORED BY 0.19.0: its operator has asked for a run now.
  IF @job = N'replaces' SET @headers = JSON_MODIFY(@headers, '$."relaybox-run-now"', JSON_VALUE(@old, '$."relaybox-run-now"'));
  SET @id = @stored;

  -- A replay changes no schedule either.
  SET @outcome = IIF(@job = N'yields', N'skipped', N'added');
  IF @outcome = N'skipped' RETURN;
  -- If its time has come, or its last try has failed, it keeps its planned time and the time of its earlier save.
  SET @owes = IIF(ISNULL(@due, @now) <= @now OR @failed = 1, 1, 0);
  IF @owes = 1 SET @headers = JSON_MODIFY(@headers, '$."relaybox-scheduled-at"', JSON_VALUE(@old, '$."relaybox-scheduled-at"'));
  -- It becomes due, so that a worker plans it by the new payload. A worker that has claimed it keeps its lease, or a key
  -- that is saved all day would never run. The new sequence tells that worker of the save.
  UPDATE i SET [Payload] = @payload, [CorrelationId] = @correlationId, [Headers] = @headers, [Sequence] = @sequence,
    [NextAttemptAtUtc] = IIF(ISNULL(@due, i.[CreatedAtUtc]) < @now, ISNULL(@due, i.[CreatedAtUtc]), @now),
    [CreatedAtUtc] = IIF(@owes = 1, i.[CreatedAtUtc], @now)
  FROM {{inbox}} AS i WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE i.[Id] = @stored;
END;
