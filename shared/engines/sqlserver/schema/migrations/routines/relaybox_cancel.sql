-- `outbox.cancel`. A relay skips locked rows. So a row that is still not due once the delete has locked it has not been
-- read, and will not be until this transaction ends.
-- It checks @@ERROR, because TRY and CATCH could add error 3998 to a deadlock, and an ORM may report only the last error.
CREATE OR ALTER PROCEDURE {{schema}}.[relaybox_cancel] @id UNIQUEIDENTIFIER
AS
BEGIN
  SET NOCOUNT ON;
  IF @@TRANCOUNT = 0 THROW 51201, N'Relaybox: outbox.cancel needs a transaction', 1;
  DECLARE @outcome NVARCHAR(20) = N'unknown', @due DATETIMEOFFSET, @deleted INT, @error INT, @got INT,
    @name NVARCHAR(255) = CONCAT(N'relaybox outbox ', LOWER(CONVERT(NVARCHAR(36), @id)));
  -- The lock that `outbox.add` takes. Cancels and adds of one id take turns, even while it has no row, so the last reschedule wins.
  EXEC @got = sys.sp_getapplock @Resource = @name, @LockMode = 'Exclusive', @LockOwner = 'Transaction';
  IF @got = -3 THROW 51205, N'Relaybox: deadlock with another transaction that adds or cancels the same id. Roll back and try again', 1;
  IF @got < 0 THROW 51202, N'Relaybox: timed out waiting for another transaction that adds or cancels the same id', 1;
  SELECT @outcome = N'too-late', @due = IIF(o.[State] = 0 AND o.[RetryCount] = 0 AND o.[PartitionKey] IS NULL, o.[NextAttemptAtUtc], NULL)
  FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE o.[Id] = @id;
  IF @@ERROR <> 0 RETURN;
  IF @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0)
  BEGIN
    SAVE TRANSACTION relaybox_cancel;
    -- The CASE keeps the optimizer to the primary key.
    DELETE o FROM {{outbox}} AS o WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)
    WHERE o.[Id] = @id AND 1 = CASE WHEN o.[State] = 0 AND o.[RetryCount] = 0 AND o.[NextAttemptAtUtc] = @due THEN 1 ELSE 0 END;
    SELECT @deleted = @@ROWCOUNT, @error = @@ERROR;
    IF @error <> 0 RETURN;
    IF @deleted = 1 AND @due > TODATETIMEOFFSET(SYSUTCDATETIME(), 0) SET @outcome = N'cancelled';
    ELSE ROLLBACK TRANSACTION relaybox_cancel;
  END;
  IF @outcome = N'unknown'
  BEGIN
    SELECT @outcome = N'too-late' FROM {{outbox_archive}} AS a WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK) WHERE a.[Id] = @id;
    IF @@ERROR <> 0 RETURN;
  END;
  SELECT @outcome AS [outcome];
END;
