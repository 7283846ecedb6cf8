/** What the migrate function does with the entries of `RELAYBOX_LOGINS`. */
import { ConfigurationError } from '../../core/errors.ts';
import type { Logger } from '../../core/telemetry.ts';
import type { Admin } from '../../engines/common/admin.ts';
import { currentLogin } from '../../engines/common/credentials.ts';
import { type RoleLists, revokeFormerRoles } from '../../engines/common/former-roles.ts';
import { runsApplication } from '../../engines/common/grants.ts';
import type { LoginEntry } from '../settings/login-entries.ts';
import { renameInSecret, withoutSuffix } from './login-suffix.ts';

/** Creates or updates the login. It revokes no role, because the previous functions are still running. */
export async function createLogin(admin: Admin, login: LoginEntry, logger: Logger): Promise<void> {
  const { secretArn, iam, ...rights } = login;
  const { user, password, suffix } = await credentialsOf(admin, login);
  const name = withoutSuffix(user, suffix);
  const warnings = await admin.createLogin({ ...rights, user: name, password });
  if (secretArn !== undefined && login.user === undefined && !user.endsWith(suffix))
    await renameInSecret(secretArn, user + suffix, logger);
  for (const reason of warnings)
    logger.warn('A login is missing some permissions. Fix the cause, then run the migration again', {
      user,
      reason,
    });
  const roles = takesRoles(login) ? await admin.otherRoles(name, login.roles ?? []) : [];
  if (roles.length > 0)
    logger.warn(
      'A login has roles that logins.roles does not list, so your tests run without them. If this deployment removes one from the list, it revokes that role at its end. List or revoke any other',
      { user, roles },
    );
  logger.info('A login was set up', { user, for: login.for });
}

/**
 * Revokes those of `former` that the logins no longer list. If they list all, as when the stack is deleted, it needs no
 * database.
 */
export async function leaveRoles(
  admin: Admin,
  logins: readonly LoginEntry[],
  former: readonly string[],
  logger: Logger,
): Promise<void> {
  const leaving = logins
    .filter(takesRoles)
    .filter(({ roles = [] }) => former.some((role) => !roles.includes(role)));
  const lists: RoleLists[] = [];
  for (const login of leaving) {
    const { user, suffix } = await credentialsOf(admin, login);
    lists.push({ user: withoutSuffix(user, suffix), listed: login.roles ?? [], former });
  }
  await revokeFormerRoles(admin, lists);
  // A login got some commands on its tables only because a policy allowed them to the role.
  for (const login of leaving) await createLogin(admin, login, logger);
}

/** Relaybox's own functions get none of `logins.roles`. */
function takesRoles(login: LoginEntry): boolean {
  return login.for.every(runsApplication);
}

async function credentialsOf(
  admin: Admin,
  login: LoginEntry,
): Promise<{ user: string; password: string | undefined; suffix: string }> {
  const { secretArn, iam = false } = login;
  const { user, password } =
    secretArn === undefined ? { ...login, password: undefined } : await currentLogin(secretArn, login.user);
  if (user === undefined || iam === (secretArn !== undefined)) {
    throw new ConfigurationError(
      'Each entry in RELAYBOX_LOGINS must have either a "secretArn", or a "user" with "iam": true.',
    );
  }
  return { user, password, suffix: (await admin.loginSuffix?.()) ?? '' };
}
