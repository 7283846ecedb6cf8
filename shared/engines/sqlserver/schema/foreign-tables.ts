import type { ForeignTable } from '../../common/migration/foreign-table.ts';
import type { Database } from '../driver/database.ts';
import { literal, type Names } from '../names.ts';

/** The columns that the steps index or read in a table that they did not create. */
export interface Needed {
  readonly name: string;
  readonly setting?: ForeignTable['setting'];
  readonly columns: readonly string[];
}

export function neededOf(names: Names): Needed[] {
  const message = ['Id', 'State', 'CreatedAtUtc', 'NextAttemptAtUtc', 'ProcessedAtUtc'];
  return [
    { name: names.outbox, setting: 'outboxTable', columns: [...message, 'Destination', 'LockedUntilUtc'] },
    {
      name: names.inbox,
      setting: 'inboxTable',
      columns: [...message, 'Source', 'ExternalMessageId', 'MessageType', 'LastError'],
    },
    { name: names.keys, columns: ['LaneDigest', 'HeadSequence', 'Blocked', 'NextAttemptAtUtc'] },
    { name: names.receipts, columns: ['ReceivedAtUtc'] },
  ];
}

/** One row for each needed column of an existing table. The server compares the names, by the database's collation. */
export function neededColumnsSql(names: Names): string {
  const needed = neededOf(names).flatMap(({ name, columns }) =>
    columns.map((column) => `(${literal(name)}, ${literal(column)})`),
  );
  return `
SELECT n.[TableName] AS [table], n.[ColumnName] AS [column], TYPE_NAME(c.[system_type_id]) AS [type]
FROM (VALUES ${needed.join(',\n  ')}) AS n ([TableName], [ColumnName])
LEFT JOIN sys.columns AS c ON c.[object_id] = OBJECT_ID(n.[TableName])
  AND c.[column_id] = COLUMNPROPERTY(OBJECT_ID(n.[TableName]), n.[ColumnName], 'ColumnId')
WHERE OBJECT_ID(n.[TableName]) IS NOT NULL;`;
}

/** SQL Server converts text to a UNIQUEIDENTIFIER, but never a number. */
const NUMBER = /int$|^(?:numeric|decimal)$/;

/** The tables that already have one of our names, each with what would make a first migration fail. */
export async function foreignTables(database: Database, names: Names): Promise<ForeignTable[]> {
  const { rows } = await database.query(neededColumnsSql(names));
  return neededOf(names).map(({ name, setting }) => {
    const columns = rows.filter((row) => row['table'] === name);
    const missing = columns.filter((row) => row['type'] === null).map((row) => String(row['column']));
    const numbered = columns.some((row) => row['column'] === 'Id' && NUMBER.test(String(row['type'])));
    return { name, setting, missing, problems: numbered ? ['its column Id is not a UNIQUEIDENTIFIER'] : [] };
  });
}
