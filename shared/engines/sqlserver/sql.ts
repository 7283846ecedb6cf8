import { defaults } from '../../core/defaults.ts';
import { ADDED_BY, ADDED_LATE, JOB_SOURCE_PREFIX } from '../../message/job-key.ts';

/** The collation of our own text columns. It compares code points, but still ignores trailing spaces. */
export const BINARY = 'Latin1_General_100_BIN2';

/** All buckets, as the derived table `n ([Bucket])`. */
export const BUCKETS = `(VALUES ${Array.from({ length: defaults.buckets }, (_, bucket) => `(${bucket})`).join(', ')}) AS n ([Bucket])`;

/** The server's time at the start of the statement, in UTC. It does not advance while the statement waits for a lock. */
export const now = 'TODATETIMEOFFSET(SYSUTCDATETIME(), 0)';

/** The same, in milliseconds since 1970. */
export const nowMs = "DATEDIFF_BIG(millisecond, CONVERT(DATETIME2, '1970-01-01'), SYSUTCDATETIME())";

/** Reads the clock once for all of these statements. That also shortens a text, and 16 KB pin a connection of RDS Proxy. */
export function atOneTime(statements: string): string {
  return `
DECLARE @now DATETIMEOFFSET = ${now};${statements.replaceAll(now, '@now')}`;
}

/** The earliest instant. A lease that ends then is free. */
export const never = "CONVERT(DATETIMEOFFSET, '0001-01-01T00:00:00+00:00')";

/** `ms` milliseconds from now. DATEADD takes an INT, which holds only 24 days of milliseconds, so seconds are added first. */
export function later(ms: string): string {
  const whole = `CONVERT(BIGINT, ${ms})`;
  return `DATEADD(millisecond, CONVERT(INT, ${whole} % 1000), DATEADD(second, CONVERT(INT, ${whole} / 1000), ${now}))`;
}

/** An instant as ISO 8601 text. Truncates to milliseconds, because rounding .NET's `MaxValue` would overflow. */
export function iso(column: string): string {
  return `(REPLACE(LEFT(CONVERT(NVARCHAR(27), CONVERT(DATETIME2(7), SWITCHOFFSET(${column}, '+00:00')), 121), 23), N' ', N'T') + N'Z')`;
}

/** Increments a counter, stopping at the largest INT. An overflow in one row would fail its whole batch. */
export function oneMore(counter: string): string {
  return `CASE WHEN ISNULL(${counter}, 0) < 2147483647 THEN ISNULL(${counter}, 0) + 1 ELSE 2147483647 END`;
}

/** An id in lower case. SQL Server prints it in capitals. */
export function idText(column: string): string {
  return `LOWER(CONVERT(NVARCHAR(36), ${column}))`;
}

/** A JSON array of ids, as the table `d ([id])`. */
export function idsOf(parameter: string): string {
  return `OPENJSON(${parameter}) WITH ([id] UNIQUEIDENTIFIER '$') AS d`;
}

/** A JSON array of buckets, as a subquery. */
export function bucketsIn(parameter: string): string {
  return `(SELECT CONVERT(TINYINT, [value]) FROM OPENJSON(${parameter}))`;
}

/** Whether an operator has paused the lane. `alias` is either table of lanes. */
export function paused(alias: string): string {
  return `(${alias}.[PausedAtUtc] IS NOT NULL AND (${alias}.[PausedUntilUtc] IS NULL OR ${alias}.[PausedUntilUtc] > ${now}))`;
}

/** Runs statements in one transaction that any error rolls back. `SET XACT_ABORT` would do the same, but pins RDS Proxy. */
export function atomically(statements: string): string {
  return `
BEGIN TRY
BEGIN TRANSACTION;${statements}
COMMIT TRANSACTION;
END TRY
BEGIN CATCH
  IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION;
  THROW;
END CATCH;`;
}

/**
 * Ends a batch at its first error, and leaves the transaction to its owner. A lock timeout ends only its own statement, so
 * the batch would go on to wait for every other lock, until the request timed out and looked like an outage.
 */
export function untilError(statements: string): string {
  return `
BEGIN TRY
${statements.trimStart()}
END TRY
BEGIN CATCH
  THROW;
END CATCH;`;
}

/**
 * Runs `body` for each value in a table variable's `column`, in ascending order, with the value in `variable`. Use it
 * to take locks in order: a join promises no order, because the server may prefetch or reorder its lookups.
 */
export function ascending(
  table: string,
  column: string,
  variable: string,
  body: string,
  type = 'BINARY(32)',
): string {
  const next = `SELECT MIN(a.[${column}]) FROM ${table} AS a`;
  return `
DECLARE ${variable} ${type} = (${next});
WHILE ${variable} IS NOT NULL
BEGIN${body}
  SET ${variable} = (${next} WHERE a.[${column}] > ${variable});
END;`;
}

/** Runs `body` for each destination in the JSON array `@p1`. `@lane` takes the collation of the column it meets, so it can seek. */
export function eachDestination(body: string): string {
  return `
DECLARE @place INT = -1, @lane NVARCHAR(300);
WHILE 1 = 1
BEGIN
  SET @place += 1;
  SET @lane = (SELECT j.[value] FROM OPENJSON(@p1) AS j WHERE CONVERT(INT, j.[key]) = @place);
  IF @lane IS NULL BREAK;${body}
END;`;
}

/** Inserts `row` unless its key, the first column, exists. The range lock stops two sessions from both inserting it. */
export function insertMissing(table: string, row: Record<string, string>): string {
  const [columns, values] = [Object.keys(row), Object.values(row)];
  return `
INSERT INTO ${table} ([${columns.join('], [')}]) SELECT ${values.join(', ')}
WHERE NOT EXISTS (SELECT 1 FROM ${table} AS x WITH (UPDLOCK, HOLDLOCK, ROWLOCK) WHERE x.[${columns[0]}] = ${values[0]});`;
}

/** Not leased. That includes a row another program marked Processing without a lease, which would otherwise be stuck. */
export function free(alias: string): string {
  return `(${alias}.[State] = 0 OR (${alias}.[State] = 1 AND (${alias}.[LockedUntilUtc] IS NULL OR ${alias}.[LockedUntilUtc] <= ${now})))`;
}

/** The inbox row is a job with a `jobKey`. */
export function isKeyedJob(alias: string): string {
  return `${alias}.[Source] LIKE N'${JOB_SOURCE_PREFIX}%'`;
}

/**
 * No worker has claimed this keyed job, so it may be replaced or cancelled. Any other may have called a provider under its
 * id. A refunded attempt leaves an error or a history, and a release leaves a start time.
 */
export function isUnclaimed(alias: string): string {
  return `(${alias}.[State] = 0 AND ${alias}.[LastError] IS NULL AND ${alias}.[Attempts] IS NULL
    AND ${alias}.[AttemptStartedAtUtc] IS NULL AND ISNULL(${alias}.[Replays], 0) = 0)`;
}

/**
 * A replay may remove this keyed job, because one of its messages or an earlier one has added it. A message that ran late,
 * as after a delay, is as early as its job. The table `@replayed` has the messages' sequences, and `@replayOf` the lowest.
 */
export function replayMayRemove(alias: string): string {
  const header = (name: string): string =>
    `JSON_VALUE(CASE WHEN ISJSON(${alias}.[Headers]) = 1 THEN ${alias}.[Headers] END, '$."${name}"')`;
  const addedBy = `TRY_CONVERT(BIGINT, ${header(ADDED_BY)})`;
  return `(${addedBy} IN (SELECT p.[Sequence] FROM @replayed AS p)
    OR CASE WHEN ${header(ADDED_LATE)} IS NOT NULL THEN ${alias}.[Sequence] ELSE ${addedBy} END < @replayOf)`;
}
