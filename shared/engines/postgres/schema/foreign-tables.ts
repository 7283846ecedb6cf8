import type { ForeignTable } from '../../common/migration/foreign-table.ts';
import type { Database } from '../driver/database.ts';
import type { Names } from '../names.ts';
import { type Expected, expectedSchema } from './expected-schema.ts';

interface Existing {
  readonly name: string;
  readonly isTable: boolean;
  readonly hasKey: boolean;
  /** Each column's type. A domain counts as its base type, and every kind of number as `number`. */
  readonly columns: Readonly<Record<string, string>> | null;
}

/** It reads only the catalog, because reading a stranger's table could run their code. */
const EXISTING = `
SELECT name, c.relkind IN ('r', 'p') AS "isTable",
  EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary) AS "hasKey",
  (SELECT json_object_agg(a.attname, CASE WHEN t.typcategory = 'N' THEN 'number'
     WHEN t.typtype = 'd' THEN format_type(t.typbasetype, NULL) ELSE format_type(t.oid, NULL) END)
   FROM pg_attribute AS a JOIN pg_type AS t ON t.oid = a.atttypid
   WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped) AS columns
FROM unnest($1::text[]) AS name JOIN pg_class AS c ON c.oid = to_regclass(name)`;

/** What the steps expect of a table that they did not create. A repair adds its other columns afterwards. */
interface Needed {
  readonly columns: readonly string[];
  readonly types?: Readonly<Record<string, string>>;
  readonly setting?: ForeignTable['setting'];
}

function neededOf(names: Names): Record<string, Needed> {
  const message = ['id', 'state', 'created_at_utc', 'next_attempt_at_utc', 'processed_at_utc'];
  const types = { id: 'uuid', state: 'number' };
  return {
    [names.outbox]: {
      setting: 'outboxTable',
      columns: [...message, 'destination', 'locked_until_utc'],
      types,
    },
    [names.inbox]: {
      setting: 'inboxTable',
      columns: [...message, 'source', 'external_message_id', 'message_type', 'headers', 'last_error'],
      types: { ...types, headers: 'jsonb' },
    },
    [names.outboxArchive]: { setting: 'outboxTable', columns: ['id', 'processed_at_utc'] },
    [`${names.schema}.inbox_keys`]: {
      columns: ['consumer', 'head_type', 'head_sequence', 'blocked', 'next_attempt_at_utc'],
    },
    [`${names.schema}.inbox_receipts`]: { columns: ['received_at_utc'] },
  };
}

/** The tables that already have one of our names, each with what would make a first migration fail. */
export async function foreignTables(database: Database, names: Names): Promise<ForeignTable[]> {
  const tables = expectedSchema(names, false).filter(({ kind }) => kind === 'table');
  const { rows } = await database.query(EXISTING, [tables.map(({ name }) => name)]);
  const needs = neededOf(names);
  const found: ForeignTable[] = [];
  for (const expected of tables) {
    const existing = (rows as unknown as Existing[]).find(({ name }) => name === expected.name);
    if (existing) found.push(await compare(database, existing, expected, needs[expected.name]));
  }
  return found;
}

async function compare(
  database: Database,
  existing: Existing,
  expected: Expected,
  needed: Needed = { columns: [] },
): Promise<ForeignTable> {
  const { name } = existing;
  const { setting, types = {} } = needed;
  if (!existing.isTable) return { name, setting, missing: [], problems: ['it is not a table'] };
  const columns = existing.columns ?? {};
  const required = new Set([...needed.columns, ...(await cannotBeAdded(database, existing, expected))]);
  const problems = Object.entries(types)
    .filter(([column, type]) => column in columns && columns[column]?.replaceAll('"', '') !== type)
    .map(([column, type]) => `its column ${column} is not a ${type}`);
  return { name, setting, missing: [...required].filter((column) => !(column in columns)), problems };
}

/** A repair cannot add a second primary key, or a column for which the existing rows have no value. */
async function cannotBeAdded(database: Database, existing: Existing, expected: Expected): Promise<string[]> {
  const absent = [...expected.columns].filter(([name]) => existing.columns?.[name] === undefined);
  const mandatory = absent.filter(([, column]) => column.notNull && column.default === undefined);
  // Measuring a table waits for its lock, so a table that has every such column is not measured.
  if (mandatory.length === 0) return [];
  const { rows } = await database.query('SELECT pg_relation_size($1::regclass) > 0 AS filled', [
    existing.name,
  ]);
  if (rows[0]?.['filled']) return mandatory.map(([name]) => name);
  const keys = mandatory.filter(([, { definition }]) => definition.includes('PRIMARY KEY'));
  return existing.hasKey ? keys.map(([name]) => name) : [];
}
