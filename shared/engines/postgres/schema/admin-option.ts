/**
 * From PostgreSQL 16, `CREATEROLE` changes only the roles on which it has the admin option. A role's creator gets that
 * option, but not for a role that it created before the server was upgraded.
 */
import { ConfigurationError } from '../../../core/errors.ts';
import { type NewLogin, workers } from '../../common/grants.ts';
import { sqlState } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';
import { execute } from '../driver/execute.ts';
import { literal } from '../names.ts';

const INSUFFICIENT_PRIVILEGE = '42501';

/** A role that the migration inherits from already must stay inherited, because it may own the application's tables. */
const grantsSql = (roles: readonly string[]): string => `
SELECT quote_ident(current_user) AS migrator, format('GRANT %s TO %I WITH ADMIN OPTION%s;',
  string_agg(quote_ident(rolname), ', ' ORDER BY rolname), current_user,
  CASE WHEN NOT inherited THEN ', INHERIT FALSE' END) AS statement
FROM pg_roles, pg_has_role(oid, 'USAGE') AS inherited
WHERE rolname IN (${roles.map(literal).join(', ')}) AND NOT pg_has_role(oid, 'MEMBER WITH ADMIN OPTION')
  AND current_setting('server_version_num')::int >= 160000
  AND (SELECT rolcreaterole FROM pg_roles WHERE rolname = current_user)
GROUP BY inherited ORDER BY inherited`;

/**
 * Adds the remedy to an error of a login's setup, if the admin option is missing. Returns any other error as it is.
 *
 * @param actAsOwner the statement that chose the role which set the login up
 */
export async function explainAdminOption(
  source: Database,
  error: unknown,
  login: NewLogin,
  actAsOwner: string,
): Promise<unknown> {
  if (sqlState(error) !== INSUFFICIENT_PRIVILEGE) return error;
  const roles = [...loginsBeside(login.user), ...(login.roles ?? [])];
  const { rows } = await execute(source, { script: true, text: actAsOwner + grantsSql(roles) });
  const [first] = rows;
  if (first === undefined) return error;
  const statements = rows.map(({ statement }) => statement).join(' ');
  return new ConfigurationError(
    `The login ${login.user} could not be set up: ${Object(error).message}. From PostgreSQL 16, ${first['migrator']} needs the admin option on each role that it changes or grants, and an upgrade of the server does not add that. Have a superuser, or a role with that option, run this, and deploy again: ${statements}`,
  );
}

/** A stack's logins lack the option together. Naming only one would take a deployment for each. */
function loginsBeside(user: string): string[] {
  const kind = workers.find((each) => user.endsWith(`_${each}`));
  if (kind === undefined) return [user];
  const prefix = user.slice(0, -kind.length);
  return workers.map((each) => prefix + each);
}
