/** A login's memberships in the application's roles. `iam-membership.ts` looks after rds_iam. */
import type { Memberships } from '../../common/former-roles.ts';
import { retryLostRace } from '../../common/login-race.ts';
import type { Database } from '../driver/database.ts';
import { execute, shielded } from '../driver/execute.ts';
import { literal, type Names, quoted } from '../names.ts';
import { lostRace } from './lost-race.ts';
import { actAsOwnerSql } from './owners.ts';

const MEMBERSHIPS = `pg_auth_members JOIN pg_roles login ON login.oid = member JOIN pg_roles parent ON parent.oid = roleid`;

export function membershipsOn(source: Database, names: Names): Memberships {
  return {
    otherRoles: (user, listed) => otherRoles(source, user, listed),
    revokeRole: (user, role) => revokeRole(source, names, user, role),
  };
}

async function otherRoles(source: Database, user: string, listed: readonly string[]): Promise<string[]> {
  const { rows } = await shielded(source).query(
    `SELECT DISTINCT parent.rolname FROM ${MEMBERSHIPS}
     WHERE login.rolname = $1 AND parent.rolname <> ALL ($2::name[]) ORDER BY 1`,
    [user, [...listed, 'rds_iam']],
  );
  return rows.map(({ rolname }) => String(rolname));
}

/**
 * Takes back the migration's own grant. From PostgreSQL 16, each grantor has a membership of its own, and a REVOKE leaves
 * the others. Before, there is one membership, which keeps its first grantor, and which any REVOKE removes.
 */
async function revokeRole(source: Database, names: Names, user: string, role: string): Promise<void> {
  const actAsOwner = await actAsOwnerSql(shielded(source), names);
  const { rows } = await execute(source, {
    script: true,
    text: `${actAsOwner} SELECT FROM ${MEMBERSHIPS} WHERE login.rolname = ${literal(user)} AND parent.rolname = ${literal(role)}
      AND (pg_get_userbyid(grantor) = current_user OR current_setting('server_version_num')::int >= 160000)`,
  });
  if (rows.length === 0) return;
  const text = `${actAsOwner} REVOKE ${quoted(role)} FROM ${quoted(user)};`;
  await retryLostRace(() => execute(source, { script: true, text }), lostRace);
}
