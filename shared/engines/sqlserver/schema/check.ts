import { SchemaError } from '../../../core/errors.ts';
import { type Needs, needs, rightsOf, SELECT_KINDS } from '../../common/grants.ts';
import { type Drift, refuseDrift, sequenceBehind } from '../../common/migration/drift.ts';
import {
  lookRefused,
  migrationMissing,
  type SchemaFound,
  type SchemaReport,
  schemaReport,
} from '../../common/schema-check.ts';
import { permissionDenied, sqlNumber } from '../driver/connection-errors.ts';
import type { Database, DatabaseResult } from '../driver/database.ts';
import { by, looking, rowsIn } from '../hints.ts';
import { DEFAULT_NAMES, literal, type Names, quoted } from '../names.ts';
import { hinted } from '../plan-hints.ts';
import { legacyIdentity } from './legacy-identity.ts';
import { migrationFiles } from './migration-files.ts';

export { type Needs, needs } from '../../common/grants.ts';
export type { SchemaReport } from '../../common/schema-check.ts';

/** OPENJSON needs the compatibility level of SQL Server 2016, even on a newer server. */
const LEAST_LEVEL = 130;

/**
 * The startup check: is it safe for this login to work here? Throws `SchemaError` for a missing migration, grant, table or
 * key, for row-level security, and for a sequence that was set back. The doctor compares the rest of the schema.
 *
 * @param needed for example `needs.relay`
 */
export async function checkSchema(
  database: Database,
  names: Names,
  needed: Needs = needs.maintain,
): Promise<SchemaReport> {
  const found = await look(database, names, needed);
  const index = names.placeholders['inbox_index_identity'];
  const report = schemaReport(found, {
    plain: names.plain,
    defaultNames: DEFAULT_NAMES,
    files: migrationFiles,
    createIdentity: `CREATE UNIQUE INDEX ${index} ON ${names.inbox} ([Identity])`,
  });
  for (const box of ['outbox', 'inbox'] as const) {
    if (needed[`${box}Sequence`]?.includes('SELECT')) refuseDrift(await sequenceDrift(database, names, box));
  }
  return report;
}

/** Whether a security policy filters the table that `name` names. */
export function hidesRows(name: string): string {
  return `EXISTS (
    SELECT 1 FROM sys.security_predicates AS f WITH (NOLOCK) JOIN sys.security_policies AS y WITH (NOLOCK) ON y.[object_id] = f.[object_id]
    WHERE f.[target_object_id] = OBJECT_ID(${name}) AND f.[predicate_type] = 0 AND y.[is_enabled] = 1)`;
}

/** A function's needs in SQL Server's words. */
export function permissionsOf(names: Names, needed: Needs): { object: string; permission: string }[] {
  return rightsOf(needed).flatMap(({ relation, privilege }) => {
    const object = names[relation];
    if (relation.endsWith('Sequence'))
      return { object, permission: privilege === 'USAGE' ? 'UPDATE' : 'VIEW DEFINITION' };
    // There is no ON CONFLICT, so the relay reads the archive before it inserts.
    if (relation === 'outboxArchive' && privilege === 'INSERT')
      return [
        { object, permission: 'SELECT' },
        { object, permission: privilege },
      ];
    return { object, permission: privilege === SELECT_KINDS ? 'SELECT' : privilege };
  });
}

/**
 * Finds out if a sequence is behind a sample of the unfinished rows. It reads the rows first, because the sequence moves on.
 * The conversion may run on other sequences too, so it is to the widest type that one can have.
 */
export async function sequenceDrift(
  database: Database,
  names: Names,
  box: 'outbox' | 'inbox',
): Promise<Drift[]> {
  const [table, sequence] = [names[box], names[`${box}Sequence`]];
  const unfinished =
    box === 'outbox'
      ? `${table} AS t ${by(looking, names, 'outbox_index_due')} WHERE t.[Parked] IN (0, 1) AND t.[State] = 0`
      : rowsIn(names, 'inbox_index_key', 't', by);
  const { rows } = await hinted(database, names).query(
    `
DECLARE @stored BIGINT = (SELECT MAX(r.[Sequence]) FROM (SELECT TOP (5000) t.[Sequence] FROM ${unfinished}) AS r);
SELECT @stored AS [stored] FROM sys.sequences AS s WITH (NOLOCK) WHERE s.[object_id] = OBJECT_ID(@p1) AND CONVERT(DECIMAL(38, 0), s.[current_value]) < @stored;`,
    [sequence],
  );
  const repair = `DECLARE @sql NVARCHAR(MAX) = (SELECT CONCAT(${literal(`ALTER SEQUENCE ${sequence} RESTART WITH `)}, MAX([Sequence]) + 1000000) FROM ${table}); EXEC (@sql);`;
  return rows.map((row) => sequenceBehind(sequence, row['stored'], repair));
}

/** True for a table that exists and has no primary key. `table` is an expression for its name. */
export function lacksKey(table: string): string {
  return `OBJECTPROPERTY(OBJECT_ID(${table}, N'U'), 'TableHasPrimaryKey') = 0`;
}

/** Throws if the database behaves like an older server, without OPENJSON. */
export function refuseLevel(level: number, database: string): void {
  if (level >= LEAST_LEVEL) return;
  throw new SchemaError(
    `The database ${quoted(database)} is at compatibility level ${level}, but Relaybox needs ${LEAST_LEVEL} (SQL Server 2016) or higher. Run ALTER DATABASE ${quoted(database)} SET COMPATIBILITY_LEVEL = ${LEAST_LEVEL}. Babelfish cannot run Relaybox at any level, so on Aurora use the PostgreSQL engine.`,
  );
}

/** At too low a level, the server reports OPENJSON as a syntax error or an unknown object. */
async function explainLevel(database: Database, error: unknown): Promise<void> {
  if (![102, 156, 208, 319].includes(sqlNumber(error) ?? 0)) return;
  const text = `SELECT d.[name], d.[compatibility_level] AS [level] FROM sys.databases AS d WHERE d.[database_id] = DB_ID();`;
  const [row] = (await database.query(text).catch(() => undefined))?.rows ?? [];
  if (row) refuseLevel(Number(row['level']), String(row['name']));
}

async function look(database: Database, names: Names, needed: Needs): Promise<SchemaFound> {
  const wanted = permissionsOf(names, needed);
  let answer: DatabaseResult;
  try {
    answer = await database.query(checkSql(names), [
      names.inbox,
      names.plain.outboxTable,
      names.plain.inboxTable,
      JSON.stringify(wanted),
    ]);
  } catch (error) {
    await explainLevel(database, error);
    // Invalid object name.
    if (sqlNumber(error) === 208)
      throw migrationMissing(names.plain, DEFAULT_NAMES, migrationFiles[0], { cause: error });
    if (permissionDenied(error)) throw lookRefused(error, [`SELECT ON OBJECT::${names.version}`]);
    throw error;
  }
  const [[facts = {}] = [], versions = [], lacking = [], legacyIndexes = [], objects = []] = answer.sets;
  return {
    versions: versions.map((row) => Number(row['version'])),
    lacking: lacking.map((row) => String(row['grant'])),
    filtered: objects.filter((row) => row['filtered'] === 1).map((row) => String(row['name'])),
    damage: objects.filter((row) => row['damage']).map((row) => `${row['name']} ${row['damage']}`),
    login: quoted(String(facts['login'])),
    legacyIdentity: legacyIndexes.length > 0,
    // A login without rights on the inbox cannot see its indexes.
    identity: !needed.inbox || Number(facts['identity']) > 0,
  };
}

/**
 * To a login that cannot alter the schema, a missing object looks like one that it has no rights on.
 * The catalog is read without locks, because a scan would wait for an uncommitted change to any other table.
 */
function checkSql(names: Names): string {
  return `
SELECT USER_NAME() AS [login],
  (SELECT COUNT(*) FROM sys.indexes AS x WITH (NOLOCK)
   JOIN sys.index_columns AS c WITH (NOLOCK) ON c.[object_id] = x.[object_id] AND c.[index_id] = x.[index_id] AND c.[is_included_column] = 0
   JOIN sys.columns AS n WITH (NOLOCK) ON n.[object_id] = c.[object_id] AND n.[column_id] = c.[column_id] AND n.[name] = N'Identity'
   WHERE x.[object_id] = OBJECT_ID(@p1) AND x.[is_unique] = 1 AND x.[is_disabled] = 0 AND x.[has_filter] = 0
     AND 1 = (SELECT COUNT(*) FROM sys.index_columns AS k WITH (NOLOCK) WHERE k.[object_id] = x.[object_id] AND k.[index_id] = x.[index_id] AND k.[is_included_column] = 0)) AS [identity];
SELECT v.[Version] AS [version] FROM ${names.version} AS v
WHERE v.[Step] = N'complete' AND v.[OutboxTable] = @p2 AND v.[InboxTable] = @p3;
SELECT w.[p] + N' ON OBJECT::' + w.[r] AS [grant]
FROM OPENJSON(@p4) WITH ([p] NVARCHAR(20) '$.permission', [r] NVARCHAR(600) '$.object') AS w
WHERE HAS_PERMS_BY_NAME(w.[r], 'OBJECT', w.[p]) = 0;
${legacyIdentity};
SELECT DISTINCT w.[r] AS [name],
  CASE WHEN ${hidesRows('w.[r]')} THEN 1 ELSE 0 END AS [filtered],
  CASE WHEN OBJECT_ID(w.[r]) IS NULL AND HAS_PERMS_BY_NAME(${literal(names.schema)}, 'SCHEMA', 'ALTER') = 1 THEN N'is missing'
    WHEN ${lacksKey('w.[r]')} THEN N'is missing its primary key'
    WHEN EXISTS (SELECT 1 FROM sys.columns AS c WITH (NOLOCK) WHERE c.[object_id] = OBJECT_ID(w.[r]) AND c.[name] = N'Sequence' AND c.[default_object_id] = 0
      AND c.[object_id] IN (OBJECT_ID(@p1), OBJECT_ID(${literal(names.outbox)}))) THEN N'is missing the default on its Sequence column' END AS [damage]
FROM OPENJSON(@p4) WITH ([r] NVARCHAR(600) '$.object') AS w;`;
}
