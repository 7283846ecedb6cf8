import type { Database } from '../driver/database.ts';
import { shielded } from '../driver/execute.ts';

const INSTALLATIONS = `
SELECT nspname AS schema FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
WHERE relname = 'relaybox_schema_version' AND relkind = 'r' AND relpersistence <> 't' ORDER BY nspname`;

/** The schemas that have Relaybox's version table. It reads only the catalog. */
export async function installations(database: Database): Promise<string[]> {
  return (await shielded(database).query(INSTALLATIONS)).rows.map((row) => String(row['schema']));
}
