/** Reads what the catalog says about the logins and the application's objects. `rights.ts` decides what follows. */
import type { NewLogin } from '../../../common/grants.ts';
import type { Statement } from '../../driver/statement.ts';

/** What the prop `logins` gives the application's functions. */
export interface Rights extends Pick<NewLogin, 'tables' | 'publicTables'> {
  /** The names of their logins. One that does not exist yet is skipped. */
  readonly users: readonly string[];
}

export type Privilege = 'SELECT' | 'INSERT' | 'UPDATE' | 'DELETE' | 'USAGE';

/** One login, and one object that `Rights` covers. Each name is SQL. */
export interface Access {
  /** It stays the same if the object is renamed. */
  readonly id: string;
  /** As it follows `GRANT … ON`. */
  readonly object: string;
  readonly owner: string;
  readonly login: string;
  /** The role that reads this, and that would grant. */
  readonly grantor: string;
  /** Why the object is covered. A `serial` sequence fills a listed table that the grantor can open for inserts. */
  readonly reasons: readonly ('public' | 'listed' | 'serial' | 'sequence' | 'schema')[];
  /** A partition, or the sequence of an identity column. A statement on their table needs no right on them. */
  readonly isPart: boolean;
  /** What the login gets where no row-level security applies. */
  readonly offered: readonly Privilege[];
  /** The commands that a policy allows the login. Null if no row-level security applies to it here. */
  readonly allowed: readonly Privilege[] | null;
  /** A partition of a table with row-level security. PostgreSQL applies those policies only to queries on that table. */
  readonly bypassesPolicies: boolean;
  /** Granted to the login itself. */
  readonly held: readonly Privilege[];
  /** Not held, but usable through `PUBLIC` or a role. */
  readonly inherited: readonly Privilege[];
  /** What the grantor may grant and revoke. */
  readonly grantable: readonly Privilege[];
}

/** The tables whose names no option changes. Without a Relaybox in `public`, such a name is the application's. */
const FIXED_NAMES = ['outbox_leases', 'outbox_lanes', 'inbox_keys', 'inbox_lanes', 'inbox_receipts'];
/** An outbox, its archive and an inbox can have any name, but all have these columns. */
const MESSAGE_COLUMNS = ['payload', 'message_type', 'next_attempt_at_utc', 'blocks_key'];

/** These functions answer null for an object that has just been dropped. */
const hasPrivilege = (role: string, privilege: string): string => `CASE kind
      WHEN 'schema' THEN has_schema_privilege(${role}, objects.oid, ${privilege})
      WHEN 'S' THEN has_sequence_privilege(${role}, objects.oid, ${privilege})
      ELSE has_table_privilege(${role}, objects.oid, ${privilege}) END`;

const ACCESS = `
WITH RECURSIVE logins AS (
  SELECT oid, rolname, rolbypassrls FROM pg_roles WHERE rolname = ANY ($1::name[])
),
-- The tables of any Relaybox, and the views of them. A view reads and writes its tables with its owner's rights.
of_relaybox AS (
  SELECT c.oid FROM pg_class c
  WHERE relkind IN ('r', 'p', 'S') AND (
    relname ~ '^relaybox_|_relaybox_seq$'
    OR relname = ANY ($5::name[])
      AND relnamespace IN (SELECT relnamespace FROM pg_class WHERE relname = 'relaybox_schema_version')
    OR c.oid IN (
      SELECT attrelid FROM pg_attribute WHERE attname = ANY ($6::name[])
      GROUP BY attrelid HAVING count(*) = cardinality($6::name[])))
  UNION SELECT ev_class FROM of_relaybox
  JOIN pg_depend ON (refclassid, refobjid, classid) = ('pg_class'::regclass, of_relaybox.oid, 'pg_rewrite'::regclass)
  JOIN pg_rewrite rule ON rule.oid = objid AND ev_type = '1'
),
-- What a relation belongs to: e is an extension, a the table of a serial column, and i that of an identity column.
belongs AS (
  SELECT objid AS oid, deptype, refobjid AS whole FROM pg_depend
  WHERE classid = 'pg_class'::regclass AND objsubid = 0
    AND (deptype = 'e' OR deptype IN ('a', 'i') AND objid IN (SELECT seqrelid FROM pg_sequence))
),
-- What logins: true covers.
in_public AS (
  SELECT oid FROM pg_class
  WHERE $2 AND relnamespace = to_regnamespace('public') AND oid NOT IN (SELECT oid FROM of_relaybox)
    AND oid NOT IN (SELECT oid FROM belongs WHERE deptype = 'e' OR whole IN (SELECT oid FROM of_relaybox))
),
-- What logins.tables names. to_regclass would fail on a schema that the grantor may not use.
listed AS (
  SELECT c.oid FROM unnest($3::name[], $4::name[]) AS entry (nspname, relname)
  JOIN pg_namespace n USING (nspname) JOIN pg_class c ON (c.relnamespace, c.relname) = (n.oid, entry.relname)
),
-- A listed table brings the sequences of its columns, and those that its defaults call.
covered AS (
  SELECT oid, 'public' AS reason FROM in_public
  UNION SELECT oid, 'listed' FROM listed
  UNION SELECT oid, CASE WHEN has_table_privilege(whole, 'INSERT WITH GRANT OPTION') THEN 'serial' ELSE 'sequence' END
  FROM belongs WHERE deptype <> 'e' AND whole IN (SELECT oid FROM listed)
  UNION SELECT seqrelid, 'sequence' FROM listed JOIN pg_attrdef d ON adrelid = listed.oid
  JOIN pg_depend ON (classid, objid) = ('pg_attrdef'::regclass, d.oid) JOIN pg_sequence ON seqrelid = refobjid
),
-- The partitions of each table with row-level security, at any depth.
below_policies AS (
  SELECT inhrelid AS oid FROM pg_inherits JOIN pg_class parent ON parent.oid = inhparent
  WHERE parent.relkind = 'p' AND parent.relrowsecurity
  UNION SELECT inhrelid FROM below_policies JOIN pg_inherits ON inhparent = below_policies.oid
),
relations AS (
  SELECT c.oid, relkind, relnamespace, relowner, relacl, relispartition, relrowsecurity, relforcerowsecurity, reasons
  FROM (SELECT oid, array_agg(reason) AS reasons FROM covered GROUP BY oid) AS each JOIN pg_class c USING (oid)
  WHERE relkind IN ('r', 'p', 'f', 'v', 'm', 'S') AND has_table_privilege(c.oid, 'SELECT') IS NOT NULL
),
-- The relations, and the schemas in which a statement must find them. A listed sequence can also be read and set.
objects AS (
  SELECT oid, relkind::text AS kind, oid::regclass::text AS name, relowner AS owner, relacl AS acl, reasons,
    CASE WHEN relkind = 'm' THEN '{SELECT}'
      WHEN relkind <> 'S' THEN '{SELECT,INSERT,UPDATE,DELETE}'
      WHEN 'listed' = ANY (reasons) THEN '{USAGE,SELECT,UPDATE}'
      ELSE '{USAGE}' END::text[] AS offered,
    relispartition OR oid IN (SELECT oid FROM belongs WHERE deptype = 'i') AS is_part,
    relrowsecurity AS secured, relforcerowsecurity AS forced, has_schema_privilege(relnamespace, 'USAGE') AS in_reach
  FROM relations
  UNION ALL SELECT oid, 'schema', 'SCHEMA ' || quote_ident(nspname), nspowner, nspacl, '{schema}', '{USAGE}',
    false, false, false, true
  FROM pg_namespace WHERE oid IN (SELECT relnamespace FROM relations WHERE reasons && '{public,listed}')
),
-- A restrictive policy opens nothing by itself, and one without USING opens no existing row. Role 0 is PUBLIC.
policies AS (
  SELECT polrelid, logins.oid AS login, array_agg(DISTINCT privilege) AS allowed FROM pg_policy
  JOIN (VALUES ('r', 'SELECT'), ('a', 'INSERT'), ('w', 'UPDATE'), ('d', 'DELETE')) AS commands (code, privilege)
    ON polcmd::text IN ('*', code) AND (polqual IS NOT NULL OR privilege = 'INSERT')
  JOIN logins ON EXISTS (SELECT FROM unnest(polroles) AS role WHERE role = 0 OR pg_has_role(logins.oid, role, 'USAGE'))
  WHERE polpermissive GROUP BY polrelid, logins.oid
)
SELECT concat_ws(' ', kind, objects.oid, logins.oid) AS id, name AS object, owner::regrole::text,
  quote_ident(rolname) AS login, quote_ident(current_user) AS grantor, reasons, is_part AS "isPart", offered, held,
  CASE WHEN secured AND NOT rolbypassrls AND (forced OR NOT pg_has_role(logins.oid, owner, 'USAGE'))
    THEN coalesce(allowed, '{}') END AS allowed,
  NOT secured AND NOT rolbypassrls AND objects.oid IN (SELECT oid FROM below_policies) AS "bypassesPolicies",
  ARRAY(SELECT privilege FROM unnest(offered) AS privilege
    WHERE privilege <> ALL (held) AND ${hasPrivilege('logins.oid', 'privilege')}) AS inherited,
  ARRAY(SELECT privilege FROM unnest(offered) AS privilege
    WHERE in_reach AND ${hasPrivilege('current_user', "privilege || ' WITH GRANT OPTION'")}) AS grantable
FROM objects CROSS JOIN logins LEFT JOIN policies ON (polrelid, login) = (objects.oid, logins.oid)
CROSS JOIN LATERAL (
  SELECT coalesce(array_agg(privilege_type), '{}') AS held FROM aclexplode(acl) WHERE grantee = logins.oid) AS direct
-- At a first deployment, this spares each file all of the above.
WHERE EXISTS (SELECT FROM logins)
ORDER BY name, rolname`;

/** Its rows are `Access`. Run it with only the catalog on the search path, and with JIT off, which would take longer than the query. */
export function accessStatement({ users, tables = [], publicTables = false }: Rights): Statement {
  const listed = tables.map(schemaAndName);
  const schemas = listed.map(({ schema }) => schema);
  const names = listed.map(({ name }) => name);
  return { text: ACCESS, values: [users, publicTables, schemas, names, FIXED_NAMES, MESSAGE_COLUMNS] };
}

/** Splits an entry of `logins.tables`. */
export function schemaAndName(table: string): { schema: string; name: string } {
  const [name = '', schema = 'public'] = table.split('.').reverse();
  return { schema, name };
}
