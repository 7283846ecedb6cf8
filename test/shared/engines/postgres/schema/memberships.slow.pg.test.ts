/** `test/upgrade/roles.slowest.test.ts` shows when a deployment sends `formerRoles`. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { migrateFor } from '../../../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { master } from '../../../../support/rds-like.ts';
import { EVERYTHING, startRightsServer } from '../../../../support/rights.ts';
import { serveSecrets } from '../../../../support/secrets-manager.ts';

const { sql, urlOf, rightsOn } = await startRightsServer();

beforeEach(async () => {
  await serveSecrets(() => ({ username: 'producer', password: master.password }));
  await sql('master', 'CREATE ROLE sweeper; CREATE ROLE auditor; CREATE ROLE gate NOINHERIT IN ROLE sweeper');
});
afterEach(closeConnections);

function invoke(logins: object, event = {}, url = urlOf('master')): Promise<unknown> {
  vi.stubEnv('RELAYBOX_LOGINS', JSON.stringify([{ for: ['producer'], secretArn: 'producer', ...logins }]));
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url, RELAYBOX_SCHEMA: 'relaybox' });
  return migrateFor(postgresAdmin)({ settings })(event);
}

/** The trigger's invocation, and then the clean-up's. */
async function replace(formerRoles: string[], logins: object): Promise<void> {
  await invoke(logins);
  await invoke(logins, { formerRoles });
}

async function held(): Promise<unknown[]> {
  const text =
    "SELECT DISTINCT roleid::regrole::text AS name FROM pg_auth_members WHERE member = 'producer'::regrole";
  return (await sql('postgres', `${text} ORDER BY 1`)).map(({ name }) => name);
}

test("a role that was never listed stays, also if the DBA granted it as the migration's login", async () => {
  await invoke({ roles: ['sweeper'] });
  await sql('master', 'GRANT auditor TO producer');
  await replace(['sweeper'], { roles: ['gate'] });
  expect(await held()).toEqual(['auditor', 'gate']);
});

test('a role that a DBA had granted before it was listed stays', async () => {
  await invoke({});
  await sql('postgres', 'GRANT auditor TO producer');
  await invoke({ roles: ['auditor', 'sweeper'] });
  await replace(['auditor', 'sweeper'], {});
  expect(await held()).toEqual(['auditor']);
});

test('a role that was dropped meanwhile, or that never existed, is no error', async () => {
  await invoke({ roles: ['auditor', 'sweeper'] });
  await sql('master', 'DROP ROLE auditor');
  await replace(['auditor', 'typo', 'sweeper'], {});
  expect(await held()).toEqual([]);
});

test.each([[{ publicTables: true }], [{ tables: ['members'] }]])(
  "with %j, the login also loses the commands that only the role's policy allowed",
  async (logins) => {
    await sql(
      'master',
      `CREATE TABLE members (); ALTER TABLE members ENABLE ROW LEVEL SECURITY;
       CREATE POLICY reads ON members FOR SELECT USING (true); CREATE POLICY sweeps ON members TO sweeper USING (true)`,
    );
    await invoke({ tables: ['members'], roles: ['sweeper'] });
    await invoke(logins);
    expect(await rightsOn('members')).toBe(EVERYTHING);
    await invoke(logins, { formerRoles: ['sweeper'] });
    expect(await rightsOn('members')).toBe('SELECT');
  },
);

test('a role that cannot be revoked is named, and keeps no other in place', async () => {
  await invoke({ roles: ['auditor', 'sweeper'] });
  // Only a superuser may change the members of a superuser.
  await sql('postgres', 'ALTER ROLE auditor SUPERUSER');
  await expect(replace(['auditor', 'sweeper'], {})).rejects.toThrow(/revoke auditor from producer/);
  expect(await held()).toEqual(['auditor']);
});

test("a stack's deletion needs no database", async () => {
  const gone = urlOf('master').replace('/app', '/gone');
  await expect(invoke({ roles: ['gate'] }, { formerRoles: ['gate'] }, gone)).resolves.toBeDefined();
});
