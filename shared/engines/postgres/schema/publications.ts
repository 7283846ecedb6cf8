import { stepKey } from '../../common/migration/steps.ts';
import { widenedTables } from '../../common/migration/triggers.ts';
import type { Database } from '../driver/database.ts';
import type { Names } from '../names.ts';
import { migrationSteps } from './migration-steps.ts';

/**
 * The publications that send every column of some of the given tables. One that does not name such a table has it through
 * its schema or through ALL TABLES, and so takes in new tables. Before PostgreSQL 15, there is no `prattrs`.
 */
const PUBLICATIONS = `
SELECT quote_ident(p.pubname) AS name, bool_or(r.prpubid IS NULL) AS grows, string_agg(t.name, ', ' ORDER BY t.name) AS tables
FROM pg_publication AS p CROSS JOIN unnest($1::text[]) AS t (name)
LEFT JOIN pg_class AS c ON c.oid = to_regclass(t.name)
LEFT JOIN pg_publication_rel AS r ON r.prpubid = p.oid AND r.prrelid = c.oid
WHERE to_jsonb(r) ->> 'prattrs' IS NULL AND (p.puballtables OR r.prpubid IS NOT NULL
  OR p.pubname IN (SELECT pubname FROM pg_publication_tables WHERE schemaname = $2 AND tablename = c.relname))
GROUP BY 1 ORDER BY 1`;

/** Warns of each publication that carries what these steps add. Logical replication does not copy a change of schema. */
export async function publicationWarnings(
  database: Database,
  names: Names,
  steps: readonly string[],
): Promise<string[]> {
  const tableOfStep: Record<string, string> = { '15 traffic': names.traffic, '21 tenants': names.tenants };
  const created = steps.flatMap((step) => tableOfStep[step] ?? []);
  const newTables = created.map((table) => `the new table ${table} and `).join('');
  const widened = widenedTables(migrationSteps(names).filter((step) => steps.includes(stepKey(step))));
  if (widened.length === 0) return [];
  const { rows } = await database.query(PUBLICATIONS, [widened, names.plain.schema]);
  return rows.map(({ name, grows, tables }) => {
    const added = `${grows ? newTables : ''}the new columns of ${tables}`;
    return `The publication ${name} will carry ${added}. A subscriber that lacks them stops applying all changes, including your own. Add them on each subscriber, as "Logical replication" in docs/tables.md describes.`;
  });
}
