import type { SqlExecutor } from '../../../core/executor.ts';
import type { DriverRow } from '../../../core/values.ts';
import { type KeyLease, keyLeasesOf } from '../../../inbox/store/keys.ts';
import type { EngineMark, EngineMarkOptions, IfLocked } from '../../../inbox/store/mark.ts';
import { type FailureRow, KEPT_ATTEMPTS, type Write } from '../../../inbox/store/settle.ts';
import type { ClaimedInboxMessage } from '../../../inbox/store/store.ts';
import { digestOf } from '../digest.ts';
import { besides, writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { idText, isKeyedJob, iso, later, now, untilError } from '../sql.ts';
import { markUnderKeys, underKey } from './keys.ts';

/**
 * Guards every write after a claim. The time is the start of the statement. If the statement then waits for another
 * claim's lock, that claim has changed the token.
 */
export function fence(token: string): string {
  return `i.[LockToken] = ${token} AND ${besides(`i.[State] = 1 AND i.[LockedUntilUtc] > ${now}`)}`;
}

export const endLease = '[LockToken] = NULL, [LockedUntilUtc] = NULL';
const refundAttempt = '[RetryCount] = CASE WHEN i.[RetryCount] > 0 THEN i.[RetryCount] - 1 ELSE 0 END';

function processed(runMs: string): string {
  return `[State] = 2, [ProcessedAtUtc] = ${now}, ${refundAttempt}, ${endLease},
  [NextAttemptAtUtc] = NULL, [LostLeases] = 0, [LastError] = NULL, [AttemptDueAtUtc] = i.[NextAttemptAtUtc], [TimedReplays] = i.[Replays],
  [AttemptStartedAtUtc] = DATEADD(millisecond, -CONVERT(INT, ${runMs}), ${now})`;
}

/** Marks messages Processed in their handler's transaction, and moves their keys on. */
export async function markProcessed(
  executor: SqlExecutor,
  names: Names,
  messages: readonly ClaimedInboxMessage[],
  options: EngineMarkOptions,
): Promise<EngineMark | undefined> {
  const [only] = messages.length === 1 ? messages : [];
  const keys = keyLeasesOf(messages);
  if (only && !only.followed) {
    const row = await markOne(executor, names, only, options);
    if (row === undefined) return undefined;
    const nextTypes = typeof row['next_type'] === 'string' ? [row['next_type']] : [];
    return { nextTypes, skipped: row['held'] === 1 ? [] : keys };
  }
  const write = updating(names, processed('@p2'), messages, options.runMs);
  const { rows, ...marked } =
    keys.length > 0
      ? await markUnderKeys(executor, names, keys, write, options.ifLocked)
      : { rows: (await write(executor)).rows, nextTypes: [], skipped: [] };
  return rows.length === messages.length ? marked : undefined;
}

/** `MarkStatements.markUnderKey`. */
export async function markUnderKey(
  executor: SqlExecutor,
  names: Names,
  key: KeyLease,
  write: Write,
  ifLocked: IfLocked,
): Promise<EngineMark | undefined> {
  const { rows, ...marked } = await markUnderKeys(executor, names, [key], write, ifLocked);
  return rows.length > 0 ? marked : undefined;
}

/** A single message takes one round trip, also with a key. */
async function markOne(
  executor: SqlExecutor,
  names: Names,
  { consumer, source, partitionKey, rowId, lockToken }: ClaimedInboxMessage,
  { ifLocked, runMs }: EngineMarkOptions,
): Promise<DriverRow | undefined> {
  const token = 'CONVERT(UNIQUEIDENTIFIER, @p2)';
  const mark = (output: string): string => `
UPDATE i SET ${processed('@p3')}
${output}
FROM ${names.inbox} AS i ${writing}
WHERE i.[Id] = CONVERT(UNIQUEIDENTIFIER, @p1) AND ${fence(token)}`;
  if (partitionKey === null)
    return (await executor.query(mark('OUTPUT 1 AS [done]'), [rowId, lockToken, runMs])).rows[0];
  const { rows } = await executor.query(untilError(underKey(names, '@p4', token, mark(''), ifLocked)), [
    rowId,
    lockToken,
    runMs,
    digestOf(consumer, source, partitionKey),
  ]);
  return rows[0];
}

/**
 * The history of row `i` with `entry` in front, stamped with the database's time. CONCAT drops the missing entries.
 * Each entry takes over the mark of `onFailed`, which would otherwise leave the history with the oldest one.
 * @param replaced how many of the newest entries it replaces
 */
export function withAttempt(entry: string, replaced = 0): string {
  const earlier = Array.from(
    { length: KEPT_ATTEMPTS - 1 },
    (_, n) => `N',' + JSON_QUERY(i.[Attempts], '$[${replaced + n}]')`,
  );
  const marked = `JSON_MODIFY(${entry}, '$.onFailed', CASE WHEN ${compensated('i')} THEN CONVERT(BIT, 1) END)`;
  return `CONCAT(N'[', JSON_MODIFY(${marked}, '$.at', ${iso(now)}),
    CASE WHEN ISJSON(i.[Attempts]) = 1 THEN CONCAT(${earlier.join(', ')}) END, N']')`;
}

/** A field of the newest entry in a row's history, or null. */
export function ofLastAttempt(alias: string, field: string): string {
  const attempts = `CASE WHEN ISJSON(${alias}.[Attempts]) = 1 THEN ${alias}.[Attempts] END`;
  return `JSON_VALUE(${attempts}, '$[0].${field}')`;
}

/** When the row first became due, if its last attempt kept its age. Otherwise null. */
export function keptDueSince(alias: string): string {
  return `TRY_CONVERT(DATETIMEOFFSET(7), ${ofLastAttempt(alias, 'dueSince')})`;
}

/** A row without a due time is new or requeued, so its history says nothing about its age. */
const dueSince = `CASE WHEN i.[NextAttemptAtUtc] IS NULL THEN i.[CreatedAtUtc] ELSE ISNULL(${keptDueSince('i')}, i.[NextAttemptAtUtc]) END`;
/** JSON_MODIFY leaves a null out. */
const entry = `JSON_MODIFY(f.[entry], '$.dueSince', CASE WHEN f.[keeps_age] = 1 THEN ${iso(dueSince)} END)`;
/** Waits in a row share one entry. */
const waitsAgain = `JSON_VALUE(f.[entry], '$.notYet') = N'true' AND ${ofLastAttempt('i', 'notYet')} = N'true'`;

/** The `onFailed` of the row has completed, also if that was before a requeue. Releases up to 0.16.0 left no mark. */
export function compensated(alias: string): string {
  return `${alias}.[Attempts] LIKE N'%"onFailed":true%'`;
}

/** Writes failed attempts. */
export function failing(names: Names, rows: readonly FailureRow[]): Write {
  const text = `
UPDATE i SET [State] = f.[state], [BlocksKey] = f.[blocks_key], [LastError] = f.[last_error],
  [ProcessedAtUtc] = CASE WHEN f.[state] = 3 THEN ${now} END,
  [NextAttemptAtUtc] = ${later('f.[wait] * 1000')}, [LostLeases] = 0, ${endLease},
  [RetryCount] = f.[retry_count], [FinalAttempt] = f.[final_attempt],
  [Attempts] = CASE WHEN f.[compensated] = 1 AND ISJSON(i.[Attempts]) = 1 THEN JSON_MODIFY(i.[Attempts], '$[0].onFailed', f.[compensated])
    WHEN f.[entry] IS NULL THEN i.[Attempts]
    WHEN ${waitsAgain} THEN ${withAttempt('f.[entry]', 1)}
    ELSE ${withAttempt(entry)} END
OUTPUT ${idText('inserted.[Id]')} AS [id], CASE WHEN inserted.[State] = 3 THEN 1 ELSE 0 END AS [ended]
FROM OPENJSON(@p1) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER, [state] INT,
  [wait] FLOAT, [blocks_key] BIT, [last_error] NVARCHAR(MAX),
  [retry_count] INT, [final_attempt] INT, [keeps_age] BIT, [compensated] BIT, [entry] NVARCHAR(MAX) AS JSON) AS f
INNER LOOP JOIN ${names.inbox} AS i ${writing} ON i.[Id] = f.[id]
WHERE ${fence('f.[token]')}`;
  return (executor) => executor.query(text, [JSON.stringify(rows)]);
}

/**
 * Gives messages back. `LostLeases` stays: a message that was to run alone must still run alone. A job with a `jobKey`
 * gets a start time, the only trace of its claim. It may have called a provider under its id, so it must not be replaced.
 */
export function releasing(names: Names, messages: readonly ClaimedInboxMessage[]): Write {
  const started = `[AttemptStartedAtUtc] = IIF(${isKeyedJob('i')}, ${now}, i.[AttemptStartedAtUtc])`;
  return updating(names, `[State] = 0, ${refundAttempt}, ${endLease}, ${started}`, messages);
}

/** Gives the same values to each message that still has its lease. */
function updating(
  names: Names,
  values: string,
  messages: readonly ClaimedInboxMessage[],
  ...parameters: unknown[]
): Write {
  const text = `
UPDATE i SET ${values}
OUTPUT ${idText('inserted.[Id]')} AS [id]
FROM OPENJSON(@p1) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER) AS a
INNER LOOP JOIN ${names.inbox} AS i ${writing} ON i.[Id] = a.[id]
WHERE ${fence('a.[token]')}`;
  const leases = messages.map(({ rowId, lockToken }) => ({ id: rowId, token: lockToken }));
  return (executor) => executor.query(text, [JSON.stringify(leases), ...parameters]);
}
