import type { SqlExecutor } from '../../../core/executor.ts';
import type { DriverRow } from '../../../core/values.ts';
import { hasKey, keyOf } from '../../../inbox/store/keys.ts';
import { settlingLimits } from '../../../inbox/store/settle.ts';
import type { ClaimedInboxMessage } from '../../../inbox/store/store.ts';
import { inTransaction } from '../../../transaction/in-transaction.ts';
import { retried } from '../driver/connection-errors.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { idText, later, untilError } from '../sql.ts';
import { distinctKeys, lockedKeys, lockKeys } from './keys.ts';
import { fence } from './settle.ts';

/**
 * Extends leases, and returns the `id` of each. It leaves a locked key alone: the handler itself holds that lock after
 * `inbox.add`, and no claim can take the key meanwhile.
 */
export async function renew(
  database: InboxDatabase,
  names: Names,
  messages: readonly ClaimedInboxMessage[],
  leaseMs: number,
): Promise<readonly DriverRow[]> {
  const locked = new Set(
    messages.some(hasKey) ? (await lockedKeys(database, names, messages)).map(keyOf) : [],
  );
  const free = messages.filter((message) => !locked.has(keyOf(message)));
  const rows = free.length > 0 ? [...(await renewUnderKeys(database, names, free, leaseMs))] : [];
  for (const message of messages)
    if (locked.has(keyOf(message))) rows.push(...(await renewWithoutKey(database, names, message, leaseMs)));
  return rows;
}

const extend = `
UPDATE i SET [LockedUntilUtc] = ${later('@p2')}
OUTPUT ${idText('inserted.[Id]')} AS [id]`;

/** One row a statement. Without their keys' locks, several could deadlock with the mark of their batch. */
export async function renewWithoutKey(
  database: InboxDatabase,
  names: Names,
  { rowId, lockToken }: ClaimedInboxMessage,
  leaseMs: number,
): Promise<readonly DriverRow[]> {
  const text = `${extend}
FROM ${names.inbox} AS i ${writing}
WHERE i.[Id] = CONVERT(UNIQUEIDENTIFIER, @p1) AND ${fence('CONVERT(UNIQUEIDENTIFIER, @p3)')}`;
  return (await retried(() => database.query(text, [rowId, leaseMs, lockToken]))).rows;
}

/** No head changes, so no key is refreshed. */
function renewUnderKeys(
  database: InboxDatabase,
  names: Names,
  messages: readonly ClaimedInboxMessage[],
  leaseMs: number,
): Promise<readonly DriverRow[]> {
  const rows = `OPENJSON(@p1) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER) AS a
INNER LOOP JOIN ${names.inbox} AS i ${writing} ON i.[Id] = a.[id]`;
  const text = `${extend}
FROM ${rows}
WHERE ${fence('a.[token]')};
UPDATE k SET [LockedUntilUtc] = i.[LockedUntilUtc]
FROM ${rows}
INNER LOOP JOIN ${names.keys} AS k ${writing} ON k.[KeyDigest] = i.[KeyDigest]
WHERE ${fence('a.[token]')} AND k.[LockToken] = a.[token];`;
  const leases = JSON.stringify(messages.map(({ rowId, lockToken }) => ({ id: rowId, token: lockToken })));
  const keys = distinctKeys(messages).map(({ key }) => ({ key }));
  const write = async (executor: SqlExecutor) => {
    await executor.query(untilError(lockKeys(names)), [JSON.stringify(keys)]);
    return (await executor.query(untilError(text), [leases, leaseMs])).rows;
  };
  return retried(() => inTransaction(database, settlingLimits, write));
}
