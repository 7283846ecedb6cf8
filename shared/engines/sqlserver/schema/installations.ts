import type { Database } from '../driver/database.ts';

const INSTALLATIONS = `
SELECT SCHEMA_NAME(t.[schema_id]) AS [schema] FROM sys.tables AS t WITH (NOLOCK) WHERE t.[name] = N'RelayboxSchemaVersion' ORDER BY [schema];`;

/** The schemas that have Relaybox's version table, as far as this login may see them. */
export async function installations(database: Database): Promise<string[]> {
  return (await database.query(INSTALLATIONS)).rows.map((row) => String(row['schema']));
}
