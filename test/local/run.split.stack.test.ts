import { resolve } from 'node:path';
import {
  App,
  Duration,
  aws_ec2 as ec2,
  LegacyStackSynthesizer,
  aws_lambda as lambda,
  aws_rds as rds,
  Stack,
  aws_secretsmanager as secrets,
  aws_lambda_event_sources as sources,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Database, Destination, handlerCode, Relaybox, type RelayboxProps } from '../../infra/index.ts';
import { local } from '../support/local.ts';
import { projectFolder } from '../support/project-folder.ts';

const env = { account: '111111111111', region: 'eu-west-1' };
const common = {
  runtime: lambda.Runtime.NODEJS_24_X,
  handler: 'index.handler',
  timeout: Duration.seconds(30),
};

const FILES = {
  'migrations/001.sql': "CREATE TABLE owner AS SELECT 'shop' AS name",
  'add.ts': `import { withTransaction } from ${JSON.stringify(resolve('shared/lambda/postgres/index.ts'))};
    export const handler = () => withTransaction(async ({ tx, outbox }) => {
      const { rows: [payload] } = await tx.query('SELECT name FROM owner');
      await outbox.add({ destination: 'orders', messageType: 'hello', payload });
    });`,
};

/** Where an app puts its service and the service's destination. */
interface Layout extends Pick<RelayboxProps, 'database' | 'vpc'> {
  readonly shop: Stack;
  readonly queue: sqs.Queue;
}

const hosted = (stack: Stack): Database =>
  Database.fromSecret(secrets.Secret.fromSecretNameV2(stack, 'Secret', 'db'), {
    hostname: 'db.example.invalid',
    databaseName: 'shop',
  });

function threeStacks(app: App): Layout {
  const vpc = new ec2.Vpc(new Stack(app, 'Network', { env }), 'Vpc', { maxAzs: 2 });
  const cluster = new rds.DatabaseCluster(new Stack(app, 'Data', { env }), 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_16_6 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    vpc,
  });
  const shop = new Stack(app, 'Shop', { env });
  const database = Database.fromCluster(cluster, { databaseName: 'shop' });
  return { shop, vpc, database, queue: new sqs.Queue(shop, 'Orders') };
}

function twoAccounts(app: App): Layout {
  const shop = new Stack(app, 'Shop', { env });
  const partner = new Stack(app, 'Partner', { env: { ...env, account: '222222222222' } });
  return { shop, database: hosted(shop), queue: new sqs.Queue(partner, 'Orders', { queueName: 'orders' }) };
}

function legacy(app: App): Layout {
  const shop = new Stack(app, 'Shop', { synthesizer: new LegacyStackSynthesizer() });
  return { shop, database: hosted(shop), queue: new sqs.Queue(shop, 'Orders') };
}

test.each([
  ['a network, a database and a service stack, with strong references', threeStacks, 'strong'],
  ['a network, a database and a service stack, with weak references', threeStacks, 'weak'],
  ["a queue in another account's stack", twoAccounts, 'weak'],
  ['LegacyStackSynthesizer', legacy, 'strong'],
])('a message reaches its queue in an app of %s', async (_, layoutIn, references) => {
  const folder = projectFolder(FILES);
  const context = { '@aws-cdk/core:defaultCrossStackReferences': references };
  const app = new App({ outdir: `${folder}/cdk.out`, context });
  const { shop, queue, database, vpc } = layoutIn(app);
  const destinations = { orders: Destination.queue(queue, { keyed: false }) };
  const relaybox = new Relaybox(shop, 'Relaybox', {
    source: 'shop',
    database,
    vpc,
    logins: true,
    destinations,
  });
  relaybox.addMigration('Tables', { folder: `${folder}/migrations` });
  const code = handlerCode(`${folder}/add.ts`);
  relaybox.grantProduce(new lambda.Function(shop, 'Add', { ...common, vpc, code }));
  const print = "exports.handler = async (e) => e.Records.forEach((r) => console.log('got', r.body))";
  const reader = new lambda.Function(queue.stack, 'Reader', {
    ...common,
    code: lambda.Code.fromInline(print),
  });
  reader.addEventSource(new sources.SqsEventSource(queue));
  app.synth();

  const { says, child, ended } = local(['--app', 'cdk.out', '--port', '0', '--no-watch'], folder);
  const [, http] = await says(/curl -s (\S+)\/invoke/);
  await fetch(`${http}/invoke/Add`, { method: 'POST' });

  await says(/Reader .*got \{"name":"shop"\}/);
  child.kill('SIGINT');
  expect(await ended).toBe(0);
});
