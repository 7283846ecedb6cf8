import type { FoundRow, RowLookup } from '../../../inbox/store/store.ts';
import { storedHeaders } from '../../../message/stored-headers.ts';
import type { Database } from '../driver/database.ts';
import { execute } from '../driver/execute.ts';
import { statement } from '../driver/statement.ts';
import type { Names } from '../names.ts';

/** LATERAL with LIMIT keeps each lookup an index probe. */
const find = statement({
  parameters: ['consumer', 'source', 'externalMessageIds'],
  sql: (
    names,
    $,
  ) => `SELECT given.id, i.message_type, i.tenant, i.headers::text FROM unnest(${$.externalMessageIds}::text[]) AS given (id) CROSS JOIN LATERAL (
  SELECT message_type, tenant, headers FROM ${names.inbox} WHERE consumer = ${$.consumer} AND source = ${$.source} AND external_message_id = given.id LIMIT 1
) AS i`,
});

/** Finds rows by their identity. */
export async function findRows(database: Database, names: Names, lookup: RowLookup): Promise<FoundRow[]> {
  const { rows } = await execute(database, find(names, lookup));
  return rows.map((row) => ({
    externalMessageId: row['id'] as string,
    messageType: row['message_type'] as string,
    ...(row['tenant'] != null && { tenant: String(row['tenant']) }),
    headers: storedHeaders(row['headers'] as string | null),
  }));
}
