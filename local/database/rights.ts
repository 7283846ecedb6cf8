/** Asks a PostgreSQL database what the logins of a deployment could not use. It only reads. */
import type { LoginRights } from '../../shared/core/local-note.ts';
import { tablesOf as relayboxTables } from '../../shared/engines/common/grants.ts';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { listedTable } from '../../shared/engines/postgres/schema/grants.ts';
import type { LocalDatabase } from './app-databases.ts';
import { query, tablesOf } from './database.ts';

/** A table, view or sequence, named as in `logins.tables`. */
export interface Unusable {
  readonly name: string;
  /** False if the logins have a right on it, but row-level security hides every row. */
  readonly denied: boolean;
}

/** Where migration tools record what has run. */
const HISTORIES = [
  '__drizzle_migrations',
  '_prisma_migrations',
  'databasechangelog',
  'databasechangeloglock',
  'flyway_schema_history',
  'knex_migrations',
  'knex_migrations_lock',
  'kysely_migration',
  'kysely_migration_lock',
  'migrations',
  'mikro_orm_migrations',
  'pgmigrations',
  'relaybox_migrations',
  'schema_migrations',
  'schemaversion',
  'SequelizeData',
  'SequelizeMeta',
  'typeorm_metadata',
];

/** A dependency of type `e` marks a part of an extension, and `i` the sequence of an identity column. */
const RELATIONS = `
  SELECT oid FROM pg_class c
  WHERE relkind IN ('r', 'p', 'f', 'v', 'm', 'S') AND relpersistence <> 't' AND NOT relispartition
    AND relname <> ALL ($1::name[])
    AND NOT EXISTS (
      SELECT FROM pg_depend
      WHERE (classid, objid, objsubid) = ('pg_class'::regclass, c.oid, 0) AND deptype IN ('e', 'i'))`;

/** Checks the relations `$1`, given the tables `$2` and the roles `$3` of `logins`. `$4` says that it is true. */
const UNUSABLE = `
  WITH listed AS (
    SELECT oid, relnamespace FROM pg_class
    WHERE oid IN (SELECT to_regclass(unnest($2::text[]))) OR $4 AND relnamespace = to_regnamespace('public')
  ), roles AS (
    -- Each role that a login can act as. A migration may also grant to a login by its name.
    SELECT oid, rolname, rolsuper OR rolbypassrls AS bypasses FROM pg_roles r
    WHERE EXISTS (SELECT FROM unnest($3::name[]) given WHERE pg_has_role(given, r.oid, 'MEMBER'))
      OR rolname ~ '_(producer|handler|consumer)$'
    UNION ALL SELECT 0, 'public', false
  ), uses AS (
    -- The sequences that a table owns, or calls in a default.
    SELECT refobjid AS table_id, objid AS sequence_id FROM pg_depend
    WHERE classid = 'pg_class'::regclass AND deptype = 'a'
    UNION SELECT adrelid, refobjid FROM pg_depend JOIN pg_attrdef d ON (classid, objid) = ('pg_attrdef'::regclass, d.oid)
  ), checked AS (
    SELECT nspname, relname,
      CASE
        WHEN c.oid IN (SELECT oid FROM listed) THEN false
        WHEN relkind = 'S' AND c.oid IN (SELECT sequence_id FROM uses) THEN
          -- A listed table brings its sequences. Any other needs them only if a role may insert into it.
          NOT EXISTS (SELECT FROM uses JOIN listed ON listed.oid = table_id WHERE sequence_id = c.oid)
          AND EXISTS (SELECT FROM uses, roles WHERE sequence_id = c.oid AND has_any_column_privilege(rolname, table_id, 'INSERT'))
          AND NOT EXISTS (SELECT FROM roles WHERE has_sequence_privilege(rolname, c.oid, 'USAGE, UPDATE'))
        WHEN n.oid NOT IN (SELECT relnamespace FROM listed)
          AND NOT EXISTS (SELECT FROM roles WHERE has_schema_privilege(rolname, n.oid, 'USAGE')) THEN true
        WHEN relkind = 'S' THEN
          NOT EXISTS (SELECT FROM roles WHERE has_sequence_privilege(rolname, c.oid, 'USAGE, UPDATE'))
        ELSE NOT EXISTS (
          SELECT FROM roles
          WHERE has_any_column_privilege(rolname, c.oid, 'SELECT, INSERT, UPDATE')
            OR has_table_privilege(rolname, c.oid, 'DELETE, TRUNCATE'))
      END AS denied,
      relrowsecurity
        AND NOT EXISTS (SELECT FROM roles WHERE bypasses OR roles.oid = relowner)
        AND NOT EXISTS (SELECT FROM pg_policy, roles WHERE polrelid = c.oid AND polpermissive AND roles.oid = ANY (polroles))
      AS hidden
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE c.oid = ANY ($1::oid[])
  )
  SELECT nspname, relname, denied FROM checked
  WHERE denied OR hidden
  ORDER BY nspname, relname`;

/** The ids of the tables, views and sequences on which a function may need a right. */
export async function relationsIn(url: string): Promise<Set<number>> {
  const rows = await query('postgres', url, RELATIONS, [HISTORIES]);
  return new Set(rows.map(({ oid }) => Number(oid)));
}

/** Those of the relations that none of the logins could use. Rejects if one of their roles exists only on AWS. */
export async function unusableAmong(
  relations: ReadonlySet<number>,
  { url, services }: Pick<LocalDatabase, 'url' | 'services'>,
  logins: readonly LoginRights[],
): Promise<Unusable[]> {
  const listed = logins.flatMap(({ tables }) => tables).map(listedTable);
  const own = services.flatMap((service) => relayboxTables(postgresNames(tablesOf(service))));
  const roles = logins.flatMap(({ roles }) => roles);
  const namedBySynth = logins.flatMap(({ namedBySynth }) => namedBySynth);
  const grantsPublic = logins.some(({ publicTables }) => publicTables);
  const rows = await query('postgres', url, UNUSABLE, [
    [...relations],
    [...listed, ...own],
    roles,
    grantsPublic,
  ]);
  return rows
    .map(({ nspname, relname, denied }) => ({
      name: nspname === 'public' ? String(relname) : `${nspname}.${relname}`,
      denied: denied === true,
    }))
    .filter(({ name }) => !namedBySynth.includes(name));
}
