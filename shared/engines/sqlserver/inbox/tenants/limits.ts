/** A tenant's hold and cap, which `RelayboxTenants` stores. */
import { besides, changing, peeking, taking, writing } from '../../hints.ts';
import type { Names } from '../../names.ts';
import { ascending, atomically, BINARY, idText, later, never, now } from '../../sql.ts';
import { lane } from '../lanes.ts';

/** The tenant's row `t`: a table with its WHERE clause. */
function tenantRow(names: Names, hint: string, tenant = '@tenant'): string {
  return `${names.tenants} AS t ${hint} WHERE t.[LaneDigest] = ${lane} AND t.[Tenant] = ${tenant}`;
}

/** The end of the tenant's last hold, or null. It sees the hold even while `admit` has locked the row. */
function heldUntil(names: Names, tenant?: string): string {
  return `(SELECT TOP (1) t.[HeldUntilUtc] FROM ${tenantRow(names, peeking, tenant)})`;
}

/** True unless the tenant is held. */
export function isNotHeld(names: Names, tenant: string): string {
  return `ISNULL(${heldUntil(names, tenant)}, ${now}) <= ${now}`;
}

/**
 * The leases that the row of `@tenant` lists and that still last, each with its end. It waits for no lock. A locked message
 * counts as leased for one more second, because its handler may have marked it and not yet committed. The lookup `e` tells
 * such a message from a deleted one. While another session has locked the tenant's row, there are none.
 */
function liveLeases(names: Names): string {
  return `SELECT g.[id], g.[token], ISNULL(m.[LockedUntilUtc], DATEADD(second, 1, ${now})) AS [Until]
  FROM (SELECT t.[Running] FROM ${tenantRow(names, taking)}) AS o
  CROSS APPLY OPENJSON(o.[Running]) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER) AS g
  INNER LOOP JOIN ${names.inbox} AS e ${peeking} ON e.[Id] = g.[id]
  LEFT LOOP JOIN ${names.inbox} AS m ${taking} ON m.[Id] = g.[id]
  WHERE m.[Id] IS NULL OR ${besides(`m.[LockToken] = g.[token] AND m.[State] = 1 AND m.[LockedUntilUtc] > ${now}`)}`;
}

/**
 * A query for one row about `@tenant`: `Room` is how many more may start, and `RoomAt` is when that grows. `Room` is null if
 * nothing limits the tenant.
 */
export function limitsOf(names: Names, max: string): string {
  return `SELECT CASE WHEN h.[Until] > ${now} THEN 0 WHEN @tenant IS NOT NULL THEN ${max} - c.[Running] END AS [Room],
  CASE WHEN h.[Until] > ${now} THEN h.[Until] ELSE c.[FirstEnd] END AS [RoomAt]
FROM (SELECT COUNT(*) AS [Running], MIN(l.[Until]) AS [FirstEnd] FROM (${liveLeases(names)}) AS l) AS c
CROSS JOIN (SELECT ${heldUntil(names)} AS [Until]) AS h`;
}

/**
 * Locks the row of `@tenant`, and adds it if it is missing. A range lock would also cover other tenants, out of order. So
 * if two sessions add one row, the second gets 2627 and retries.
 */
function lockTenant(names: Names): string {
  return `
  SELECT @locked = 1 FROM ${tenantRow(names, changing)};
  IF @@ROWCOUNT = 0 INSERT INTO ${names.tenants} ([LaneDigest], [Tenant]) VALUES (${lane}, @tenant);`;
}

/** `TenantStatements.holdTenant`, for the tenant `@p2` and `@p3` milliseconds. */
export function hold(names: Names): string {
  return atomically(`
DECLARE @locked INT, @tenant NVARCHAR(200) = @p2, @until DATETIMEOFFSET = ${later('@p3')};${lockTenant(names)}
UPDATE t SET [HeldUntilUtc] = @until FROM ${tenantRow(names, writing)} AND ISNULL(t.[HeldUntilUtc], ${never}) < @until;`);
}

/**
 * `TenantStatements.admit`, for the leases in the JSON array `@p2` and the cap `@p3`. Each tenant's row keeps its live leases,
 * and takes new ones up to the cap. All instances lock the rows in one order, and wait for nothing else, so they cannot
 * deadlock. The leases are read after the lock, in a statement of their own, so that it sees those of the last holder.
 * It notes when the cap is reached, because `status` may look between two claims.
 */
export function admit(names: Names): string {
  const tenant = `[Tenant] NVARCHAR(200) COLLATE ${BINARY} NOT NULL`;
  const lease = '[id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER';
  const admitOne = `${lockTenant(names)}
  INSERT INTO @running ([Tenant], [id], [token]) SELECT @tenant, l.[id], l.[token] FROM (${liveLeases(names)}) AS l;
  SET @room = @p3 - @@ROWCOUNT;
  IF @room > 0 INSERT INTO @running ([Tenant], [id], [token])
    SELECT TOP (@room) @tenant, w.[id], w.[token] FROM @claimed AS w WHERE w.[Tenant] = @tenant ORDER BY w.[Place];
  SET @json = (SELECT a.[id], a.[token] FROM @running AS a WHERE a.[Tenant] = @tenant FOR JSON PATH);
  SET @room = @p3 - (SELECT COUNT(*) FROM @running AS a WHERE a.[Tenant] = @tenant);
  UPDATE t SET [MaxRunning] = @p3, [Running] = @json, [CappedAtUtc] = CASE WHEN @room <= 0 THEN ${now} ELSE t.[CappedAtUtc] END
  FROM ${tenantRow(names, writing)};`;
  return `
DECLARE @locked INT, @room INT, @json NVARCHAR(MAX);
DECLARE @running TABLE (${tenant}, ${lease});
DECLARE @claimed TABLE (${tenant}, ${lease}, [Place] INT NOT NULL);
INSERT INTO @claimed ([Tenant], [id], [token], [Place]) SELECT g.[tenant], g.[id], g.[token], g.[place]
FROM OPENJSON(@p2) WITH ([tenant] NVARCHAR(200), ${lease}, [place] INT) AS g;${atomically(ascending('@claimed', 'Tenant', '@tenant', admitOne, 'NVARCHAR(200)'))}
SELECT ${idText('a.[token]')} AS [lock_token] FROM @running AS a;`;
}
