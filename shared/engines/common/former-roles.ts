import { errorText } from '../../core/error-text.ts';
import { ConfigurationError } from '../../core/errors.ts';

/** The memberships of a database's logins. */
export interface Memberships {
  /** The roles that were granted to the login itself, other than `listed`. */
  otherRoles(user: string, listed: readonly string[]): Promise<readonly string[]>;
  /** Takes back the migration's grant. On PostgreSQL, another role's grant stays. */
  revokeRole(user: string, role: string): Promise<void>;
}

/** A login's `roles` now, and in an earlier or a failed deployment. */
export interface RoleLists {
  readonly user: string;
  readonly listed: readonly string[];
  readonly former: readonly string[];
}

/** Revokes the roles that only the former list has. One that cannot be revoked keeps no other in place. */
export async function revokeFormerRoles(
  memberships: Memberships,
  logins: readonly RoleLists[],
): Promise<void> {
  const failures: string[] = [];
  for (const { user, listed, former } of logins) {
    // The server compares the names, because it may ignore their case.
    const neverListed = await memberships.otherRoles(user, [...listed, ...former]);
    const unlisted = await memberships.otherRoles(user, listed);
    for (const role of unlisted.filter((each) => !neverListed.includes(each)))
      await memberships
        .revokeRole(user, role)
        .catch((error: unknown) => failures.push(`${role} from ${user} (${errorText(error)})`));
  }
  if (failures.length > 0)
    throw new ConfigurationError(
      `A role has left logins.roles, but the migration could not revoke it. Have an administrator revoke ${failures.join(', ')}.`,
    );
}
