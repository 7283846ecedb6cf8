/**
 * Finds the `name` of a table whose policies the session's login bypasses, although one of them can hide a row. Row-level
 * security without such a policy makes a deployed login fail, so it cannot let a job succeed on the wrong rows. An
 * extension's own policies are not the application's concern.
 */
export const IGNORED_POLICIES = `
SELECT oid::regclass::text AS name FROM pg_class
WHERE relrowsecurity AND NOT row_security_active(oid)
  AND EXISTS (SELECT FROM pg_policy WHERE polrelid = pg_class.oid AND pg_get_expr(polqual, polrelid) <> 'true')
  AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (pg_class.tableoid, pg_class.oid, 'e'))
ORDER BY name LIMIT 1`;
