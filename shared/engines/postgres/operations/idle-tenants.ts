/** Maintenance deletes a tenant's row once it has no hold, no live lease and no due message. */
import type { IdleTenants } from '../../../operations/changing/repairs.ts';
import { pageKeys } from '../../../operations/port/walk.ts';
import { statement } from '../driver/statement.ts';
import { DUE_AT, HASH, hashOf, keyQueue, type Queue, rowQueue } from '../inbox/tenants/ring.ts';
import type { Names } from '../names.ts';
import { PROCESSING } from '../sql.ts';
import type { StatementRunner } from './runner.ts';

const columns = ['consumer', 'message_type', 'tenant'] as const;
const identity = columns.join(', ');

/** A condition on the tenant's row `t`. LATERAL with LIMIT keeps each lease one lookup. */
function isIdle(names: Names): string {
  const lane = { consumer: 't.consumer', messageType: 't.message_type' };
  return `(t.held_until_utc > now()) IS NOT TRUE AND NOT EXISTS (
  SELECT FROM unnest(t.running_ids, t.running_tokens) AS l (id, token) CROSS JOIN LATERAL (
    SELECT FROM ${names.inbox} AS i
    WHERE i.id = l.id AND i.lock_token = l.token AND i.state = ${PROCESSING} AND i.locked_until_utc > now() LIMIT 1
  ) AS live)
  AND ${nothingDue(rowQueue(names, lane))}
  AND ${nothingDue(keyQueue(names, lane))}`;
}

/** It takes one seek, from the end of the tenant's due entries. */
function nothingDue({ entries, sequence }: Queue): string {
  return `(SELECT true FROM ${entries} AND ${HASH} = ${hashOf('t.tenant')} AND ${DUE_AT} <= now()
    ORDER BY ${DUE_AT} DESC, ${sequence} DESC LIMIT 1) IS NULL`;
}

const page = statement({
  parameters: ['consumer', 'messageType', 'tenant'],
  sql: (names, $) => `
SELECT ${identity}, ${isIdle(names)} AS idle
FROM ${names.tenants} AS t WHERE (${identity}) > (${$.consumer}, ${$.messageType}, ${$.tenant}) ORDER BY ${identity} LIMIT ${pageKeys}`,
});

const lock = statement({
  parameters: ['tenants'],
  sql: (names, $) => `
SELECT locked.tid FROM json_to_recordset(${$.tenants}::json) AS g (consumer text, message_type text, tenant text)
CROSS JOIN LATERAL (
  SELECT t.ctid::text AS tid FROM ${names.tenants} AS t
  WHERE (t.consumer, t.message_type, t.tenant) = (g.consumer, g.message_type, g.tenant) FOR UPDATE SKIP LOCKED
) AS locked`,
});

/**
 * It is a statement of its own, because only a snapshot from after the lock shows every lease that the row lists. The lock
 * keeps each `ctid` stable.
 */
const remove = statement({
  parameters: ['tids'],
  writes: true,
  sql: (names, $) => `
DELETE FROM ${names.tenants} AS t WHERE t.ctid = ANY (${$.tids}::tid[]) AND ${isIdle(names)}
RETURNING true`,
});

export function idleTenants({ names, probe, transaction }: StatementRunner): IdleTenants {
  return {
    columns,
    page: ([consumer, messageType, tenant]) => probe(page(names, { consumer, messageType, tenant })),
    remove(rows) {
      const given = rows.map((row) => Object.fromEntries(columns.map((name) => [name, row.text(name)])));
      return transaction(async (query) => {
        const locked = await query(lock(names, { tenants: JSON.stringify(given) }));
        return (await query(remove(names, { tids: locked.map((row) => row.text('tid')) }))).length;
      });
    },
  };
}
