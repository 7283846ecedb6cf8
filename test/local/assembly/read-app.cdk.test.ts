import {
  App,
  aws_ec2 as ec2,
  aws_lambda as lambda,
  aws_rds as rds,
  Stack,
  Stage,
  aws_secretsmanager as secrets,
} from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { expect, test } from 'vitest';
import { Database, Relaybox, type SecretDatabaseOptions } from '../../../infra/index.ts';
import { readApp } from '../../../local/assembly/read-app.ts';
import { readStacks } from '../../../local/assembly/stacks.ts';
import { scratchFolder } from '../../support/scratch.ts';

const hosted = (stack: Stack, options: Partial<SecretDatabaseOptions> = {}): Database =>
  Database.fromSecret(secrets.Secret.fromSecretNameV2(stack, 'Secret', 'db'), {
    hostname: 'db.example.invalid',
    databaseName: 'app',
    ...options,
  });

function service(scope: Construct, name: string, database: (stack: Stack) => Database): Stack {
  const stack = new Stack(scope, name);
  new Relaybox(stack, 'Relaybox', {
    source: name,
    database: database(stack),
    logins: false,
    monitoring: { enabled: false },
  });
  return stack;
}

function inline(stack: Stack, id: string, environment: Record<string, string> = {}): lambda.Function {
  const code = lambda.Code.fromInline('exports.handler = () => 1');
  return new lambda.Function(stack, id, {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.handler',
    code,
    environment,
  });
}

function server(scope: Construct) {
  const stack = new Stack(scope, 'Server');
  const vpc = new ec2.Vpc(stack, 'Vpc', { maxAzs: 2 }) as ec2.IVpc;
  const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_16_6 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    vpc,
  });
  return { cluster: cluster as rds.IDatabaseCluster, vpc, secret: cluster.secret as secrets.ISecret };
}

function read(build: (app: App) => void) {
  const app = new App({ outdir: scratchFolder() });
  build(app);
  const site = { sqsUrl: 'http://127.0.0.1:1', shared: false };
  return readApp(readStacks(app.synth().directory), site, scratchFolder());
}

const stacksOf = ({ databases }: ReturnType<typeof read>): string[][] =>
  databases.map(({ services }) => services.map(({ stack }) => stack));

test('each server and database name is one database, whose functions are named after their stack', () => {
  const app = read((root) => {
    for (const name of ['Dev', 'Live']) {
      const stage = new Stage(root, name);
      const { cluster } = server(stage);
      for (const databaseName of ['orders', 'billing'])
        service(stage, databaseName, () => Database.fromCluster(cluster, { databaseName }));
    }
  });
  expect(stacksOf(app)).toEqual([['Dev-orders'], ['Dev-billing'], ['Live-orders'], ['Live-billing']]);
  expect(app.databases[3]?.functions.filter((name) => name.includes('Relaybox'))).toEqual(
    ['Migration', 'Relay', 'Maintain'].map((kind) => `Live-billing-Relaybox${kind}Function`),
  );
});

test('a proxy and its cluster are one server', () => {
  const app = read((root) => {
    const { cluster, vpc, secret } = server(root);
    const proxy = cluster.addProxy('Proxy', { vpc, secrets: [secret] });
    service(root, 'orders', () => Database.fromCluster(cluster, { databaseName: 'app' }));
    service(root, 'billing', () => Database.fromProxy(proxy, { databaseName: 'app', vpc, secret }));
  });
  expect(stacksOf(app)).toEqual([['orders', 'billing']]);
});

test("a pooler and the address that its migration uses are one server, but another port is another's", () => {
  const app = read((root) => {
    service(root, 'direct', hosted);
    service(root, 'other', (stack) => hosted(stack, { port: 5433 }));
    service(root, 'pooled', (stack) =>
      hosted(stack, { hostname: 'pool.example.invalid', migrationHostname: 'DB.example.invalid' }),
    );
  });
  expect(stacksOf(app).sort()).toEqual([['direct', 'pooled'], ['other']]);
});

test("a function without a grant gets the database that its URL names, or else its stack's", () => {
  const { databases } = read((root) => {
    const orders = service(root, 'orders', (stack) => hosted(stack, { databaseName: 'orders' }));
    const billing = service(root, 'billing', (stack) => hosted(stack, { databaseName: 'billing' }));
    inline(billing, 'Forgotten');
    inline(orders, 'Report', { RELAYBOX_DATABASE_URL: 'postgres://db.example.invalid/billing' });
  });
  expect(
    databases.map(({ functions }) => functions.filter((name) => !/Relaybox|Trigger/.test(name))),
  ).toEqual([[], ['Report', 'Forgotten']]);
});

function withLookalikes(root: App): void {
  const stack = service(root, 'shop', hosted);
  const relaybox = stack.node.findChild('Relaybox') as Relaybox;
  const entry = 'test/fixtures/echo-function.ts';
  relaybox.addConsumer('UserMigration', { consumer: 'users', source: 'crm', entry });
  relaybox.addHandler('CarMaintain', { messageType: 'car.due', entry });
  relaybox.grantProduce(inline(stack, 'DataMigrationFunction'), { maxConcurrency: 1, connections: 1 });
}

test('a function is not taken for the migration because of its name', () => {
  expect(read(withLookalikes).migrations).toEqual(['RelayboxMigrationFunction']);
});

test('a handler whose name ends like maintain is swept as often as any other', () => {
  const swept = read(withLookalikes).schedules.filter((each) => 'everyMs' in each && each.everyMs === 5000);
  expect(swept.map(({ target }) => target.name).filter((name) => name.includes('Maintain'))).toEqual([
    'RelayboxCarMaintainFunction',
  ]);
});
