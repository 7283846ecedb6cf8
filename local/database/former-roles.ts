/**
 * On AWS, CloudFormation knows a login's previous `roles`. Here the login's comment holds them, because the login outlives
 * a reload. A membership that an SQL file has granted stays.
 */
import { revokeFormerRoles } from '../../shared/engines/common/former-roles.ts';
import { connect } from '../../shared/engines/postgres/driver/connections.ts';
import { shielded } from '../../shared/engines/postgres/driver/execute.ts';
import { literal, postgresNames, quoted } from '../../shared/engines/postgres/names.ts';
import { membershipsOn } from '../../shared/engines/postgres/schema/memberships.ts';
import type { AppLogin } from './database.ts';

const MARK = 'logins.roles: ';

/** Revokes the roles that have left the list, and notes the list. Call it before the login is set up. */
export async function followRoles(url: string, { user, names, roles: listed = [] }: AppLogin): Promise<void> {
  const source = connect({ url }, { max: 1 });
  const database = shielded(source);
  try {
    const { rows } = await database.query(
      "SELECT shobj_description(oid, 'pg_authid') AS comment FROM pg_roles WHERE rolname = $1",
      [user],
    );
    if (rows.length === 0) await database.query(`CREATE ROLE ${quoted(user)}`);
    const comment = String(rows[0]?.['comment']);
    const former: string[] = comment.startsWith(MARK) ? JSON.parse(comment.slice(MARK.length)) : [];
    await revokeFormerRoles(membershipsOn(source, postgresNames(names)), [{ user, listed, former }]);
    await database.query(`COMMENT ON ROLE ${quoted(user)} IS ${literal(MARK + JSON.stringify(listed))}`);
  } finally {
    await source.end();
  }
}
