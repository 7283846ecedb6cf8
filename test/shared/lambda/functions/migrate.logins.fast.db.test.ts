import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { workers } from '../../../../shared/engines/common/grants.ts';
import { migrateFor } from '../../../../shared/lambda/functions/migrate.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { sqsEvent } from '../../../../shared/testing/events.ts';
import { urlAs } from '../../../support/database.ts';
import { engine } from '../../../support/engine/engine.ts';
import { adminEngine, lambdaEngine } from '../../../support/engine/lambda.ts';
import { order, settingsAt, tour } from '../../../support/engine/tour.ts';
import { serveSecrets } from '../../../support/secrets-manager.ts';

const db = await engine.createDatabase();
const migrate = migrateFor(adminEngine)({ settings: settingsAt(db.url) });
const password = `it's \\ "a" pässword; --`;
const created = new Set<string>();
const userOf = (name: string) => `login '${process.pid}' ${name}`;

afterEach(closeConnections);
afterAll(async () => {
  for (const user of created) {
    await db.sql({
      postgres: `DROP OWNED BY "${user}"; DROP ROLE "${user}"`,
      sqlserver: `DROP LOGIN [${user}]`,
    });
  }
  await db.drop();
});

async function deploy(logins: readonly object[], secret = password): Promise<void> {
  await serveSecrets((name) => {
    created.add(userOf(name));
    return { username: userOf(name), password: secret };
  });
  vi.stubEnv('RELAYBOX_LOGINS', JSON.stringify(logins));
  await migrate({});
}

/** True if a consumer with this login can write the application's table. */
async function canWrite(name: string, secret = password): Promise<boolean> {
  const settings = settingsAt(urlAs(db.url, userOf(name), secret));
  const consumer = sqsConsumerFor(lambdaEngine)({ settings }, ({ id }, { tx }) => db.effects.write(tx, id));
  return await consumer(sqsEvent(order())).then(
    ({ batchItemFailures }) => batchItemFailures.length === 0,
    () => false,
  );
}

test('every function works with the login that the migrate function creates for it', async () => {
  await deploy(workers.map((worker) => ({ for: [worker], secretArn: worker })));
  await tour(db, (worker) => urlAs(db.url, userOf(worker), password));
});

test("a login gets the application's tables that are named, and follows its secret", async () => {
  const login = { for: ['consumer'], secretArn: 'billing' };
  await deploy([login]);
  expect(await canWrite('billing')).toBe(false);
  await deploy(
    [{ ...login, tables: [engine.name === 'postgres' ? 'effects' : 'Effects', 'not_yet'] }],
    'rotated',
  );
  await closeConnections();
  expect([await canWrite('billing'), await canWrite('billing', 'rotated')]).toEqual([false, true]);
});

test('a role that has left the list works until the clean-up revokes it', async () => {
  const role = `writers_${process.pid}`;
  await db.sql({
    postgres: `CREATE ROLE ${role}; GRANT ALL ON effects TO ${role}`,
    sqlserver: `CREATE ROLE ${role}; GRANT SELECT, INSERT ON Effects TO ${role}`,
  });
  const login = { for: ['consumer'], secretArn: 'shipping' };
  await deploy([{ ...login, roles: [role] }]);
  await migrate({ formerRoles: [role] });
  await deploy([login]);
  expect(await canWrite('shipping')).toBe(true);

  await migrate({ formerRoles: [role] });
  expect(await canWrite('shipping')).toBe(false);
  await db.sql({ postgres: `DROP OWNED BY ${role}; DROP ROLE ${role}`, sqlserver: `DROP ROLE ${role}` });
});

test("a secret that names the administrator does not change the administrator's password", async () => {
  await serveSecrets(() => ({
    username: new URL(db.url).username,
    password: decodeURIComponent(new URL(db.url).password),
  }));
  vi.stubEnv('RELAYBOX_LOGINS', '[{"for":["relay"],"secretArn":"admin"}]');
  await expect(migrate({})).rejects.toThrow(/is an administrator/);
});

test('neither an event nor a dry run creates a login', async () => {
  const asked = vi.fn(() => ({}));
  await serveSecrets(asked);
  const logins = [{ for: ['maintain'], secretArn: 'intruder' }];
  await migrate({ logins });
  vi.stubEnv('RELAYBOX_LOGINS', JSON.stringify(logins));
  await migrate({ dryRun: true });
  expect(asked).not.toHaveBeenCalled();
});
