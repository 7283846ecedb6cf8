import type { SqlExecutor } from '../../../core/executor.ts';
import type { MoveStatements } from '../../../inbox/store/move.ts';
import { committed, rowsIn, seek, writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { hinted } from '../plan-hints.ts';
import { idText, later, now, untilError } from '../sql.ts';
import { addRows } from './add.ts';
import { distinctKeys, lockKeys, writeAndRefresh } from './keys.ts';
import { endLease, fence } from './settle.ts';

/** The statements that move schedules on. They follow the three steps of `keys.ts`. */
export function moveStatements(transaction: SqlExecutor, names: Names): MoveStatements {
  const executor = hinted(transaction, names);
  const send = async (text: string, list: readonly object[]) =>
    (await executor.query(text, [JSON.stringify(list)])).rows;
  return {
    async lockKeys(keys) {
      // The server can find a deadlock before a wait has timed out. The request must not be its victim.
      const lock = `SET DEADLOCK_PRIORITY LOW;${lockKeys(names, { create: true })}`;
      await send(untilError(lock), distinctKeys(keys));
    },
    readLeased: (claimed) =>
      send(
        readLeased(names),
        claimed.map(({ rowId, lockToken }) => ({ id: rowId, token: lockToken })),
      ),
    write: (rows) => send(move(names), rows),
    add: (runs) => addRows(transaction, names, runs),
    refreshKeys: async (keys) => (await writeAndRefresh(executor, names, distinctKeys(keys))).nextTypes,
  };
}

function readLeased(names: Names): string {
  return `
SELECT ${idText('i.[Id]')} AS [id], CONVERT(NVARCHAR(20), i.[Sequence]) AS [sequence], i.[Headers] AS [headers], (
  SELECT TOP (1) 1 FROM ${rowsIn(names, 'inbox_index_key', 'b', seek, committed)} AND b.[KeyDigest] = i.[KeyDigest] AND b.[Sequence] > i.[Sequence]
) AS [superseded]
FROM OPENJSON(@p1) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER) AS a
INNER LOOP JOIN ${names.inbox} AS i ${writing} ON i.[Id] = a.[id]
WHERE ${fence('a.[token]')}`;
}

function move(names: Names): string {
  const afterWait = later('m.[wait] * 1000');
  return `
UPDATE i SET [State] = IIF(m.[ends] = 1, 2, 0), [ProcessedAtUtc] = CASE WHEN m.[ends] = 1 THEN ${now} END,
  [NextAttemptAtUtc] = CASE WHEN m.[ends] = 1 THEN NULL WHEN m.[due_at] > ${afterWait} THEN m.[due_at] ELSE ${afterWait} END,
  [Headers] = m.[headers], [LastError] = m.[last_error], ${endLease},
  [RetryCount] = 0, [LostLeases] = 0, [Attempts] = NULL
OUTPUT ${idText('inserted.[Id]')} AS [id]
FROM OPENJSON(@p1) WITH ([id] UNIQUEIDENTIFIER, [token] UNIQUEIDENTIFIER, [ends] BIT, [headers] NVARCHAR(MAX),
  [last_error] NVARCHAR(MAX), [wait] FLOAT, [due_at] DATETIMEOFFSET) AS m
INNER LOOP JOIN ${names.inbox} AS i ${writing} ON i.[Id] = m.[id]
WHERE ${fence('m.[token]')}`;
}
