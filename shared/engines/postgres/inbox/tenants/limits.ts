/** A tenant's hold and cap, which `relaybox_tenants` stores. */
import { statement } from '../../driver/statement.ts';
import type { Names } from '../../names.ts';
import { PROCESSING } from '../../sql.ts';
import { inLane, LANE } from '../lanes.ts';
import type { Lane } from './ring.ts';

/** True unless the tenant is held. Without a tenant, it reads nothing. */
export function isNotHeld(names: Names, $: Lane, tenant: string): string {
  return `(${tenant} IS NULL OR (SELECT held_until_utc > now() FROM ${names.tenants} AS t
      WHERE ${inLane($)} AND t.tenant::text = ${tenant}::text) IS NOT TRUE)`;
}

/** The leases `r` that the tenant's row `t` lists. `until` is null for those that have ended. It takes one lookup each. */
export function listedLeases(names: Names): string {
  return `(SELECT r.*, (SELECT i.locked_until_utc FROM ${names.inbox} AS i
        WHERE i.id = r.id AND i.lock_token = r.token AND i.state = ${PROCESSING} AND i.locked_until_utc > now()) AS until
      FROM unnest(t.running_ids, t.running_tokens) AS r (id, token) OFFSET 0) AS r`;
}

/**
 * Joins the tenant `w` to `room`, which is how many more may start, and to `room_at`, which is when that grows. Both are
 * null for a tenant without a row.
 */
export function joinLimits(names: Names, $: Lane, max: string): string {
  return `LEFT JOIN LATERAL (
    SELECT CASE WHEN t.held_until_utc > now() THEN 0 ELSE ${max} - running END AS room,
      CASE WHEN t.held_until_utc > now() THEN t.held_until_utc ELSE first_end END AS room_at
    FROM ${names.tenants} AS t
    CROSS JOIN LATERAL (SELECT count(until) AS running, min(until) AS first_end FROM ${listedLeases(names)}) AS leases
    WHERE ${inLane($)} AND t.tenant::text = w.tenant::text LIMIT 1
  ) AS limits ON true`;
}

/** `TenantStatements.holdTenant`. */
export const hold = statement({
  parameters: [...LANE, 'tenant', 'seconds'],
  writes: true,
  sql: (names, $) => `
INSERT INTO ${names.tenants} AS t (consumer, message_type, tenant, held_until_utc)
VALUES (${$.consumer}, ${$.messageType}, ${$.tenant}, now() + ${$.seconds}::float8 * interval '1 second')
ON CONFLICT (consumer, message_type, tenant) DO UPDATE SET held_until_utc = EXCLUDED.held_until_utc
WHERE t.held_until_utc IS NULL OR t.held_until_utc < EXCLUDED.held_until_utc`,
});

/**
 * `TenantStatements.admit`. Each tenant's row keeps its live leases, and takes new ones up to the cap. All instances lock
 * the rows in one order, so they cannot deadlock. It notes when the cap is reached, because `status` may look between two claims.
 *
 * After a wait for its lock, the update sees the row's newest version, but the messages as of its own snapshot. A lease
 * that was admitted since then may be missing from that snapshot, so it counts as live without a lookup.
 */
export const admit = statement({
  parameters: [...LANE, 'tenants', 'ids', 'tokens', 'max'],
  prepared: true,
  writes: true,
  sql(names, $) {
    const isInSnapshot = `(SELECT r.token = ANY (seen.running_tokens) FROM ${names.tenants} AS seen
          WHERE ${inLane($)} AND seen.tenant::text = t.tenant::text)`;
    return `
WITH admitted AS (
  INSERT INTO ${names.tenants} AS t (consumer, message_type, tenant, max_running, capped_at_utc, running_ids, running_tokens)
  SELECT ${$.consumer}::text, ${$.messageType}::text, tenant, ${$.max}::int, CASE WHEN count(*) >= ${$.max}::int THEN now() END,
    (array_agg(id ORDER BY n))[:${$.max}::int], (array_agg(token ORDER BY n))[:${$.max}::int]
  FROM unnest(${$.tenants}::text[], ${$.ids}::uuid[], ${$.tokens}::uuid[]) WITH ORDINALITY AS g (tenant, id, token, n)
  GROUP BY tenant ORDER BY tenant
  ON CONFLICT (consumer, message_type, tenant) DO UPDATE SET max_running = EXCLUDED.max_running, (capped_at_utc, running_ids, running_tokens) = (
    SELECT CASE WHEN count(*) >= EXCLUDED.max_running THEN now() ELSE t.capped_at_utc END,
      array_agg(id ORDER BY place), array_agg(token ORDER BY place) FROM (
      SELECT *, row_number() OVER (ORDER BY n) AS place FROM (
        SELECT id, token, 0 AS n FROM ${listedLeases(names)}
        WHERE until IS NOT NULL OR ${isInSnapshot} IS NOT TRUE
        UNION ALL SELECT * FROM unnest(EXCLUDED.running_ids, EXCLUDED.running_tokens) WITH ORDINALITY
      ) AS leases
    ) AS placed WHERE n = 0 OR place <= EXCLUDED.max_running)
  RETURNING running_tokens
)
SELECT unnest(running_tokens) AS lock_token FROM admitted`;
  },
});
