import {
  accessOf,
  BOOKMARK_STEP,
  endedOf,
  entryOf,
  inIso,
  msIn,
  peaks,
  sums,
  type Traffic,
  timesOf,
  upcomingOf,
} from '../../../operations/port/traffic.ts';
import { sqlState } from '../driver/connection-errors.ts';
import { statement } from '../driver/statement.ts';
import { hidesRows } from '../schema/check.ts';
import { iso, NOW_MS } from '../sql.ts';
import type { StatementRunner } from './runner.ts';
import {
  attemptTimes,
  countFailed,
  endedSums,
  pageEnd,
  upcomingInInbox,
  upcomingInOutbox,
} from './traffic-messages.ts';

/** A column is missing, or the login may read only the older ones. */
const UNREADABLE = ['42703', '42501'];

export function trafficOf({ names, read, probe, write, change }: StatementRunner): Traffic {
  return {
    access: async () => accessOf(names.traffic, await read(access(names, names))),
    migratedAt: async () => msIn(await read(migratedAt(names, {})), 'applied'),
    bookmark: async () => (await read(bookmark(names, {})))[0]?.textOrNull('bookmark') ?? null,
    owners: async () => (await read(owners(names, {}))).map((row) => row.text('owners')),
    pageEnd: async (box, period, rows) =>
      msIn(await probe(pageEnd(names, { ...inIso(period), rows }, box)), 'ended'),
    async ended(box, period, rows) {
      const found = await probe(endedSums(names, { ...inIso(period), rows }, box));
      return endedOf(found, box === 'outbox' ? await read(countFailed(names, {})) : []);
    },
    async add(from, to, added) {
      const moved = await write(add(names, { from, to, entries: JSON.stringify(added) }));
      return moved.length > 0;
    },
    forget: (step, before, rows) => change(forget(names, { step, before, rows })),
    entries: async (query) => (await read(entries(names, query))).map(entryOf),
    async upcoming(lane, query) {
      const values = { ...query, ...inIso(query), ...lane };
      return upcomingOf(
        await probe(
          values.box === 'outbox' ? upcomingInOutbox(names, values) : upcomingInInbox(names, values),
        ),
      );
    },
    async times(box, ids) {
      try {
        return (await read(attemptTimes(names, { ids }, box))).map(timesOf);
      } catch (error) {
        if (UNREADABLE.includes(sqlState(error) ?? '')) return [];
        throw error;
      }
    },
  };
}

/** Of Relaybox's logins, only maintain's may delete workers. */
const access = statement({
  parameters: ['traffic', 'workers'],
  sql(_, $) {
    const may = (table: string, ...privileges: string[]) =>
      privileges.map((privilege) => `has_table_privilege(role.oid, ${table}, '${privilege}')`).join(' AND ');
    return `
SELECT ${NOW_MS} AS now, traffic IS NOT NULL AS present, quote_ident(current_user) AS login,
  has_table_privilege(traffic, 'SELECT') AS may_read, ${hidesRows('traffic')} AS filtered,
  (SELECT string_agg(quote_ident(rolname), ', ' ORDER BY rolname) FROM pg_roles AS role
   WHERE (rolcanlogin OR rolname = current_user) AND ${may('workers', 'SELECT', 'DELETE')}
     AND NOT (${may('traffic', 'SELECT', 'INSERT', 'UPDATE', 'DELETE')})) AS lacking
FROM (SELECT to_regclass(${$.traffic})::oid AS traffic, to_regclass(${$.workers})::oid AS workers) AS tables`;
  },
});

const migratedAt = statement({
  parameters: [],
  sql: (names) =>
    `SELECT ${iso('applied_at_utc')} AS applied FROM ${names.version} WHERE version = 15 AND step = 'traffic'`,
});

const bookmark = statement({
  parameters: [],
  sql: (names) => `SELECT bookmark FROM ${names.traffic} WHERE step = ${BOOKMARK_STEP}`,
});

const owners = statement({
  parameters: [],
  sql: (names) =>
    `SELECT owners::text FROM ${names.lanes} WHERE owners IS NOT NULL ORDER BY served_until_utc DESC LIMIT 1000`,
});

const KEY = 'step, at_ms, kind, consumer, name';
const COLUMNS = [KEY, ...sums, ...peaks].join(', ');

/** Every writer locks the bookmark first, so two cannot deadlock. The one that waited sees the other's bookmark. */
const add = statement({
  parameters: ['from', 'to', 'entries'],
  writes: true,
  sql: (names, $) => `
WITH moved AS (
  INSERT INTO ${names.traffic} AS t (${KEY}, bookmark) VALUES (${BOOKMARK_STEP}, 0, 'bookmark', '', '', ${$.to})
  ON CONFLICT (${KEY}) DO UPDATE SET bookmark = excluded.bookmark WHERE t.bookmark IS NOT DISTINCT FROM ${$.from}::text
  RETURNING true AS moved
), added AS (
  INSERT INTO ${names.traffic} AS t (${COLUMNS})
  SELECT ${COLUMNS} FROM pg_catalog.json_populate_recordset(NULL::${names.traffic}, ${$.entries}::json)
  WHERE EXISTS (SELECT FROM moved)
  ON CONFLICT (${KEY}) DO UPDATE SET ${sums.map((sum) => `${sum} = t.${sum} + excluded.${sum}`).join(', ')},
    ${peaks.map((peak) => `${peak} = greatest(t.${peak}, excluded.${peak})`).join(', ')}
)
SELECT moved FROM moved`,
});

const forget = statement({
  parameters: ['step', 'before', 'rows'],
  writes: true,
  sql: (names, $) => `
DELETE FROM ${names.traffic} WHERE ctid = ANY (ARRAY(
  SELECT ctid FROM ${names.traffic} WHERE step = ${$.step} AND at_ms < ${$.before} LIMIT ${$.rows} FOR UPDATE SKIP LOCKED
))`,
});

const entries = statement({
  parameters: ['step', 'since', 'until', 'kind', 'consumer', 'name', 'rows'],
  sql: (names, $) => `
SELECT ${COLUMNS} FROM ${names.traffic}
WHERE step = ${$.step} AND at_ms >= ${$.since} AND at_ms < ${$.until} AND (kind IN ('sample', 'release')
  OR (kind = coalesce(${$.kind}, kind) AND consumer = coalesce(${$.consumer}, consumer) AND name = coalesce(${$.name}, name)))
ORDER BY kind DESC, consumer, CASE WHEN kind <> 'release' THEN name END, at_ms DESC LIMIT ${$.rows}`,
});
