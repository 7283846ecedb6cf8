/**
 * A view reads its tables as its owner. `FORCE ROW LEVEL SECURITY` makes an ordinary owner obey the policies, as in a test
 * and on RDS. But the owner on Supabase and Neon has `BYPASSRLS`, so the same view shows every tenant's rows there.
 *
 * A definer function leaks in the same way. It is not refused, because the catalog seldom knows which tables it reads, and
 * many such functions are meant to bypass a policy. Nor is a view on an extension's table, which the application cannot change.
 */
import type { Database } from '../../driver/database.ts';
import { shielded } from '../../driver/execute.ts';

/** Each name is SQL. */
export interface LeakingView {
  readonly view: string;
  readonly owner: string;
  readonly table: string;
}

const LEAKING_VIEWS = `
WITH RECURSIVE owner_reads AS (
  SELECT v.oid AS view, v.relowner AS owner, v.relnamespace AS schema, refobjid AS source FROM pg_class v
  JOIN pg_rewrite rule ON (ev_class, ev_type) = (v.oid, '1')
  JOIN pg_depend ON (classid, objid, refclassid) = (rule.tableoid, rule.oid, v.tableoid)
  WHERE relkind = 'v' AND EXISTS (SELECT FROM pg_class WHERE relforcerowsecurity)
    AND NOT EXISTS (SELECT FROM pg_options_to_table(reloptions)
      WHERE CASE option_name WHEN 'security_invoker' THEN option_value::boolean END)
),
-- A view with security_invoker needs no step here: even behind another view, the login itself must be able to read its sources.
readable AS (
  SELECT view FROM owner_reads JOIN pg_roles login ON rolname = ANY ($1::name[])
  WHERE has_schema_privilege(login.oid, schema, 'USAGE') AND has_any_column_privilege(login.oid, view, 'SELECT')
  UNION SELECT source FROM readable JOIN owner_reads USING (view)
)
SELECT DISTINCT view::regclass::text AS view, owner::regrole::text AS owner, source::regclass::text AS table
FROM readable JOIN owner_reads USING (view) JOIN pg_class t ON t.oid = source JOIN pg_roles r ON r.oid = owner
WHERE relrowsecurity AND relforcerowsecurity AND (rolsuper OR rolbypassrls)
  AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (t.tableoid, t.oid, 'e'))
ORDER BY 1, 3`;

/** The views that show these logins every row of a forced table, directly or behind another view. */
export async function leakingViews(source: Database, users: readonly string[]): Promise<LeakingView[]> {
  const { rows } = await shielded(source).query(LEAKING_VIEWS, [users]);
  return rows as unknown as LeakingView[];
}
