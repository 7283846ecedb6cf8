/** The questions of `status` about tenants. They read the indexes by tenant, as a claim does. */
import { statement } from '../driver/statement.ts';
import { inLane } from '../inbox/lanes.ts';
import { listedLeases } from '../inbox/tenants/limits.ts';
import { DUE_AT, HASH, hashOf, isFree, keyQueue, type Queue, ring, rowQueue } from '../inbox/tenants/ring.ts';
import { iso } from '../sql.ts';
import { free, ofHead } from './inbox-status.ts';
import { age } from './shared.ts';
import { givenQueues, givenTypes, LANE_OF_QUEUE, TYPES } from './status-parts.ts';

/** `Operations.dueQueues`. */
export const dueQueues = statement({
  parameters: [...TYPES, 'most'],
  sql(names, $) {
    const lane = { consumer: 'l.consumer', messageType: 'l.message_type' };
    const walk = (queue: Queue): string => `(SELECT tenant FROM (${ring(queue, '0')}) AS w LIMIT ${$.most})`;
    return `
SELECT l.consumer, l.message_type, found.tenant FROM ${givenTypes($)} CROSS JOIN LATERAL (
  ${walk(rowQueue(names, lane))}
  UNION ${walk(keyQueue(names, lane))}
) AS found`;
  },
});

/** Since when the first ready entry of the queue `g` has been due, and the first that has waited. `created` is about the entry `e`. */
function fronts({ entries, sequence }: Queue, unleased: string, created: string): string {
  const first = (since: string, due: string): string => `(SELECT ${since} FROM (
    SELECT * FROM ${entries} AND ${HASH} = ${hashOf('g.tenant')} AND ${due} AND ${unleased} ORDER BY ${DUE_AT}, ${sequence} LIMIT 1) AS e)`;
  return `${first(created, `${DUE_AT} = '-infinity'`)},
  ${first('e.next_attempt_at_utc', `${DUE_AT} > '-infinity' AND ${DUE_AT} <= now()`)}`;
}

/** `Operations.queueFigures`. `OFFSET 0` keeps the planner from repeating the seeks for each use of their result. */
export const queueFigures = statement({
  parameters: ['queues'],
  sql(names, $) {
    const [rows, keys] = [rowQueue(names, LANE_OF_QUEUE), keyQueue(names, LANE_OF_QUEUE)];
    return `
SELECT g.consumer, g.message_type, g.tenant, ${age('front.since')} AS oldest_due_seconds, limits.*
FROM ${givenQueues($)} CROSS JOIN LATERAL (
  SELECT least(${fronts(rows, free, 'e.created_at_utc')},
  ${fronts(keys, isFree(keys), ofHead(names, 'e'))}) AS since OFFSET 0
) AS front LEFT JOIN LATERAL (
  SELECT CASE WHEN t.held_until_utc > now() THEN ${iso('t.held_until_utc')} END AS held_until,
    (SELECT count(until) FROM ${listedLeases(names)}) >= t.max_running AS at_cap,
    ${age('t.held_until_utc')} AS since_hold_seconds, ${age('t.capped_at_utc')} AS since_cap_seconds
  FROM ${names.tenants} AS t WHERE ${inLane(LANE_OF_QUEUE)} AND t.tenant::text = g.tenant LIMIT 1
) AS limits ON true`;
  },
});
