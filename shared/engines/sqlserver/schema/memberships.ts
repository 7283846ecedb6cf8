/** A user's memberships in the application's roles. SQL Server does not record who added a member. */
import type { Database } from '../driver/database.ts';
import { quoted } from '../names.ts';

/** The roles that the user itself is a member of, other than `listed`. The database's collation compares the names. */
export async function otherRoles(
  database: Database,
  user: string,
  listed: readonly string[],
): Promise<string[]> {
  const { rows } = await database.query(
    `SELECT USER_NAME(role_principal_id) AS [name] FROM sys.database_role_members
WHERE member_principal_id = DATABASE_PRINCIPAL_ID(@p1)
  AND NOT EXISTS (SELECT 1 FROM OPENJSON(@p2) WHERE DATABASE_PRINCIPAL_ID([value]) = role_principal_id)
ORDER BY [name]`,
    [user, JSON.stringify(listed)],
  );
  return rows.map(({ name }) => String(name));
}

/** Ends the membership. */
export async function revokeRole(database: Database, user: string, role: string): Promise<void> {
  await database.query(`ALTER ROLE ${quoted(role)} DROP MEMBER ${quoted(user)};`);
}
