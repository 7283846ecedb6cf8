import type { FoundRow, RowLookup } from '../../../inbox/store/store.ts';
import { storedHeaders } from '../../../message/stored-headers.ts';
import { digestFrom, digestHex } from '../digest.ts';
import type { Database } from '../driver/database.ts';
import { writing } from '../hints.ts';
import type { Names } from '../names.ts';

/** Finds rows by their identity. It waits for a locked row, because skipping one would store its message again. */
export async function findRows(database: Database, names: Names, lookup: RowLookup): Promise<FoundRow[]> {
  const digests = lookup.externalMessageIds.map((id) => digestHex(lookup.consumer, lookup.source, id));
  const { rows } = await database.query(
    `
SELECT i.[ExternalMessageId] AS [id], i.[MessageType] AS [message_type], i.[Tenant] AS [tenant], i.[Headers] AS [headers]
FROM OPENJSON(@p1) WITH ([digest] CHAR(64) '$') AS d
INNER JOIN ${names.inbox} AS i ${writing} ON i.[Identity] = ${digestFrom('d.[digest]')};`,
    [JSON.stringify(digests)],
  );
  return rows.map((row) => ({
    externalMessageId: row['id'] as string,
    messageType: row['message_type'] as string,
    ...(row['tenant'] != null && { tenant: String(row['tenant']) }),
    headers: storedHeaders((row['headers'] ?? null) as string | null),
  }));
}
