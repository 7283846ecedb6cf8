/**
 * RDS refuses the password of any member of rds_iam, so a login that goes back to a password must leave that role.
 * A membership that a person granted may be in use. So the migration marks its own grant, and revokes no other.
 */
import { sqlState } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';
import { execute, shielded } from '../driver/execute.ts';
import { literal, quoted } from '../names.ts';

/** It stands in the role's comment, which belongs to the whole server, as the membership does. Never reword it. */
const MARK = '[Relaybox granted rds_iam]';

const INSUFFICIENT_PRIVILEGE = '42501';

interface Membership {
  /** The roles that were granted to the login, and that are rds_iam or lead to it. */
  readonly parents: readonly string[];
  readonly comment: string;
}

/** The statements that let a login use IAM. The login need not exist yet. */
export async function joinIamSql(database: Database, user: string): Promise<string[]> {
  const { parents, comment } = await membershipOf(database, user);
  const grant = `GRANT rds_iam TO ${quoted(user)};`;
  if (parents.includes('rds_iam') || comment.includes(MARK)) return [grant];
  return [grant, commentSql(user, `${comment} ${MARK}`)];
}

/**
 * Takes back the migration's own grant. Returns a warning for each membership that still disables the password.
 *
 * @param actAsOwner the statement that chose the role which made the grant
 */
export async function leaveIam(source: Database, user: string, actAsOwner: string): Promise<string[]> {
  const database = shielded(source);
  const role = quoted(user);
  const { comment } = await membershipOf(database, user);
  if (comment.includes(MARK)) {
    const unmark = commentSql(user, comment.replace(MARK, ''));
    try {
      await execute(source, { script: true, text: `${actAsOwner} REVOKE rds_iam FROM ${role}; ${unmark}` });
    } catch (error) {
      // This may be a rollback, and an error would leave the stack stuck.
      if (sqlState(error) !== INSUFFICIENT_PRIVILEGE) throw error;
    }
  }
  const { parents } = await membershipOf(database, user);
  return parents.map(
    (parent) =>
      `RDS refuses the password of ${role}, because it is a member of rds_iam. Unless it should log in with IAM, run this as the role that made the grant: REVOKE ${quoted(parent)} FROM ${role};`,
  );
}

async function membershipOf(database: Database, user: string): Promise<Membership> {
  const { rows } = await database.query(
    `SELECT DISTINCT shobj_description(login.oid, 'pg_authid') AS comment, pg_get_userbyid(roleid) AS parent
     FROM pg_roles login
     LEFT JOIN pg_auth_members ON member = login.oid AND pg_has_role(roleid, to_regrole('rds_iam')::oid, 'USAGE')
     WHERE rolname = $1`,
    [user],
  );
  return {
    parents: rows.flatMap(({ parent }) => (parent ? String(parent) : [])),
    comment: String(rows[0]?.['comment'] ?? ''),
  };
}

/** An empty comment removes it. */
function commentSql(user: string, comment: string): string {
  return `COMMENT ON ROLE ${quoted(user)} IS ${literal(comment.trim())};`;
}
