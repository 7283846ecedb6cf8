import { rootCertificates } from 'node:tls';
import { App, aws_kms as kms, Stack, aws_secretsmanager as secrets } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { Database, Relaybox, type SecretDatabaseOptions } from '../../../../infra/index.ts';

const [ca = ''] = rootCertificates;
const POOLER = 'aws-0-eu-central-1.pooler.supabase.com';
const supabase = { hostname: POOLER, port: 6543, proxy: true, migrationPort: 5432 };

function deploy(options: Omit<SecretDatabaseOptions, 'databaseName'>) {
  const stack = new Stack(new App({ context: { 'aws:cdk:bundling-stacks': [] } }), 'Shop');
  const secret = secrets.Secret.fromSecretNameV2(stack, 'Url', 'url');
  const database = Database.fromSecret(secret, { databaseName: 'app', maxConnections: 200, ca, ...options });
  const logins = { prefix: 'shop', encryptionKey: new kms.Key(stack, 'Key') };
  const relaybox = new Relaybox(stack, 'Relaybox', { source: 'shop', database, logins });
  const settings = (role: 'migrate' | 'maintain' | 'producer') =>
    JSON.stringify(stack.resolve(relaybox.logins.settings(role))).replaceAll('\\', '');
  const policiesWith = (action: string) =>
    Object.entries(Template.fromStack(stack).findResources('AWS::IAM::Policy'))
      .filter(([, policy]) => JSON.stringify(policy).includes(`"${action}"`))
      .map(([id]) => id);
  return { stack, settings, policiesWith };
}

test.each([
  [supabase, false],
  [{ hostname: 'ep-1-pooler.neon.tech', proxy: true, migrationHostname: 'ep-1.neon.tech' }, false],
  [{ hostname: 'ep-1-pooler.neon.tech', proxy: true }, true],
  [{ hostname: 'db.example.com', proxy: true, migrationHostname: 'db.example.com' }, true],
  [{ hostname: 'db.example.com', proxy: true, migrationPort: 6432 }, true],
])('with %j, the migration is told of a pooler: %s', (options, pooler) => {
  const { settings } = deploy(options);
  expect(settings('migrate').includes('"proxy"')).toBe(pooler);
  expect(settings('maintain')).toContain('"proxy":true');
});

test.each([supabase, { hostname: POOLER }, { ...supabase, hostname: 'supavisor.example.com' }])(
  "with %j, only the migration may complete the logins' names",
  (options) => {
    const { policiesWith } = deploy(options);
    for (const action of ['secretsmanager:PutSecretValue', 'kms:GenerateDataKey'])
      expect(policiesWith(action)).toEqual([expect.stringContaining('Migration')]);
  },
);

test.each([
  { hostname: 'db.example.com' },
  { hostname: 'db.example.com', proxy: true },
  { hostname: 'db.example.com', port: 6432, proxy: true, migrationPort: 5432 },
  { hostname: 'ep-1-pooler.neon.tech', proxy: true },
  { ...supabase, hostname: 'db.ref.supabase.co' },
  { hostname: 'db.ref.supabase.co', migrationHostname: POOLER },
])('with %j, nothing may write a secret', (options) => {
  const { policiesWith, settings } = deploy(options);
  expect(policiesWith('secretsmanager:PutSecretValue')).toEqual([]);
  expect(settings('maintain')).not.toContain('"user"');
});

test("a migration on Supabase's direct host names the project for the functions", () => {
  const { stack, settings, policiesWith } = deploy({ ...supabase, migrationHostname: 'db.ref.supabase.co' });
  expect(settings('producer')).toContain('"user":"shop_producer.ref"');
  expect(settings('migrate')).not.toContain('"user"');
  expect(JSON.stringify(Template.fromStack(stack)).replaceAll('\\', '')).toContain('"user":"shop_producer"');
  expect(policiesWith('secretsmanager:PutSecretValue')).toEqual([]);
});

test('only Supabase is refused without its root certificate', () => {
  const without = (hostname: string) => () => deploy({ hostname, ca: undefined as never });
  expect(without(POOLER)).toThrow('pass its text as `ca`');
  expect(without('db.ref.supabase.co')).toThrow('pass its text as `ca`');
  expect(without('ep-1.neon.tech')).not.toThrow();
});
