import { rowsOf } from '../../../operations/port/rows.ts';
import {
  accessOf,
  BOOKMARK_STEP,
  endedOf,
  entryOf,
  isoOf,
  msIn,
  type Period,
  peaks,
  sums,
  type Traffic,
  timesOf,
  upcomingOf,
} from '../../../operations/port/traffic.ts';
import { digestFrom, digestHex, digestOf } from '../digest.ts';
import { sqlNumber } from '../driver/connection-errors.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { committed, taking, writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { insertMissing, iso, nowMs, untilError } from '../sql.ts';
import { flag, inTransaction } from './shared.ts';
import { attemptTimes, countFailed, endedSums, pageEnd, upcoming } from './traffic-messages.ts';

/** A column is missing, or the login may read only the older ones. */
const UNREADABLE = [207, 230];

export function trafficOf(source: InboxDatabase, names: Names): Traffic {
  const read = (text: string, values: unknown[] = []) => source.query(text, values).then(rowsOf);
  const readPeriod = (text: string, { since, until }: Period, ...values: unknown[]) =>
    read(text, [isoOf(since), isoOf(until), ...values]);
  return {
    access: async () =>
      accessOf(names.traffic, await read(ACCESS, [names.traffic, names.workers, names.schema])),
    migratedAt: async () => msIn(await read(migratedAt(names)), 'applied'),
    bookmark: async () => (await read(bookmark(names)))[0]?.textOrNull('bookmark') ?? null,
    owners: async () => (await read(owners(names))).map((row) => row.text('owners')),
    pageEnd: async (box, period, rows) => msIn(await readPeriod(pageEnd(names, box), period, rows), 'ended'),
    async ended(box, period, rows) {
      const found = await readPeriod(endedSums(names, box), period, rows);
      return endedOf(found, box === 'inbox' ? await read(countFailed(names)) : []);
    },
    add: (from, to, added) =>
      inTransaction(source, async (executor) => {
        const { rows } = await executor.query(moveBookmark(names), [from ?? '', to]);
        if (rows.length === 0) return false;
        const keyed = added.map((one) => ({ ...one, digest: digestHex(one.kind, one.consumer, one.name) }));
        await executor.query(add(names), [JSON.stringify(keyed)]);
        return true;
      }),
    forget: async (step, before, rows) =>
      (await read(forget(names), [step, before, rows]))[0]?.number('changed') ?? 0,
    async entries({ step, since, until, kind, consumer, name, rows }) {
      return (await read(entries(names), [step, since, until, kind, consumer, name, rows])).map(entryOf);
    },
    async upcoming(lane, query) {
      const key = lane.box === 'outbox' ? lane.destination : digestOf(lane.consumer, lane.messageType);
      return upcomingOf(await readPeriod(upcoming(names, lane), query, query.rows, query.step, key));
    },
    async times(box, ids) {
      try {
        return (await read(attemptTimes(names, box), [JSON.stringify(ids)])).map(timesOf);
      } catch (error) {
        if (UNREADABLE.includes(sqlNumber(error) ?? 0)) return [];
        throw error;
      }
    },
  };
}

function may(table: string, ...permissions: string[]): string {
  return permissions
    .map((one) => `ISNULL(HAS_PERMS_BY_NAME(${table}, N'OBJECT', N'${one}'), 0) = 1`)
    .join(' AND ');
}

/**
 * `@p1` is the table, `@p2` that of workers, from which only maintain may delete, and `@p3` the schema. SQL Server tells a
 * login only its own effective rights, and hides a table on which it has none.
 */
const ACCESS = `
SELECT ${nowMs} AS [now], QUOTENAME(USER_NAME()) AS [login],
  CONVERT(BIT, CASE WHEN OBJECT_ID(@p1) IS NOT NULL THEN 1 WHEN HAS_PERMS_BY_NAME(@p3, N'SCHEMA', N'ALTER') = 1 THEN 0 END) AS [present],
  ${flag(`OBJECT_ID(@p1) IS NOT NULL AND ${may('@p1', 'SELECT')}`)} AS [may_read], CONVERT(BIT, 0) AS [filtered],
  CASE WHEN ${may('@p2', 'DELETE')} AND NOT (${may('@p1', 'SELECT', 'INSERT', 'UPDATE', 'DELETE')}) THEN QUOTENAME(USER_NAME()) END AS [lacking]`;

function migratedAt(names: Names): string {
  return `SELECT ${iso('v.[AppliedAtUtc]')} AS [applied] FROM ${names.version} AS v ${committed} WHERE v.[Version] = 12 AND v.[Step] = N'traffic'`;
}

function bookmark(names: Names): string {
  return `SELECT t.[Bookmark] AS [bookmark] FROM ${names.traffic} AS t ${committed} WHERE t.[Step] = ${BOOKMARK_STEP}`;
}

function owners(names: Names): string {
  return `SELECT TOP (1000) n.[Owners] AS [owners] FROM ${names.lanes} AS n ${committed} WHERE n.[Owners] IS NOT NULL ORDER BY n.[ServedUntilUtc] DESC`;
}

/** Returns a row if the bookmark was `@p1`. Every writer locks it first, so two cannot deadlock or insert one key. */
function moveBookmark(names: Names): string {
  const row = {
    Step: `${BOOKMARK_STEP}`,
    AtMs: '0',
    Digest: 'CONVERT(BINARY(32), 0)',
    Kind: "N'bookmark'",
    Consumer: "N''",
    Name: "N''",
  };
  return untilError(`${insertMissing(names.traffic, row)}
UPDATE t SET [Bookmark] = @p2 OUTPUT 1 AS [moved]
FROM ${names.traffic} AS t ${writing} WHERE t.[Step] = ${BOOKMARK_STEP} AND ISNULL(t.[Bookmark], N'') = @p1;`);
}

const FIELDS = ['step', 'at_ms', 'kind', 'consumer', 'name', ...sums, ...peaks];

/** `[WaitMs]` for `wait_ms`. */
function column(field: string): string {
  return `[${field.replace(/(?:^|_)(\w)/g, (_, letter: string) => letter.toUpperCase())}]`;
}

/** `@p1` holds the entries as JSON. */
function add(names: Names): string {
  const given = `OPENJSON(@p1) WITH ([digest] CHAR(64), [step] INT, [at_ms] BIGINT, [kind] NVARCHAR(10), [consumer] NVARCHAR(200), [name] NVARCHAR(300),
  [processed] INT, [failed] INT, [waits] INT, [wait_ms] FLOAT, [runs] INT, [run_ms] FLOAT, [backlog] INT, [retrying] INT) AS e`;
  const same = `t.[Step] = e.[step] AND t.[AtMs] = e.[at_ms] AND t.[Digest] = ${digestFrom('e.[digest]')}`;
  const greater = (stored: string, added: string) =>
    `IIF(${stored} IS NULL OR ${added} > ${stored}, ${added}, ${stored})`;
  return untilError(`
UPDATE t SET ${sums.map((sum) => `${column(sum)} = t.${column(sum)} + e.[${sum}]`).join(', ')},
  ${peaks.map((peak) => `${column(peak)} = ${greater(`t.${column(peak)}`, `e.[${peak}]`)}`).join(', ')}
FROM ${given}
INNER LOOP JOIN ${names.traffic} AS t ${writing} ON ${same};
INSERT INTO ${names.traffic} ([Digest], ${FIELDS.map(column).join(', ')})
SELECT ${digestFrom('e.[digest]')}, ${FIELDS.map((field) => `e.[${field}]`).join(', ')} FROM ${given}
WHERE NOT EXISTS (SELECT 1 FROM ${names.traffic} AS t ${writing} WHERE ${same});`);
}

function forget(names: Names): string {
  return `
DELETE TOP (@p3) t FROM ${names.traffic} AS t ${taking} WHERE t.[Step] = @p1 AND t.[AtMs] < CONVERT(BIGINT, @p2);
SELECT @@ROWCOUNT AS [changed];`;
}

function entries(names: Names): string {
  return `
SELECT TOP (@p7) ${FIELDS.map((field) => `t.${column(field)} AS [${field}]`).join(', ')}
FROM ${names.traffic} AS t ${committed}
WHERE t.[Step] = @p1 AND t.[AtMs] >= CONVERT(BIGINT, @p2) AND t.[AtMs] < CONVERT(BIGINT, @p3) AND (t.[Kind] IN (N'sample', N'release')
  OR ((@p4 IS NULL OR t.[Kind] = @p4) AND (@p5 IS NULL OR t.[Consumer] = @p5) AND (@p6 IS NULL OR t.[Name] = @p6)))
ORDER BY t.[Kind] DESC, t.[Consumer], CASE WHEN t.[Kind] <> N'release' THEN t.[Name] END, t.[AtMs] DESC`;
}
