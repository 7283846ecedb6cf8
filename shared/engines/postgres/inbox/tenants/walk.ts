/** The two statements that walk the ring: for whose turn it is, and for when the next one is. */
import { type Placeholders, statement } from '../../driver/statement.ts';
import type { Names } from '../../names.ts';
import { inLane, LANE, laneIsActive } from '../lanes.ts';
import { joinLimits } from './limits.ts';
import { DUE_AT, HASH, hashOf, isFree, keyQueue, type Lane, type Queue, ring, rowQueue } from './ring.ts';

/** `TenantStatements.walkTenants`. */
export const walkTenants = statement({
  parameters: [...LANE, 'rows', 'keys', 'count', 'maxPerTenant'],
  prepared: true,
  sql(names, $, probing: boolean) {
    const max = `${$.maxPerTenant}::int`;
    const waiting = (queue: Queue, start: string, keyed: boolean): string => `(
  SELECT w.tenant, ${keyed} AS keyed, CASE WHEN w.tenant IS NOT NULL THEN coalesce(room, ${max})::int END AS room
  FROM (${ring(queue, hashOf(start), isFree(queue))}) AS w
  ${joinLimits(names, $, max)}
  WHERE ${laneIsActive(names, $, probing)} AND coalesce(room > 0, true) LIMIT ${$.count}::bigint
)`;
    return `
${waiting(rowQueue(names, $), $.rows, false)} UNION ALL ${waiting(keyQueue(names, $), $.keys, true)}`;
  },
});

/**
 * When a claim could take an entry of each tenant that has a due one, and then when the first later entry is due. A tenant
 * without room answers with the end of its hold or of its first lease, so its backlog costs nothing.
 */
function turnTimes(names: Names, $: Lane & Placeholders<'maxPerTenant'>, queue: Queue): string {
  const { entries, sequence, leasedUntil } = queue;
  const own = `FROM ${entries} AND ${HASH} = w.hash AND ${DUE_AT} <= now()`;
  return `
  SELECT CASE WHEN room <= 0 THEN room_at ELSE coalesce(
    (SELECT now() ${own} AND ${isFree(queue)} ORDER BY ${DUE_AT} DESC, ${sequence} DESC LIMIT 1),
    (SELECT min(${leasedUntil}) ${own})) END
  FROM (${ring(queue, '0')}) AS w
  ${joinLimits(names, $, `${$.maxPerTenant}::int`)}
  UNION ALL (SELECT next_attempt_at_utc FROM ${entries} AND next_attempt_at_utc > now() ORDER BY 1 LIMIT 1)`;
}

/**
 * `TenantStatements.secondsToNextTurn`. A CTE is read only as far as needed, so the first tenant that may start ends the
 * search. Subtracting from infinity is an error before PostgreSQL 17.
 */
export const nextTurn = statement({
  parameters: [...LANE, 'maxPerTenant'],
  prepared: true,
  sql: (names, $) => `
WITH times (at) AS (${turnTimes(names, $, rowQueue(names, $))}
  UNION ALL${turnTimes(names, $, keyQueue(names, $))}
)
SELECT CASE WHEN ${laneIsActive(names, $, false)} AND EXISTS (SELECT FROM ${names.tenants} WHERE ${inLane($)})
  THEN date_part('epoch', coalesce((SELECT at FROM times WHERE at = now() LIMIT 1), (SELECT min(at) FROM times WHERE at < 'infinity')) - now())
  ELSE 0 END AS seconds`,
});
