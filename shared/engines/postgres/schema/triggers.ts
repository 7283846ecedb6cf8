import { selectsAllColumns, type Trigger, withoutComments } from '../../common/migration/triggers.ts';
import type { Database } from '../driver/database.ts';

/** The server's own functions, such as those of foreign keys, have the language `internal`. */
const TRIGGERS = `
SELECT quote_ident(t.tgname) AS name, given.name AS table, l.lanname AS language, p.prosrc AS body
FROM unnest($1::text[]) AS given (name)
JOIN pg_trigger AS t ON t.tgrelid = to_regclass(given.name)
JOIN pg_proc AS p ON p.oid = t.tgfoid
JOIN pg_language AS l ON l.oid = p.prolang
WHERE t.tgenabled <> 'D' AND l.lanname <> 'internal'
ORDER BY 2, 1`;

const ROW = String.raw`\b(?:new|old)\b(?:\.\*)?`;
/** The uses of a whole row that work with any columns. */
const HARMLESS = new RegExp(
  [
    String.raw`\b(?:to_jsonb?|row_to_json|hstore)\s*\(\s*\w+(?:\.\*)?\s*\)`,
    String.raw`\breturn\s+(?:${ROW}|coalesce\s*\(\s*${ROW}\s*,\s*${ROW}\s*\))`,
    String.raw`${ROW}\s+is\s+(?:not\s+)?distinct\s+from\s+${ROW}`,
  ].join('|'),
  'gi',
);

/**
 * The triggers on these tables that may copy whole rows. That includes each one in a language that we cannot read. It
 * misses a copy in another function that gets only the row's id, and a trigger on a single partition.
 */
export async function copyingTriggers(database: Database, tables: readonly string[]): Promise<Trigger[]> {
  const { rows } = await database.query(TRIGGERS, [tables]);
  return rows
    .filter(({ language, body }) => language !== 'plpgsql' || usesWholeRows(String(body)))
    .map(({ name, table }) => ({ name: String(name), table: String(table) }));
}

function usesWholeRows(body: string): boolean {
  const code = withoutComments(body).replace(HARMLESS, ' ');
  if (selectsAllColumns(code)) return true;
  // A row that is passed on may be copied elsewhere. `TABLE name` is short for `SELECT * FROM name`.
  return /\b(?:new|old)\b(?!\s*\.)|\binsert\b[^;]*\stable\s/i.test(code.replace(/'[^']*'/g, ' '));
}
