import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { postgresAdmin } from '../../../../shared/engines/postgres/admin.ts';
import { connect } from '../../../../shared/engines/postgres/driver/connections.ts';
import { renameInSecret } from '../../../../shared/lambda/functions/login-suffix.ts';
import { migrateFor } from '../../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { connectionSettings } from '../../../../shared/lambda/settings/database.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../../../support/migrated.ts';
import { serveSecrets } from '../../../support/secrets-manager.ts';
import { serveSupavisor } from '../../../support/supavisor.ts';

const db = await createMigratedDatabase();
const server = new URL(db.url);
const role = `suffix_${process.pid}`;
const login = (username: string) => JSON.stringify({ username, password: 'p@ss', note: 'kept' });

afterEach(async () => {
  await closeConnections();
  const { rows } = await db.pool.query('SELECT rolname FROM pg_roles WHERE starts_with(rolname, $1)', [role]);
  for (const { rolname } of rows) await db.pool.query(`DROP OWNED BY "${rolname}"; DROP ROLE "${rolname}"`);
});
afterAll(() => db.drop());

/** A deployment whose relay's secret starts with this value. */
async function deployment(relay: string, { pooler = true, mayWrite = true } = {}) {
  const port = pooler ? await serveSupavisor(db.url, 'ref') : Number(server.port);
  const secrets: Record<string, string> = {
    master: `postgres://${server.username}${pooler ? '.ref' : ''}:${server.password}@host/app`,
    relay,
  };
  const store = vi.fn((id: string, value: string) => Object.assign(secrets, { [id]: value }));
  await serveSecrets((id) => secrets[id], mayWrite ? store : undefined);
  const settings = (own: object) =>
    readSettings({
      RELAYBOX_DATABASE: JSON.stringify({ host: '127.0.0.1', port, database: db.name, tls: false, ...own }),
    });
  return {
    secrets,
    store,
    migrate(entry = {}) {
      vi.stubEnv('RELAYBOX_LOGINS', JSON.stringify([{ for: ['relay'], secretArn: 'relay', ...entry }]));
      return migrateFor(postgresAdmin)({ settings: settings({ secretArn: 'master' }) })({});
    },
    async relayRole(own = {}) {
      const database = connect(
        connectionSettings(settings({ secretArn: 'relay', ...own }).database, 'postgres'),
      );
      const read = database.query('SELECT session_user AS role, count(*) FROM outbox_messages');
      return (await read.finally(() => database.end())).rows[0]['role'];
    },
  };
}

test.each([
  ['JSON', login(role), role, login(`${role}.ref`)],
  ['a name with a dot', login(`${role}.eu`), `${role}.eu`, login(`${role}.eu.ref`)],
  ['a URL', `postgres://${role}:p%40ss@host/app`, role, `postgres://${role}.ref:p%40ss@host/app`],
])("behind Supabase's pooler, a secret with %s gets the project, once", async (_, secret, name, after) => {
  const { migrate, relayRole, secrets, store } = await deployment(secret);
  await migrate();
  await migrate();
  expect(await relayRole()).toBe(name);
  expect(secrets['relay']).toBe(after);
  expect(store).toHaveBeenCalledOnce();
});

test('a secret that names the project already needs no write', async () => {
  const { migrate, relayRole } = await deployment(login(`${role}.ref`), { mayWrite: false });
  await migrate();
  expect(await relayRole()).toBe(role);
});

test.each([role, `${role}.ref`])('a `user` in the variables leaves the secret alone', async (user) => {
  const { migrate, relayRole, store } = await deployment('{"password":"p@ss"}');
  await migrate({ user });
  expect(await relayRole({ user: `${role}.ref` })).toBe(role);
  expect(store).not.toHaveBeenCalled();
});

test('without the right to write, the migration and the function both say what the name must be', async () => {
  const { migrate, relayRole } = await deployment(login(role), { mayWrite: false });
  await migrate();
  await expect(relayRole()).rejects.toThrow('<role>.<project reference>');
  const warn = vi.fn();
  await renameInSecret('relay', `${role}.ref`, { warn });
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('PutSecretValue'), {
    user: `${role}.ref`,
    secretArn: 'relay',
  });
});

test('the project does not hide that a secret names the administrator', async () => {
  const { migrate } = await deployment(login(`${server.username}.ref`));
  await expect(migrate()).rejects.toThrow('is an administrator');
});

test('on any other server, a dot is part of the name', async () => {
  const { migrate, relayRole, store } = await deployment(login(`${role}.ref`), { pooler: false });
  await migrate();
  expect(await relayRole()).toBe(`${role}.ref`);
  expect(store).not.toHaveBeenCalled();
});
