/** A service that a release has set up, in which each kind of function has a login with only its own rights. */
import { join } from 'node:path';
import pg from 'pg';
import { expect, inject, onTestFinished, vi } from 'vitest';
import type { WorkerKind } from '../../shared/engines/common/grants.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import type { BuiltRelease } from '../releases/build.ts';
import { startBrokers } from '../releases/support/brokers.ts';
import { useDatabase } from '../releases/support/checks.ts';
import { environmentFor, type Installation, installed } from '../releases/support/installation.ts';
import { asAdmin, urlAs } from '../support/database.ts';
import { Lambda } from './lambda.ts';
import { createOwnedDatabase } from './used-database.ts';

const KINDS = ['producer', 'relay', 'ingest', 'handler', 'maintain'] as const;
const PASSWORD = 'of-a-function';

export type Shop = Awaited<ReturnType<typeof openShop>>;

/** `tables` is the SQL of the application's table `effects`, which only the handler may write. */
export async function openShop(release: BuiltRelease, tables: string) {
  const db = await createOwnedDatabase();
  const loginOf = (kind: WorkerKind) => `${db.name}_${kind}`;
  const onServer = (sql: string) => asAdmin(inject('postgresUrl'), (admin) => admin.query(sql));
  // The last hook runs first, so the database has gone by then.
  onTestFinished(async () => void (await onServer(`DROP ROLE IF EXISTS ${KINDS.map(loginOf).join()}`)));
  const { pool, url } = await useDatabase(async () => db);
  await onServer(`ALTER ROLE ${new URL(url).username} CREATEROLE`);
  await pool.query(tables);

  const urlOf = (kind: WorkerKind) => urlAs(url, loginOf(kind), PASSWORD);
  const [old, brokers, lambda] = await Promise.all([
    installed(release),
    startBrokers(),
    new Lambda().start({}),
  ]);
  const producers = new pg.Pool({ connectionString: urlOf('producer') });
  onTestFinished(async () => {
    await Promise.all([old.lambda.closeConnections(), brokers.stop(), producers.end()]);
  });
  const environment = { ...brokers.environment, RELAYBOX_DESTINATIONS: JSON.stringify(brokers.destinations) };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);

  for (const kind of KINDS) lambda.secrets.set(kind, { username: loginOf(kind), password: PASSWORD });
  const logins = KINDS.map((kind) => ({
    for: [kind],
    secretArn: kind,
    ...(kind === 'handler' && { tables: ['effects'] }),
  }));

  /** Invokes a bundle of the checkout in `root`, in a process of its own. */
  function invoke(root: string, name: string, variables: Record<string, string>, event: object) {
    const folder = join(root, 'dist/bundles/postgres', name);
    lambda.functions.set(name, { folder, handler: 'index.handler', variables });
    return lambda.invoke(name, event);
  }

  const shop = {
    pool,
    brokers,
    settingsOf: (kind: WorkerKind) => readSettings({ ...process.env, RELAYBOX_DATABASE_URL: urlOf(kind) }),
    /** The release's migration, which also grants each login that release's rights. */
    deployRelease: () =>
      invoke(
        release.folder,
        'migrate',
        { ...environmentFor(url), RELAYBOX_LOGINS: JSON.stringify(logins) },
        {},
      ),
    /** Today's migration. It sets up no login, so they get only what its steps grant. */
    migrate: () => invoke(process.cwd(), 'migrate', environmentFor(url), {}),
    /** The release's maintain function. */
    maintainByRelease: (event: object) =>
      invoke(release.folder, 'maintain', environmentFor(urlOf('maintain')), event),
    /** One transaction of a producer. */
    async add({ postgres }: Installation, box: 'inbox' | 'outbox', messages: readonly object[]) {
      const target = box === 'inbox' ? postgres.postgresInbox() : postgres.postgresOutbox();
      const tx = await producers.connect();
      try {
        await tx.query('BEGIN');
        expect(await target.add(tx, messages)).toMatchObject(messages.map(() => ({ added: true })));
        await tx.query('COMMIT');
      } finally {
        tx.release();
      }
    },
  };
  await shop.deployRelease();
  return shop;
}
