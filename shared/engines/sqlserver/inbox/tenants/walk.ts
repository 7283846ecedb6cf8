/** The two statements that walk the ring: for whose turn it is, and for when the next one is. */
import { digestFrom } from '../../digest.ts';
import { dirty } from '../../hints.ts';
import type { Names } from '../../names.ts';
import { atOneTime, now } from '../../sql.ts';
import { FRONT_ROWS, lane, laneIsActive, secondsUntil } from '../lanes.ts';
import { limitsOf } from './limits.ts';
import { eachTenant, entriesIn, inKind, keyQueue, type Queue, rowQueue } from './ring.ts';

/** `TenantStatements.walkTenants`. The rows start above the digest `@p2`, and the keys above `@p3`. `@p4` is the count, and `@p5` the cap. */
export function walkTenants(names: Names, probing: boolean): string {
  const walk = { start: digestFrom('IIF(@keyed = 0, @p2, @p3)'), goesOn: '@found < @count', onlyFree: true };
  const listIfRoom = `
    INSERT INTO @waiting ([Keyed], [Place], [Tenant], [Room])
    SELECT @keyed, @found, @tenant, x.[Room] FROM (${limitsOf(names, 'CONVERT(INT, @p5)')}) AS x WHERE ISNULL(x.[Room], 1) > 0;
    SET @found += @@ROWCOUNT;`;
  return atOneTime(`
DECLARE @count BIGINT = CASE WHEN ${laneIsActive(names, probing)} THEN @p4 ELSE 0 END;
DECLARE @waiting TABLE ([Keyed] INT NOT NULL, [Place] INT NOT NULL, [Tenant] NVARCHAR(200) NULL, [Room] INT NULL);${eachTenant(names, walk, listIfRoom)}
SELECT w.[Tenant] AS [tenant], w.[Keyed] AS [keyed], w.[Room] AS [room] FROM @waiting AS w ORDER BY w.[Keyed], w.[Place];`);
}

const NO_TURN = "'9999-12-31'";

/**
 * `TenantStatements.secondsToNextTurn`, for the cap `@p2`. `@next` becomes the earliest time at which a claim could take an
 * entry, and the first tenant that may start now ends the search. A tenant without room answers with the end of its hold or
 * of its first lease, so its backlog costs nothing. The others answer with now, unless all the entries at their front are
 * leased.
 */
export function nextTurn(names: Names): string {
  const firstFree = (queue: Queue): string => {
    const { row, turns, sequence, leasedUntil } = queue;
    const dueAt = `${row}.[NextAttemptAtUtc]`;
    return `SELECT @at = MIN(f.[At]) FROM (SELECT TOP (${FRONT_ROWS}) IIF(${dueAt} > ${now}, ${dueAt}, ${leasedUntil}) AS [At]
      FROM ${entriesIn(names, queue, turns)} AND ${row}.[TenantDigest] = @digest ORDER BY ${dueAt}, ${sequence}) AS f`;
  };
  const firstLater = (queue: Queue): string => {
    const at = `${queue.row}.[NextAttemptAtUtc]`;
    return `SELECT TOP (1) @at = ${at} FROM ${entriesIn(names, queue, queue.waiting)} AND ${at} > ${now} ORDER BY ${at}`;
  };
  const keepEarlier = 'IF @at < @next SET @next = @at;';
  const timeOfTenant = `
    SELECT @at = IIF(x.[Room] <= 0, x.[RoomAt], NULL) FROM (${limitsOf(names, 'CONVERT(INT, @p2)')}) AS x;
    IF @at IS NULL ${inKind(firstFree)}
    ${keepEarlier}`;
  const walk = { start: '0x', goesOn: `@next > ${now}`, onlyFree: false };
  const later = [rowQueue, keyQueue].map((queue) => `\n${firstLater(queue)};\n${keepEarlier}`);
  return atOneTime(`
DECLARE @at DATETIMEOFFSET, @next DATETIMEOFFSET = ${NO_TURN};
IF NOT (${laneIsActive(names)} AND EXISTS (SELECT 1 FROM ${names.tenants} AS t ${dirty} WHERE t.[LaneDigest] = ${lane}))
  SET @next = ${now};${eachTenant(names, walk, timeOfTenant)}${later.join('')}
SELECT ${secondsUntil('@next')} AS [seconds] WHERE @next < ${NO_TURN};`);
}
