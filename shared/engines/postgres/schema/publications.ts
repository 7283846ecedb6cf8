import type { Database } from '../driver/database.ts';
import type { Names } from '../names.ts';

/**
 * The publications that send every column of the inbox. One that does not name the inbox has it through its schema or
 * through ALL TABLES, and so takes in new tables. Before PostgreSQL 15, there is no `prattrs`.
 */
const PUBLICATIONS = `
SELECT quote_ident(p.pubname) AS name, r.prpubid IS NULL AS grows
FROM pg_publication AS p LEFT JOIN pg_publication_rel AS r ON r.prpubid = p.oid AND r.prrelid = to_regclass($1)
WHERE to_jsonb(r) ->> 'prattrs' IS NULL
  AND (p.puballtables OR p.pubname IN (SELECT pubname FROM pg_publication_tables WHERE schemaname = $2 AND tablename = $3))
ORDER BY 1`;

/** Warns of each publication that carries what these steps add. Logical replication does not copy a change of schema. */
export async function publicationWarnings(
  database: Database,
  { inbox, traffic, plain }: Names,
  steps: readonly string[],
): Promise<string[]> {
  if (!steps.includes('15 traffic')) return [];
  const { rows } = await database.query(PUBLICATIONS, [inbox, plain.schema, plain.inboxTable]);
  return rows.map(({ name, grows }) => {
    const added = `${grows ? `the new table ${traffic} and ` : ''}the new columns of ${inbox}`;
    return `The publication ${name} will carry ${added}. A subscriber that lacks them stops applying all changes, including your own. Add them on each subscriber, as "Logical replication" in docs/tables.md describes.`;
  });
}
