/** A box's logins are named after its database, because the boxes of several test files can share a server. */
import { errorText } from '../core/error-text.ts';
import { ConfigurationError } from '../core/errors.ts';
import type { TableNames } from '../core/tables.ts';
import { warnOnce } from '../core/warn.ts';
import { type ApplicationWorker, applicationWorkers } from '../engines/common/grants.ts';
import { Logins, loginUrl, ordinaryOwnerOf } from './logins.ts';
import type { TestLogins } from './logins-option.ts';

const ADVICE =
  'The login in `url` needs CREATEROLE. Each of logins.roles must exist, so create any that your DBA makes in `migrations`.';

function userOf(url: string, kind: ApplicationWorker): string {
  return `${new URL(url).pathname.slice(1)}_${kind}`;
}

/** Creates a login for each kind of function, and returns the way to its URL. Call it after the migrations. */
export async function createLogins(
  url: string,
  names: TableNames,
  given: TestLogins,
): Promise<(kind: ApplicationWorker) => string> {
  const { tables, roles = [], prefix } = given === true ? {} : given;
  const logins = new Logins(url);
  try {
    for (const kind of applicationWorkers) {
      // A policy or a grant that names the deployed login also applies to its members.
      const deployed = prefix === undefined ? [] : await logins.existing([`${prefix}_${kind}`]);
      const rights = { tables, publicTables: given === true, roles: [...roles, ...deployed] };
      for (const warning of await logins.setUp({ user: userOf(url, kind), names, ...rights }))
        warnOnce(`The logins of testRelaybox are missing some permissions. ${warning}.`);
    }
    return (kind) => loginUrl(url, userOf(url, kind));
  } catch (cause) {
    if (cause instanceof ConfigurationError) throw cause;
    throw new ConfigurationError(`testRelaybox could not set up its logins: ${errorText(cause)}. ${ADVICE}`, {
      cause,
    });
  } finally {
    await logins.end();
  }
}

/**
 * Dropping a database ends its sessions, which only a superuser or a member of their login may do. Run it just before
 * that, because a member also gets the policies that name a login.
 *
 * PostgreSQL refuses the grant if `logins.roles` makes them members of the administrator. A superuser can do without it.
 */
export function joinLoginsSql(url: string): string {
  const grant = `GRANT ${applicationWorkers.map((kind) => userOf(url, kind)).join(', ')} TO CURRENT_USER`;
  return `DO $$ BEGIN
    EXECUTE concat('${grant}', CASE WHEN current_setting('server_version_num')::int >= 160000 THEN ' WITH INHERIT TRUE' END);
  EXCEPTION WHEN invalid_grant_operation THEN NULL;
  END $$`;
}

/** Run it once the box's database has been dropped. */
export function dropLoginsSql(url: string): string {
  const users = applicationWorkers.map((kind) => userOf(url, kind));
  return `DROP ROLE IF EXISTS ${[...users, ordinaryOwnerOf(url)].join(', ')}`;
}
