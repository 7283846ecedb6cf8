/** Maintenance deletes a tenant's row once it has no hold, no live lease and no due message. */
import type { IdleTenants } from '../../../operations/changing/repairs.ts';
import { rowsOf } from '../../../operations/port/rows.ts';
import { pageKeys } from '../../../operations/port/walk.ts';
import { digestFrom } from '../digest.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { dirty, looking, peeking, reserving, rowsIn, seek, taking } from '../hints.ts';
import { isDue, keyQueue, type Queue, rowQueue } from '../inbox/tenants/ring.ts';
import { binary, type Names, tenantDigestOf } from '../names.ts';
import { now } from '../sql.ts';
import { flag } from './shared.ts';

/**
 * A condition on the tenant's row `t`. It waits for no message. One that exists but is locked counts as live, because the
 * mark that has locked it may still roll back.
 */
function isIdle(names: Names): string {
  const isLive = `i.[LockToken] = l.[token] AND i.[State] = 1 AND i.[LockedUntilUtc] > ${now}`;
  return `(t.[HeldUntilUtc] IS NULL OR t.[HeldUntilUtc] <= ${now}) AND 0 = (
  SELECT COUNT(*) FROM OPENJSON(t.[Running]) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER) AS l
  WHERE EXISTS (SELECT 1 FROM ${names.inbox} AS i ${peeking} WHERE i.[Id] = l.[id])
    AND ISNULL((SELECT IIF(${isLive}, 1, 0) FROM ${names.inbox} AS i ${taking} WHERE i.[Id] = l.[id]), 1) = 1)
  AND ${nothingDue(names, rowQueue)}
  AND ${nothingDue(names, keyQueue)}`;
}

function nothingDue(names: Names, queue: Queue): string {
  const { row, turns } = queue;
  return `NOT EXISTS (SELECT 1 FROM ${rowsIn(names, turns, row, seek, dirty)}
    AND ${row}.[LaneDigest] = t.[LaneDigest] AND ${row}.[TenantDigest] = ${tenantDigestOf('t.[Tenant]')} AND ${isDue(queue)})`;
}

/** The rows after the lane's digest `@p1` and the tenant `@p2`. */
function page(names: Names): string {
  const lane = digestFrom('@p1');
  return `
SELECT CONVERT(NCHAR(64), t.[LaneDigest], 2) AS [lane], t.[Tenant] AS [tenant], ${flag(isIdle(names))} AS [idle]
FROM (
  SELECT TOP (${pageKeys}) * FROM ${names.tenants} AS p ${looking}
  WHERE p.[LaneDigest] > ${lane} OR (p.[LaneDigest] = ${lane} AND p.[Tenant] > @p2) ORDER BY p.[LaneDigest], p.[Tenant]
) AS t
ORDER BY t.[LaneDigest], t.[Tenant];`;
}

/** It locks a row as it reads the list of leases, and then reads the newest state of each message. */
function remove(names: Names): string {
  return `
DELETE t FROM OPENJSON(@p1) WITH ([lane] CHAR(64), [tenant] NVARCHAR(200)) AS g
INNER LOOP JOIN ${names.tenants} AS t ${reserving} ON t.[LaneDigest] = ${digestFrom('g.[lane]')} AND t.[Tenant] = ${binary('g.[tenant]')}
WHERE ${isIdle(names)};
SELECT @@ROWCOUNT AS [removed];`;
}

export function idleTenants(source: InboxDatabase, names: Names): IdleTenants {
  return {
    columns: ['lane', 'tenant'],
    page: ([lane, tenant]) => source.query(page(names), [lane || '0'.repeat(64), tenant]).then(rowsOf),
    async remove(rows) {
      const given = rows.map((row) => ({ lane: row.text('lane'), tenant: row.text('tenant') }));
      const [result] = rowsOf(await source.query(remove(names), [JSON.stringify(given)]));
      return result?.number('removed') ?? 0;
    },
  };
}
