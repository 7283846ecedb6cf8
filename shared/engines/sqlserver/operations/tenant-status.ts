/** The questions of `status` about tenants. They read the indexes by tenant, as a claim does. */
import { besides, peeking, taking } from '../hints.ts';
import { eachTenant } from '../inbox/tenants/ring.ts';
import { binary, type Names } from '../names.ts';
import { atOneTime, BINARY, free, iso, now } from '../sql.ts';
import { freeKey, ofHead } from './inbox-status.ts';
import { age, flag } from './shared.ts';
import { givenQueues, ofQueue } from './status-parts.ts';

/** `Operations.dueQueues`, for the lane in `@p1` to `@p3`, and `@p4` tenants of each kind. */
export function dueQueues(names: Names): string {
  const list = `
    INSERT INTO @due ([Tenant]) VALUES (@tenant);
    SET @found += 1;`;
  return atOneTime(`
DECLARE @due TABLE ([Tenant] NVARCHAR(200) COLLATE ${BINARY} NULL);${eachTenant(names, { start: '0x', goesOn: '@found < @p4', onlyFree: false }, list)}
SELECT @p2 AS [consumer], @p3 AS [message_type], d.[Tenant] AS [tenant] FROM @due AS d GROUP BY d.[Tenant];`);
}

/** Since when the first ready entry of a queue has been due, and the first that has waited. */
function fronts(entries: string, sequence: string, created: string): string {
  const first = (since: string, due: string): string =>
    `SELECT * FROM (SELECT TOP (1) ${since} AS [Since] FROM ${entries} AND i.[NextAttemptAtUtc] ${due} ORDER BY i.[NextAttemptAtUtc], ${sequence}) AS s`;
  return `${first(created, 'IS NULL')}
  UNION ALL ${first('i.[NextAttemptAtUtc]', `<= ${now}`)}`;
}

/**
 * `Operations.queueFigures`. It waits for no lock. While an admission has locked a tenant's row, its times are read but its
 * leases are not, and the time at which it reached its cap stands in for those.
 */
export function queueFigures(names: Names): string {
  const tenantRow = (alias: string, hint: string): string =>
    `${names.tenants} AS ${alias} ${hint} WHERE ${alias}.[LaneDigest] = g.[LaneDigest] AND ${alias}.[Tenant] = ${binary('g.[Tenant]')}`;
  return atOneTime(`${givenQueues}
SELECT g.[Consumer] AS [consumer], g.[MessageType] AS [message_type], g.[Tenant] AS [tenant], ${age('front.[Since]')} AS [oldest_due_seconds],
  CASE WHEN limits.[HeldUntilUtc] > ${now} THEN ${iso('limits.[HeldUntilUtc]')} END AS [held_until],
  ${flag('leases.[Running] >= limits.[MaxRunning]')} AS [at_cap],
  ${age('limits.[HeldUntilUtc]')} AS [since_hold_seconds], ${age('limits.[CappedAtUtc]')} AS [since_cap_seconds]
FROM @queues AS g CROSS APPLY (SELECT MIN(f.[Since]) AS [Since] FROM (
  ${fronts(`${ofQueue(names, 'inbox_index_turns')} AND ${free('i')}`, 'i.[Sequence]', 'i.[CreatedAtUtc]')}
  UNION ALL ${fronts(`${ofQueue(names, 'keys_index_turns')} AND ${freeKey}`, 'i.[HeadSequence]', ofHead(names))}
) AS f) AS front
OUTER APPLY (SELECT TOP (1) t.[HeldUntilUtc], t.[CappedAtUtc], t.[MaxRunning] FROM ${tenantRow('t', peeking)}) AS limits
CROSS APPLY (
  SELECT COUNT(*) AS [Running] FROM (SELECT u.[Running] FROM ${tenantRow('u', taking)}) AS o
  CROSS APPLY OPENJSON(o.[Running]) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER) AS listed
  INNER LOOP JOIN ${names.inbox} AS m ${peeking} ON m.[Id] = listed.[id]
  WHERE ${besides(`m.[LockToken] = listed.[token] AND m.[State] = 1 AND m.[LockedUntilUtc] > ${now}`)}
) AS leases;`);
}
