import type { OnOwners } from '../../../core/owners.ts';
import { storable } from '../../../core/text.ts';
import { isTrue, numberOrUndefined } from '../../../core/values.ts';
import type { Written } from '../../../inbox/store/settle.ts';
import type { ClaimRequest, InboxLane, InboxOutage } from '../../../inbox/store/store.ts';
import { digestGiven, digestOf } from '../digest.ts';
import { retried } from '../driver/connection-errors.ts';
import type { Database, InboxDatabase } from '../driver/database.ts';
import { besides, type FilteredIndex, rowsIn, taking, writing } from '../hints.ts';
import { ownerValues, recordOwner } from '../lane-owners.ts';
import type { Names } from '../names.ts';
import { idsOf, idText, insertMissing, later, never, now, paused } from '../sql.ts';
import { changeUnderKeys, distinctKeys } from './keys.ts';

/** The lane's digest, which is `@p1` in every statement about a lane. */
export const lane = digestGiven('@p1');

/** The lane's rows in one index, as `i`. */
function laneRows(names: Names, index: FilteredIndex, digest = lane): string {
  return `${rowsIn(names, index, 'i')} AND i.[LaneDigest] = ${digest}`;
}

/** Not even a probe may be claimed from the lane `l`. */
const held = `(${paused('l')} OR (l.[ThrottledUntilUtc] IS NOT NULL AND l.[ThrottledUntilUtc] > ${now}))`;

/** True if the lane may be claimed. */
export function laneIsActive(names: Names, probing = false, digest = lane): string {
  const stopped = probing ? held : `(${held} OR l.[UnavailableUntilUtc] IS NOT NULL)`;
  return `NOT EXISTS (SELECT 1 FROM ${names.inboxLanes} AS l WHERE l.[LaneDigest] = ${digest} AND ${stopped})`;
}

/** Adds the lane of consumer `@p2` and type `@p3` if it is missing. */
export function createLane(names: Names): string {
  return insertMissing(names.inboxLanes, { LaneDigest: lane, Consumer: '@p2', MessageType: '@p3' });
}

/** `@p1` to `@p3` of `createLane`. */
export function laneValues({ consumer, messageType }: InboxLane): unknown[] {
  return [digestOf(consumer, messageType), consumer, messageType];
}

/** True if the lane `l` is unavailable, and its next probe may go. */
export const probeIsDue = `l.[UnavailableUntilUtc] <= ${now} AND NOT ${held}`;

/** Records a claim in a lane whose row exists. */
export function noteAgain(names: Names, digest: string, blocks: string, hasRate: string): string {
  return `UPDATE ${names.inboxLanes} WITH (ROWLOCK) SET [LastClaimAtUtc] = ${now}, [BlocksKeys] = ${blocks},
  [BlocksKeysSinceUtc] = CASE WHEN [BlocksKeys] = ${blocks} THEN [BlocksKeysSinceUtc] ELSE ${now} END,
  [StartLog] = CASE WHEN ${hasRate} = 1 THEN [StartLog] END
WHERE [LaneDigest] = ${digest};`;
}

export const policyChanged = `[BlocksKeysSinceUtc] > DATEADD(hour, -1, ${now})`;

/** `ClaimStatements.noteClaim`. */
export async function noteClaim(
  database: Database,
  names: Names,
  request: ClaimRequest,
  onOwners?: OnOwners,
): Promise<boolean> {
  const text = `${createLane(names)}
${noteAgain(names, lane, '@p4', '@p5')}${recordOwner(names.inboxLanes, `l.[LaneDigest] = ${lane}`, 6)}
SELECT CASE WHEN ${policyChanged} THEN 1 ELSE 0 END AS [recent], [MessageType] AS [lane], [Owners] AS [owners]
FROM ${names.inboxLanes} WHERE [LaneDigest] = ${lane};`;
  const values = [...policyValues(request), request.rate !== undefined, ...ownerValues(request.owner)];
  const { rows } = await retried(() => database.query(text, values));
  onOwners?.(rows);
  return isTrue(rows[0]?.['recent']);
}

/** `ClaimStatements.applyKeyPolicy`. */
export async function applyKeyPolicy(
  database: InboxDatabase,
  names: Names,
  request: ClaimRequest,
  limit: number,
): Promise<Written> {
  const { consumer, onFailedKey } = request;
  const { rows } = await database.query(
    `
SELECT TOP (@p5) ${idText('i.[Id]')} AS [id], i.[Source] AS [source], i.[PartitionKey] AS [partition_key]
FROM ${laneRows(names, 'inbox_index_failed')} AND i.[Consumer] = @p2 AND i.[MessageType] = @p3
  AND i.[PartitionKey] IS NOT NULL AND ISNULL(i.[BlocksKey], 0) <> @p4
ORDER BY i.[Id]`,
    [...policyValues(request), limit],
  );
  if (rows.length === 0) return { rows, nextTypes: [] };
  const keys = distinctKeys(
    rows.map((row) => ({
      consumer,
      source: String(row['source']),
      partitionKey: String(row['partition_key']),
    })),
  );
  const update = `
UPDATE i SET [BlocksKey] = @p2
OUTPUT ${idText('inserted.[Id]')} AS [id]
FROM ${idsOf('@p1')}
INNER LOOP JOIN ${names.inbox} AS i ${taking} ON i.[Id] = d.[id]
WHERE ${besides('i.[State] = 3')}`;
  const values = [JSON.stringify(rows.map((row) => row['id'])), onFailedKey === 'block'];
  return await changeUnderKeys(database, names, keys, (executor) => executor.query(update, values), {
    create: true,
  });
}

function policyValues(request: ClaimRequest): unknown[] {
  return [...laneValues(request), request.onFailedKey === 'block'];
}

/** `FullInboxStore.markUnavailable`. */
export async function markUnavailable(
  database: Database,
  names: Names,
  of: InboxLane,
  outage: InboxOutage,
): Promise<void> {
  const text = `${createLane(names)}
UPDATE ${names.inboxLanes} WITH (ROWLOCK) SET [Failures] = @p4, [LastError] = @p5,
  [UnavailableSinceUtc] = COALESCE([UnavailableSinceUtc], ${now}), [UnavailableUntilUtc] = ${later('@p6')}
WHERE [LaneDigest] = ${lane} AND [Failures] = @p4 - 1;`;
  const values = [outage.failures, storable(outage.reason), outage.retryInSeconds * 1000];
  await retried(() => database.query(text, [...laneValues(of), ...values]));
}

/** `FullInboxStore.markAvailable`. */
export async function markAvailable(
  database: Database,
  names: Names,
  { consumer, messageType }: InboxLane,
): Promise<void> {
  await database.query(
    `
UPDATE ${names.inboxLanes} WITH (ROWLOCK) SET [Failures] = 0, [LastError] = NULL, [UnavailableSinceUtc] = NULL, [UnavailableUntilUtc] = NULL
WHERE [LaneDigest] = ${lane}`,
    [digestOf(consumer, messageType)],
  );
}

/** `ClaimStatements.takeProbe`. Each bound is read from one end of a ready index. */
export async function takeProbe(
  database: Database,
  names: Names,
  { consumer, messageType }: InboxLane,
  holdMs: number,
) {
  const bound = (end: 'MIN' | 'MAX'): string => `(SELECT CONVERT(NVARCHAR(20), ${end}(b.[N])) FROM (
    SELECT ${end}(i.[Sequence]) AS [N] FROM ${laneRows(names, 'inbox_index_ready')}
    UNION ALL SELECT ${end}(i.[HeadSequence]) FROM ${laneRows(names, 'keys_index_due')}) AS b)`;
  const { rows } = await database.query(
    `
DECLARE @failures INT;
UPDATE l SET @failures = l.[Failures], [UnavailableUntilUtc] = ${later('@p2')}
FROM ${names.inboxLanes} AS l ${writing}
WHERE l.[LaneDigest] = ${lane} AND ${probeIsDue};
SELECT @failures AS [failures], ${bound('MIN')} AS [lowest], ${bound('MAX')} AS [highest] WHERE @failures IS NOT NULL;`,
    [digestOf(consumer, messageType), holdMs],
  );
  return rows[0];
}

/** The seconds until an instant, or 0 if it has passed. */
export const secondsUntil = (at: string): string =>
  `CASE WHEN ${at} <= ${now} THEN 0 ELSE DATEDIFF_BIG(millisecond, ${now}, ${at}) / 1000.0E0 END`;

/** Leased rows sit at the front of their index. This many are searched for one that is free. */
export const FRONT_ROWS = 1000;

/**
 * Each part reads the front of one partial index.
 * @param found a variable that is 1 if the lane has a due message that is not leased. The fronts are then left unread.
 */
export function nextDueSql(names: Names, digest = lane, found?: string): string {
  const next = 'i.[NextAttemptAtUtc]';
  const front = (top: number, at: string, from: string, order: string): string =>
    `SELECT f.[At] FROM (SELECT TOP (${top}) ${at} AS [At] FROM ${from} ORDER BY ${order}) AS f`;
  const times = (ready: FilteredIndex, waiting: FilteredIndex, sequence: string, free: string): string => `
    ${front(FRONT_ROWS, free, laneRows(names, ready, digest), sequence)}
    UNION ALL ${front(FRONT_ROWS, free, `${laneRows(names, waiting, digest)} AND ${next} <= ${now}`, next)}
    UNION ALL ${front(1, next, `${laneRows(names, waiting, digest)} AND ${next} > ${now}`, next)}`;
  const leasedUntil = `COALESCE(CASE WHEN i.[State] = 1 THEN i.[LockedUntilUtc] END, ${never})`;
  const earliest = found
    ? `CASE WHEN ${found} = 1 THEN 0 ELSE ${secondsUntil('MIN(u.[At])')} END`
    : secondsUntil('MIN(u.[At])');
  return `
SELECT CASE WHEN p.[Endless] = 1 THEN NULL WHEN d.[S] < p.[S] THEN p.[S] ELSE d.[S] END AS [seconds]
FROM (
  SELECT ${earliest} AS [S] FROM (
    ${times('inbox_index_ready', 'inbox_index_waiting', 'i.[Sequence]', leasedUntil)}
    UNION ALL ${times('keys_index_due', 'keys_index_waiting', 'i.[HeadSequence]', 'i.[LockedUntilUtc]')}
  ) AS u${found ? ` WHERE ${found} = 0` : ''}
) AS d
CROSS JOIN (
  SELECT COALESCE(MAX(CASE WHEN l.[PausedAtUtc] IS NOT NULL AND l.[PausedUntilUtc] IS NULL THEN 1 ELSE 0 END), 0) AS [Endless],
    COALESCE(MAX(${secondsUntil('w.[At]')}), 0) AS [S]
  FROM ${names.inboxLanes} AS l CROSS APPLY (VALUES (l.[PausedUntilUtc]), (l.[UnavailableUntilUtc]), (l.[ThrottledUntilUtc])) AS w ([At])
  WHERE l.[LaneDigest] = ${digest}
) AS p
WHERE d.[S] IS NOT NULL`;
}

/** `FullInboxStore.secondsToNextDue`. */
export async function secondsToNextDue(
  database: Database,
  names: Names,
  { consumer, messageType }: InboxLane,
): Promise<number | undefined> {
  const { rows } = await database.query(nextDueSql(names), [digestOf(consumer, messageType)]);
  return numberOrUndefined(rows[0]?.['seconds']);
}
