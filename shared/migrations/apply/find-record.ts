/** Finds a folder's record. Services with logins of their own can each have one, in schemas of their own. */
import { ConfigurationError } from '../../core/errors.ts';
import { sqlState } from '../../engines/postgres/driver/connection-errors.ts';
import { MIGRATIONS_TABLE } from '../../engines/postgres/names.ts';
import { digestOf, type Folder } from '../folder/folder.ts';
import { NO_RIGHT } from '../read/sql-states.ts';
import { type Entry, FileRecord } from './record.ts';
import { withStatement } from './refusal.ts';
import type { Send } from './sessions.ts';

/** Each name is SQL. */
interface Login {
  readonly role: string;
  readonly database: string;
  /** Null if no schema of its path exists, or it may use none. */
  readonly schema: string | null;
}

interface Place {
  /** As SQL. */
  readonly schema: string;
  readonly plainSchema: string;
  readonly owner: string;
  /** The login owns the table, or has it in its default schema. */
  readonly own: boolean;
  readonly onPath: boolean;
  readonly usable: boolean;
}

export interface FoundRecord {
  readonly record: FileRecord;
  /** Of all folders. */
  readonly entries: readonly Entry[];
  /** Records that this login cannot read, with the error for the case that one may be this folder's. */
  readonly hidden: readonly { readonly schema: string; readonly error: Error }[];
  /** Creates the table if it is missing. */
  create(): Promise<void>;
}

const LOGIN = `SELECT quote_ident(current_user) AS role, quote_ident(current_database()) AS database,
  quote_ident(current_schema()) AS schema`;

const PLACES = `
SELECT quote_ident(nspname) AS schema, nspname AS "plainSchema", relowner::regrole::text AS owner,
  nspname IS NOT DISTINCT FROM current_schema() OR pg_get_userbyid(relowner) = current_user AS own,
  nspname = ANY (current_schemas(false)) AS "onPath",
  has_schema_privilege(n.oid, 'USAGE') AND NOT row_security_active(c.oid) AND has_table_privilege(c.oid, 'SELECT')
    AND has_table_privilege(c.oid, 'INSERT') AND has_table_privilege(c.oid, 'UPDATE') AS usable
FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = relnamespace
WHERE relname = '${MIGRATIONS_TABLE}' AND relkind = 'r' AND relpersistence <> 't'
ORDER BY array_position(current_schemas(false), nspname), c.oid`;

export async function findRecord(send: Send, folder: Folder): Promise<FoundRecord> {
  const [login] = (await send<Login>(LOGIN)) as [Login];
  const places: (Place & Pick<FoundRecord, 'record' | 'entries'>)[] = [];
  for (const place of await send<Place>(PLACES)) {
    const record = new FileRecord(place.schema, folder.id);
    places.push({ ...place, record, entries: place.usable ? await send<Entry>(record.readSql()) : [] });
  }
  const digests = new Set(folder.files.map((file) => digestOf(file)));
  const isOfId = ({ id }: Entry): boolean => id === folder.id;
  const knowing = places.filter(({ entries }) =>
    entries.filter(isOfId).some(({ digest }) => digests.has(digest)),
  );
  const found =
    places.find(({ own, entries }) => own && entries.some(isOfId)) ??
    knowing[0] ??
    places.find(({ own }) => own);
  if (found && !found.usable) throw noRights(login, found);
  if (found && !found.own && !found.onPath)
    throw elsewhere(login, found, 'give this addMigration another id');
  const hidden = places
    .filter(({ usable }) => !usable)
    .map((place) => ({ schema: place.plainSchema, error: elsewhere(login, place, "set baseline: 'none'") }));
  if (found) return { record: found.record, entries: found.entries, hidden, create: async () => {} };
  const record = new FileRecord(login.schema ?? 'public', folder.id);
  return { record, entries: [], hidden, create: () => create(send, login, record) };
}

async function create(send: Send, { role, schema }: Login, record: FileRecord): Promise<void> {
  try {
    await send(record.createSql());
  } catch (error) {
    if (sqlState(error) === NO_RIGHT) {
      throw withStatement(
        [
          `The login ${role} may not create ${record.table}, so no file ran. Run the statement as an administrator.`,
        ],
        `GRANT USAGE, CREATE ON SCHEMA ${schema ?? 'public'} TO ${role}`,
      );
    }
    if (schema !== null) throw error;
    throw new ConfigurationError(
      `No schema on the search path of ${role} exists, so ${MIGRATIONS_TABLE} has no place. Create one of them.`,
      { cause: error },
    );
  }
}

function noRights({ role }: Login, { schema, owner }: Place): Error {
  return withStatement(
    [
      `The login ${role} may not use ${schema}.${MIGRATIONS_TABLE}, which belongs to ${owner}. So no file ran.`,
      'If the login has changed, see docs/migrations.md#change-the-login. To share the table, run the statement as an administrator.',
      `It turns off the table's row-level security, so ${role} and every other role with rights on it can change the records of all folders.`,
    ],
    `GRANT USAGE ON SCHEMA ${schema} TO ${role}; GRANT SELECT, INSERT, UPDATE, DELETE ON ${schema}.${MIGRATIONS_TABLE} TO ${role}; ALTER TABLE ${schema}.${MIGRATIONS_TABLE} DISABLE ROW LEVEL SECURITY`,
  );
}

function elsewhere({ role, database }: Login, { schema, owner }: Place, forNewTables: string): Error {
  return withStatement(
    [
      `The login ${owner} may have applied these files in the schema ${schema}, which is not the default schema of ${role}.`,
      `They would create empty copies of your tables, so none ran. If you want new tables, ${forNewTables}.`,
      `If ${role} replaces that login, run the statement as an administrator.`,
      `It gives ${role} all rights of ${owner}, and replaces its search path, so add any schema that it still needs.`,
    ],
    `GRANT ${owner} TO ${role}; ALTER ROLE ${role} IN DATABASE ${database} SET search_path = ${[...new Set([schema, 'public'])].join(', ')}`,
  );
}
