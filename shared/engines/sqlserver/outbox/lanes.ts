import { defaults } from '../../../core/defaults.ts';
import type { OnOwners, Owner } from '../../../core/owners.ts';
import type { OutboxLanes } from '../../../outbox/store/on-engine.ts';
import { laneSurvey } from '../../../outbox/store/rows.ts';
import { workerCycleSql } from '../cycles.ts';
import type { Database } from '../driver/database.ts';
import { committed, looking, seek, taking, writing } from '../hints.ts';
import { ownerValues, recordOwner } from '../lane-owners.ts';
import type { Names } from '../names.ts';
import { addSql, insertRows } from '../producer.ts';
import {
  atomically,
  BINARY,
  BUCKETS,
  bucketsIn,
  eachDestination,
  insertMissing,
  later,
  now,
  paused,
} from '../sql.ts';
import { heldLeases, leaseValues } from './fence.ts';
import { failedKeyedRows, leased, someDue, unclaimed } from './predicates.ts';

/**
 * Runs `body` for each lane with unfinished, unparked rows, with the lane in `@lane`. Each step is one seek, where DISTINCT
 * would read every row. A variable also takes the collation of the column it meets, which may not be ours.
 */
function eachLane(names: Names, body: string): string {
  const first = (state: number): string =>
    `SELECT * FROM (SELECT TOP (1) o.[Destination] FROM ${names.outbox} AS o ${seek(looking, names, 'outbox_index_due', '[Parked], [State], [Destination]')}
    WHERE o.[Parked] = 0 AND o.[State] = ${state} AND o.[Destination] > @lane ORDER BY o.[Destination]) AS s${state}`;
  return `
DECLARE @lane NVARCHAR(300) = N'', @next NVARCHAR(300);
WHILE 1 = 1
BEGIN
  SELECT @next = MIN(f.[Destination]) FROM (
    ${first(0)}
    UNION ALL
    ${first(1)}
  ) AS f;
  IF @next IS NULL BREAK;
  SET @lane = @next;
${body}
END;`;
}

const someBucketDue = (names: Names): string =>
  `EXISTS (SELECT 1 FROM ${BUCKETS} WHERE ${someDue(names, '@lane', 'n.[Bucket]')})`;

/** The end of a pause that has no end. */
const forever = "CONVERT(DATETIMEOFFSET, '9999-12-31T23:59:59+00:00')";

/**
 * Each lane's state, and the seconds until its next retry or the end of a lease, another program's claim or a pause. The
 * seconds only time a wake, so it reads the leases dirty rather than wait for other relays' settles. With `@p1`, it also
 * lists the policies of keyed Failed rows.
 */
function surveySql(names: Names): string {
  const row = `FROM ${names.outbox} AS o ${seek(looking, names, 'outbox_index_due', '[Parked], [State], [Destination]')} WHERE o.[Parked] = 0 AND o.[Destination] = @lane`;
  return `
DECLARE @now DATETIMEOFFSET = ${now}, @closed DATETIMEOFFSET, @due BIT;
DECLARE @facts TABLE ([Destination] NVARCHAR(300) COLLATE ${BINARY} NOT NULL, [State] NVARCHAR(10) NULL, [At] DATETIMEOFFSET NULL, [Blocks] INT NULL);${eachLane(
    names,
    `  SET @closed = NULL;
  SELECT @closed = (
    SELECT MAX(m.[At]) FROM (VALUES (l.[UnavailableUntilUtc]), (l.[ProbeUntilUtc]),
      (CASE WHEN ${paused('l')} THEN ISNULL(l.[PausedUntilUtc], ${forever}) END)) AS m ([At]))
  FROM ${names.lanes} AS l ${committed}
  WHERE l.[Destination] = @lane AND (l.[UnavailableUntilUtc] IS NOT NULL OR ${paused('l')});
  SET @due = CASE WHEN ${someBucketDue(names)} THEN 1 ELSE 0 END;
  IF @due = 1 AND ISNULL(@closed, @now) <= @now
    INSERT INTO @facts ([Destination], [State]) VALUES (@lane, IIF(@closed IS NULL, N'ready', N'probe'));
  INSERT INTO @facts ([Destination], [At])
  SELECT @lane, (SELECT MAX(v.[At]) FROM (VALUES (m.[At]), (@closed), (@now)) AS v ([At]))
  FROM (
    SELECT CASE WHEN ${leased('b', 'w.[At]')} THEN b.[LockedUntilUtc] ELSE w.[At] END AS [At]
    FROM ${BUCKETS}
    CROSS APPLY (SELECT TOP (1) o.[NextAttemptAtUtc] AS [At] ${row} AND o.[State] = 0 AND o.[Bucket] = n.[Bucket]
      AND o.[NextAttemptAtUtc] IS NOT NULL ORDER BY o.[NextAttemptAtUtc]) AS w
    LEFT JOIN ${names.leases} AS b WITH (READUNCOMMITTED, FORCESEEK) ON b.[Destination] = @lane AND b.[Bucket] = n.[Bucket]
    UNION ALL
    SELECT b.[LockedUntilUtc] FROM ${names.leases} AS b WITH (READUNCOMMITTED, FORCESEEK)
    WHERE b.[Destination] = @lane AND ${leased('b', '@now')} AND EXISTS (
      SELECT 1 ${row} AND o.[State] = 0 AND o.[Bucket] = b.[Bucket] AND o.[NextAttemptAtUtc] IS NULL)
    UNION ALL
    SELECT o.[LockedUntilUtc] ${row} AND o.[State] = 1 AND NOT ${unclaimed('o')}
    UNION ALL
    SELECT @closed WHERE @closed IS NOT NULL AND @due = 1
  ) AS m;`,
  )}
IF @p1 = 1
  INSERT INTO @facts ([Destination], [Blocks])
  SELECT DISTINCT o.[Destination], o.[BlocksKey] FROM ${failedKeyedRows(names)};
SELECT f.[Destination] AS [destination], ISNULL(MAX(f.[State]), N'idle') AS [state], MAX(f.[Blocks]) AS [block], 1 - MIN(f.[Blocks]) AS [skip],
  DATEDIFF_BIG(millisecond, @now, MIN(IIF(f.[At] < ${forever}, f.[At], NULL))) / 1000.0 AS [seconds]
FROM @facts AS f GROUP BY f.[Destination] ORDER BY f.[Destination];`;
}

/**
 * Creates the missing lease rows of lane `@p1`, and returns how many were missing. Every relay that finds no free bucket
 * runs this, so it counts without locks first: locking all 64 rows would queue the lane's settles behind its slowest one.
 */
function leaseRowsSql(names: Names): string {
  return `
DECLARE @missing INT = ${defaults.buckets} - (SELECT COUNT(*) FROM ${names.leases} AS l WITH (READUNCOMMITTED, FORCESEEK) WHERE l.[Destination] = @p1);
IF @missing > 0
  INSERT INTO ${names.leases} ([Destination], [Bucket])
  SELECT @p1, n.[Bucket] FROM ${BUCKETS}
  WHERE NOT EXISTS (
    SELECT 1 FROM ${names.leases} AS l WITH (UPDLOCK, HOLDLOCK, ROWLOCK) WHERE l.[Destination] = @p1 AND l.[Bucket] = n.[Bucket]);
SELECT @missing AS [made];`;
}

/**
 * Leases up to `@p2` free buckets of lane `@p1`, least recently leased first: those with due rows, or those listed in `@p5`.
 * A release that is dated in the future came before the clock stepped back. It sorts first, or busy buckets would starve it.
 *
 * It lists the candidates without keeping locks, then takes them one at a time until it has enough. UPDLOCK under the sort
 * would lock every free bucket, and a second relay would get none. So would choosing only `@p2`: both would choose the same.
 */
function leaseSql(names: Names, options: { readonly named: boolean }): string {
  const wanted = options.named ? `c.[Bucket] IN ${bucketsIn('@p5')}` : someDue(names, '@p1', 'c.[Bucket]');
  return `
DECLARE @free TABLE ([Place] INT NOT NULL PRIMARY KEY, [Bucket] TINYINT NOT NULL);
INSERT INTO @free ([Place], [Bucket])
SELECT ROW_NUMBER() OVER (ORDER BY IIF(c.[LockedUntilUtc] > ${now}, 0, 1), c.[LockedUntilUtc], c.[Bucket]), c.[Bucket] FROM ${names.leases} AS c ${taking}
WHERE c.[Destination] = @p1 AND NOT ${leased('c')} AND ${wanted};
DECLARE @place INT = 0, @taken INT = 0, @bucket TINYINT;${atomically(`
WHILE @taken < @p2
BEGIN
  SET @place += 1;
  SET @bucket = (SELECT f.[Bucket] FROM @free AS f WHERE f.[Place] = @place);
  IF @bucket IS NULL BREAK;
  UPDATE l SET [LockToken] = CONVERT(UNIQUEIDENTIFIER, @p3), [LockedUntilUtc] = ${later('@p4')}
  FROM ${names.leases} AS l ${taking}
  WHERE l.[Destination] = @p1 AND l.[Bucket] = @bucket AND NOT ${leased('l')};
  IF @@ROWCOUNT = 1 SET @taken += 1;
  ELSE DELETE FROM @free WHERE [Place] = @place;
END;`)}
SELECT f.[Bucket] AS [bucket] FROM @free AS f WHERE f.[Place] <= @place;`;
}

function releaseSql(names: Names): string {
  return `UPDATE l SET [LockToken] = NULL, [LockedUntilUtc] = ${now} FROM ${heldLeases(names)};`;
}

/**
 * `@p1` destinations, `@p2` milliseconds, then the owner. It writes at most once every ten seconds, and adds those ten to
 * the time served. Each statement locks one row and commits, so two relays can't deadlock.
 */
function recordCycleSql(names: Names): string {
  const serve = `${insertMissing(names.lanes, { Destination: '@lane' })}
  UPDATE l SET [ServedUntilUtc] = DATEADD(second, 10, @until) FROM ${names.lanes} AS l ${writing}
  WHERE l.[Destination] = @lane AND ISNULL(l.[ServedUntilUtc], @until) <= @until;${recordOwner(names.lanes, 'l.[Destination] = @lane', 3)}
  SELECT @lane AS [lane], l.[Owners] AS [owners] FROM ${names.lanes} AS l ${committed} WHERE l.[Destination] = @lane;`;
  return `
DECLARE @until DATETIMEOFFSET = ${later('@p2')};${eachDestination(serve)}${workerCycleSql(names, "N'outbox-relay'")}`;
}

/** Finds due lanes and leases their buckets on SQL Server. */
export function outboxLanes(database: Database, names: Names): OutboxLanes {
  return {
    insert: (rows) => insertRows(database, atomically(addSql(names, rows)), rows),

    survey: async (request) =>
      (await database.query(surveySql(names), [request?.failedKeys ? 1 : 0])).rows.map(laneSurvey),

    async lease({ destination, limit, leaseMs, buckets }, token) {
      const values = [destination, limit, token, leaseMs, ...(buckets ? [JSON.stringify(buckets)] : [])];
      const { rows } = await database.query(leaseSql(names, { named: buckets !== undefined }), values);
      return rows.map((row) => row['bucket'] as number);
    },

    makeLeases: async (destination) =>
      Number((await database.query(leaseRowsSql(names), [destination])).rows[0]?.['made'] ?? 0),

    async release(lease) {
      await database.query(releaseSql(names), leaseValues(lease));
    },

    async recordCycle(destinations, servedSeconds, owner?: Owner, onOwners?: OnOwners) {
      const values = [JSON.stringify(destinations), servedSeconds * 1000, ...ownerValues(owner)];
      const { sets } = await database.query(recordCycleSql(names), values);
      onOwners?.(sets.flat());
    },
  };
}
