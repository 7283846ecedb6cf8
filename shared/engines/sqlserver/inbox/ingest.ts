import { MessageRefused } from '../../../core/errors.ts';
import { storableRow } from '../../../inbox/store/new-row.ts';
import type { IngestResult, NewInboxRow } from '../../../inbox/store/store.ts';
import { digestFrom, digestHex } from '../digest.ts';
import { duplicateKey, retried } from '../driver/connection-errors.ts';
import type { Database, InboxDatabase } from '../driver/database.ts';
import { besides, committed, writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { legacyIdentity } from '../schema/legacy-identity.ts';
import { ascending, atomically, now } from '../sql.ts';
import { distinctKeys, lockKeys, refreshKeys } from './keys.ts';

/**
 * Stores a batch in one transaction. `@p1` lists its keys, `@p2` its rows. Returns `added` and `differs` for each row.
 *
 * 1. It locks the keys, so that within a key the order of sequences is the order of commits.
 * 2. It draws the sequences in order of arrival.
 * 3. It inserts in order of identity, so that two ingests of the same messages cannot deadlock.
 *
 * If two insert one message at the same instant, the second gets 2601 and runs again. Range locks would avoid that retry,
 * but digests are random, so unrelated ingests would wait for each other.
 *
 * The comparison waits for a locked row, or another type would pass for a repeat. It runs after the commit, so it holds no lock.
 */
function ingestSql(names: Names): string {
  const copied = `[Id], [Consumer], [Source], [ExternalMessageId], [MessageType], [Payload], [Headers], [CorrelationId],
    [PartitionKey], [Tenant], [MaxRetries], [LastError], [Sequence]`;
  const insert = `
  IF NOT EXISTS (SELECT 1 FROM ${names.inbox} AS i ${writing} WHERE i.[Identity] = @identity)
    INSERT INTO ${names.inbox} (${copied}, [CreatedAtUtc], [State], [ProcessedAtUtc])
    OUTPUT inserted.[Id] INTO @added ([Id])
    SELECT TOP (1) ${copied}, ${now}, IIF([LastError] IS NULL, 0, 3), IIF([LastError] IS NULL, NULL, ${now})
    FROM @input AS r WHERE r.[Identity] = @identity ORDER BY r.[n];`;
  const differs = (column: string): string =>
    `CONVERT(VARBINARY(MAX), i.[${column}]) <> CONVERT(VARBINARY(MAX), r.[${column}])`;
  return `
DECLARE @added TABLE ([Id] UNIQUEIDENTIFIER NOT NULL PRIMARY KEY);
DECLARE @input TABLE ([Identity] BINARY(32) NOT NULL, [n] INT NOT NULL, [Id] UNIQUEIDENTIFIER NOT NULL, [Consumer] NVARCHAR(200) NOT NULL,
  [Source] NVARCHAR(200) NOT NULL, [ExternalMessageId] NVARCHAR(300) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL,
  [Payload] NVARCHAR(MAX) NOT NULL, [Headers] NVARCHAR(MAX) NULL, [CorrelationId] NVARCHAR(200) NULL, [PartitionKey] NVARCHAR(200) NULL,
  [Tenant] NVARCHAR(200) NULL, [MaxRetries] INT NOT NULL, [LastError] NVARCHAR(MAX) NULL, [Sequence] BIGINT NOT NULL, PRIMARY KEY ([Identity], [n]));${atomically(`${lockKeys(names, { create: true })}
INSERT INTO @input ([Identity], [n], ${copied})
SELECT ${digestFrom('r.[identity]')}, r.[n], r.[id], r.[consumer], r.[source], r.[externalMessageId], r.[messageType], r.[payload], r.[headers],
  r.[correlationId], r.[partitionKey], r.[tenant], r.[maxRetries], r.[failedReason], NEXT VALUE FOR ${names.inboxSequence} OVER (ORDER BY r.[n])
FROM OPENJSON(@p2) WITH ([identity] CHAR(64), [n] INT, [id] UNIQUEIDENTIFIER, [consumer] NVARCHAR(200), [source] NVARCHAR(200),
  [externalMessageId] NVARCHAR(300), [messageType] NVARCHAR(200), [payload] NVARCHAR(MAX), [headers] NVARCHAR(MAX),
  [correlationId] NVARCHAR(200), [partitionKey] NVARCHAR(200), [tenant] NVARCHAR(200), [maxRetries] INT, [failedReason] NVARCHAR(MAX)) AS r;${ascending('@input', 'Identity', '@identity', insert)}${refreshKeys(names, { quiet: true })}`)}
SELECT IIF(a.[Id] IS NULL, 0, 1) AS [added], CASE WHEN a.[Id] IS NULL THEN (
  SELECT TOP (1) IIF((i.[ErasedAtUtc] IS NULL AND ${differs('Payload')}) OR ${differs('MessageType')} OR ${differs('Tenant')}, 1, 0)
  FROM ${names.inbox} AS i ${writing} WHERE i.[Identity] = r.[Identity]) END AS [differs]
FROM @input AS r LEFT JOIN @added AS a ON a.[Id] = r.[Id]
ORDER BY r.[n];`;
}

/**
 * Finds another message that the legacy unique index takes for source `@p1` and id `@p2`. They are parameters so that the
 * comparison uses the columns' own collation, as the index does. It need not be the database's.
 */
function legacyTwinSql(names: Names): string {
  return `
SELECT TOP (1) 1 AS [twin] FROM ${names.inbox} AS i ${committed}
WHERE i.[Source] = @p1 AND i.[ExternalMessageId] = @p2 AND ${besides(`i.[Identity] <> ${digestFrom('@p3')}`)};`;
}

/** Stores a batch. Throws `MessageRefused` before it writes anything if a row cannot be stored as it is. */
export async function ingestRows(
  database: InboxDatabase,
  names: Names,
  rows: readonly NewInboxRow[],
): Promise<readonly IngestResult[]> {
  if (rows.length === 0) return [];
  const input = rows.map(toJson);
  const values = [JSON.stringify(distinctKeys(input)), JSON.stringify(input)];
  try {
    const result = await retried(() => database.query(ingestSql(names), values));
    return result.rows.map((row) => ({ added: row['added'] === 1, differs: row['differs'] === 1 }));
  } catch (error) {
    if (duplicateKey(error)) await refuseLegacyTwin(database, names, input);
    throw error;
  }
}

/** The legacy unique index ignores case and trailing spaces. Treating such an id as a duplicate would lose its message. */
async function refuseLegacyTwin(
  database: Database,
  names: Names,
  input: readonly ReturnType<typeof toJson>[],
): Promise<void> {
  if ((await database.query(legacyIdentity, [names.inbox])).rows.length === 0) return;
  for (const { source, externalMessageId, identity } of input) {
    const { rows } = await database.query(legacyTwinSql(names), [source, externalMessageId, identity]);
    if (rows.length === 0) continue;
    throw new MessageRefused(
      'externalMessageId',
      'unique even when case and trailing spaces are ignored (to lift this restriction, run "relaybox migrate --replace-legacy-identity")',
      JSON.stringify(externalMessageId),
    );
  }
}

export function toJson(given: NewInboxRow, n: number) {
  const row = storableRow(given, n, { unit: 'UTF-16 code units', lengthOf: (text) => text.length });
  const identity = digestHex(row.consumer, row.source, row.externalMessageId);
  return { ...row, identity, headers: row.headers && JSON.stringify(row.headers) };
}
