/**
 * Looks for signs that the files of a folder without a record have run.
 *
 * A table counts if it is in the login's search path, or in a schema that a file names. Relaybox's tables and an
 * extension's do not count. A name that SQL computes is not seen.
 */
import { tablesOf } from '../../engines/common/grants.ts';
import { MIGRATIONS_TABLE, type Names, postgresNames, quoted } from '../../engines/postgres/names.ts';
import type { SqlFile } from '../folder/folder.ts';
import type { QualifiedName } from '../folder/outline.ts';
import { TableUse } from '../folder/tables.ts';
import { isRepeatable } from '../read/names.ts';
import type { Send } from './sessions.ts';

export interface Traces {
  /** The tables that exist, and that a file names. */
  readonly named: readonly QualifiedName[];
  /** Those that a file creates. */
  readonly created: readonly QualifiedName[];
  /** The tables that the numbered files would have left behind, and that do not exist. */
  readonly missing: readonly QualifiedName[];
  /** The files create no table that could show whether they have run, and the database is not empty. */
  readonly unknowable: boolean;
  /** Every schema with a table whose name a file uses, also if the login cannot see it. */
  readonly schemas: ReadonlySet<string>;
  /** The tables of this name that may be another tool's history of these files, as SQL. */
  historyTables(name: string): string[];
}

interface Table {
  readonly schema: string;
  readonly name: string;
  readonly onPath: boolean;
}

const TABLES = `
SELECT nspname AS schema, relname AS name, nspname = ANY (current_schemas(false)) AS "onPath"
FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'f', 'm') AND nspname !~ '^(pg_|information_schema$)' AND relname <> '${MIGRATIONS_TABLE}'
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')`;

export async function tracesOf(send: Send, files: readonly SqlFile[], names: Names): Promise<Traces> {
  const all = await send<Table>(TABLES);
  const ours = relayboxTables(all, names);
  const byName = Map.groupBy(all, ({ name }) => name);
  const use = useOf(files);
  const numbered = files.filter(({ name }) => !isRepeatable(name));
  const { lasting } = numbered.length === files.length ? use : useOf(numbered);
  // A file can set its own path, so a bare name counts in every schema that the files mention.
  const meant = ({ schema, name }: QualifiedName): Table[] =>
    (byName.get(name) ?? []).filter((table) =>
      schema === undefined ? table.onPath || use.words.has(table.schema) : table.schema === schema,
    );
  const theirs = (tables: readonly Table[]): Table[] =>
    [...new Set(tables)].filter((table) => !ours.has(sqlOf(table)));
  const created = theirs(use.created.flatMap(meant));
  return {
    named: theirs([...use.created, ...use.named].flatMap(meant)),
    created,
    missing: lasting.filter((table) => meant(table).length === 0),
    unknowable: use.created.length === 0 && theirs(all).length > 0,
    schemas: new Set(
      theirs(use.named.flatMap(({ name }) => byName.get(name) ?? [])).map(({ schema }) => schema),
    ),
    historyTables(name) {
      const near = (byName.get(name) ?? []).filter(
        ({ schema, onPath }) => onPath || schema === 'public' || use.words.has(schema),
      );
      // A neighbour's history can have a name in common with these files, such as that of the first.
      const beside = near.filter(({ schema }) => created.some((table) => table.schema === schema));
      return (beside.length > 0 ? beside : near).map(sqlOf);
    },
  };
}

function useOf(files: readonly SqlFile[]): TableUse {
  return new TableUse(files.flatMap(({ statements }) => statements));
}

/** This construct's tables, and those of others in the same database. */
function relayboxTables(all: readonly Table[], own: Names): Set<string> {
  const others = all
    .filter(({ name }) => name === 'relaybox_schema_version')
    .map(({ schema }) => schema)
    .filter((schema) => schema !== own.plain.schema)
    .map((schema) => postgresNames({ schema }));
  return new Set([own, ...others].flatMap(tablesOf));
}

function sqlOf({ schema, name }: Table): string {
  return `${quoted(schema)}.${quoted(name)}`;
}
