/** Deploys the last release's README, start guide, examples and ready-made app, uses their databases, and upgrades them. */
import type pg from 'pg';
import { expect, inject, onTestFinished, test } from 'vitest';
import type { BuiltRelease } from '../releases/build.ts';
import { identities } from '../releases/stacks.ts';
import { asAdmin, createEmptyDatabase } from '../support/database.ts';
import { Stack, type Template } from './cloudformation.ts';
import { Lambda } from './lambda.ts';
import { example, type Files, readme, readyMadeApp, startGuide, synthesise } from './user-apps.ts';

// The CDK's CloudFormation rules take seconds to load, and other tests run them.
process.env['CDK_VALIDATION'] = 'false';

const { folder: last } = inject('builds').at(-1) as BuiltRelease;

interface UserApp {
  readonly files: Files;
  /** One stack with a Relaybox. The others' templates are only compared. */
  readonly stack: string;
  /** What its user has run in the database before the first deployment. */
  readonly prepare?: string;
}

const serverless = example(last, 'serverless');

const APPS: Record<string, UserApp> = {
  'the README': { files: readme(last), stack: 'Readme' },
  'the start guide': { files: startGuide(last), stack: 'ShopStack' },
  'the jobs example': {
    files: example(last, 'jobs', { paymentsUrl: 'https://pay.example' }),
    stack: 'Billing',
  },
  'the shop example': { files: example(last, 'shop'), stack: 'Staging-Orders' },
  'the serverless example': {
    files: serverless,
    stack: 'orders-relaybox',
    prepare: serverless['tables.sql'],
  },
  'the ready-made app': { files: readyMadeApp(last), stack: 'Relaybox' },
  'the ready-made app with the example and an inbox': {
    files: readyMadeApp(last, {
      'relaybox:example': true,
      'relaybox:inboxes': [{ source: 'payments', messageTypes: ['payment.made'] }],
    }),
    stack: 'Relaybox',
  },
};

/** Each right that a role holds on a table, a column, a sequence, a routine or a schema. */
const RIGHTS = `
  SELECT concat_ws(' ', grantee::regrole, privilege_type, name) AS right FROM (
    SELECT oid::regclass::text, relacl FROM pg_class
    UNION ALL SELECT concat(attrelid::regclass, '.', attname), attacl FROM pg_attribute
    UNION ALL SELECT concat(pronamespace::regnamespace, '.', proname), proacl FROM pg_proc
    UNION ALL SELECT nspname, nspacl FROM pg_namespace
  ) AS objects (name, acl), aclexplode(acl)`;

const rightsIn = async (pool: pg.Pool) => (await pool.query(RIGHTS)).rows.map(({ right }) => right);

/** The queues, secrets and databases, with the properties that replace them. A wake queue holds no message. */
function stores({ resources }: Template): object {
  const kept = Object.entries(resources).filter(
    ([id, { Type }]) => /::(Queue|Secret|DBCluster|DBInstance)$/.test(Type) && !id.includes('WakeQueue'),
  );
  return identities(Object.fromEntries(kept));
}

/** Each IAM policy with each secret that it may read. */
function secretReaders({ resources }: Template): string[] {
  return Object.entries(resources).flatMap(([id, { Properties }]) =>
    (Object(Properties).PolicyDocument?.Statement ?? [])
      .filter(({ Action }) => [Action].flat().includes('secretsmanager:GetSecretValue'))
      .flatMap(({ Resource }) => [Resource].flat().map((secret) => `${id} ${JSON.stringify(secret)}`)),
  );
}

/** A stack whose functions reach a test's database in place of their own. */
async function startAccount() {
  const db = await createEmptyDatabase();
  const { hostname, port, username, password } = new URL(db.url);
  const address = { host: hostname, port: Number(port), database: db.name, tls: false, ca: undefined };
  const lambda = await new Lambda(address).start({ username, password: decodeURIComponent(password) });
  onTestFinished(async () => {
    await db.drop();
    const logins = [...lambda.secrets.values()].map((secret) => String(Object(secret).username));
    await asAdmin(inject('postgresUrl'), async (admin) => {
      for (const login of logins.filter((name) => name.startsWith('relaybox_')))
        await admin.query(`DROP ROLE IF EXISTS ${login}`);
    });
  });
  return { pool: db.pool, lambda, stack: new Stack(lambda) };
}

test.each(Object.entries(APPS))('%s upgrades unchanged, and loses nothing', async (_, app) => {
  const { pool, lambda, stack } = await startAccount();
  const before = await synthesise(app.files, last);
  if (app.prepare) await pool.query(app.prepare);
  expect(await stack.deploy(before[app.stack])).toEqual({ status: 'COMPLETE', events: expect.anything() });
  const maintain = stack.find(/MaintainFunction[0-9A-F]{8}$/);
  const schema = lambda.functions.get(maintain)?.variables['RELAYBOX_SCHEMA'] ?? 'public';
  await pool.query(
    `SELECT ${schema}.relaybox_add('orders', 'order.placed', '{}') FROM generate_series(1, 3)`,
  );
  const rights = await rightsIn(pool);

  const after = await synthesise(app.files, '.');

  for (const [name, template] of Object.entries(before)) {
    expect(stores(after[name]), name).toMatchObject(stores(template));
    const kept = secretReaders(template).filter((reader) => reader.split(' ')[0] in after[name].resources);
    expect(secretReaders(after[name]), name).toEqual(expect.arrayContaining(kept));
  }
  expect(await stack.deploy(after[app.stack])).toEqual({ status: 'COMPLETE', events: expect.anything() });
  expect(await rightsIn(pool)).toEqual(expect.arrayContaining(rights));
  expect(await lambda.invoke(maintain, { command: 'status' })).toMatchObject({
    lanes: [{ lane: { box: 'outbox', destination: 'orders' }, due: { count: 3 } }],
  });
});
