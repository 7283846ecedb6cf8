import {
  aws_ec2 as ec2,
  Lazy,
  aws_rds as rds,
  type Stack,
  type aws_secretsmanager as secrets,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
import { variablesOf } from '../../../../infra/constructs/environment.ts';
import { Database, Engine, Relaybox, type RelayboxProps } from '../../../../infra/index.ts';
import { databaseIn, newStack } from '../../../support/infra/findings.ts';
import { inline } from '../../../support/infra/inline.ts';
import { projectFolder } from '../../../support/project-folder.ts';

function server() {
  const stack = newStack();
  const vpc = new ec2.Vpc(stack, 'Vpc', { natGateways: 1, maxAzs: 2 }) as ec2.IVpc;
  const given = new rds.DatabaseSecret(stack, 'Master', { username: 'owner' }) as secrets.ISecret;
  const cluster = new rds.DatabaseCluster(stack, 'Db', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_16_6 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    credentials: rds.Credentials.fromSecret(given),
    vpc,
  });
  const options = { databaseName: 'app', vpc };
  return { stack, cluster, given, options, master: cluster.secret as secrets.ISecret };
}
type Server = ReturnType<typeof server>;

const relayboxOn = (stack: Stack, database: Database, props: Partial<RelayboxProps> = {}) =>
  new Relaybox(stack, 'Relaybox', { source: 'shop', database, monitoring: false, ...props });

describe('the master login', () => {
  test.each<[string, (server: Server) => Database]>([
    ['a cluster', ({ cluster, options }) => Database.fromCluster(cluster, options)],
    ['a host name', ({ master, options }) => Database.fromSecret(master, { ...options, hostname: 'db' })],
    [
      'the secret that the cluster was given',
      ({ cluster, given, options }) => Database.fromCluster(cluster, { ...options, secret: given }),
    ],
    [
      'a proxy',
      ({ cluster, master, options }) =>
        Database.fromProxy(cluster.addProxy('Proxy', { vpc: options.vpc, secrets: [master] }), {
          ...options,
          secret: master,
        }),
    ],
  ])('reaches no function unasked through %s', (_, databaseOf) => {
    const parts = server();
    expect(() => relayboxOn(parts.stack, databaseOf(parts))).toThrow(
      /master login.*set logins: true.*deployed, set logins: false/,
    );
  });

  test("is not mistaken for a login of the application's own", () => {
    const { stack, cluster, options } = server();
    const secret = new rds.DatabaseSecret(stack, 'App', { username: 'app' }).attach(cluster);
    const { logins } = relayboxOn(stack, Database.fromCluster(cluster, { ...options, secret }));
    expect(logins.of('producer')).toEqual({ secret });
  });

  test.each([
    [true, ['Migration']],
    [false, ['Api', 'Maintain', 'Migration', 'Relay']],
  ])('with logins: %s, can be read by %s', (logins, readers) => {
    const { stack, cluster, options } = server();
    const relaybox = relayboxOn(stack, Database.fromCluster(cluster, options), { logins });
    relaybox.addProducer('Api', { code: inline, expectedConcurrency: 1 });
    const found = Object.entries(Template.fromStack(stack).findResources('AWS::IAM::Policy'))
      .filter(([, policy]) => JSON.stringify(policy).includes('MasterAttachment'))
      .map(([id]) => /Api|Maintain|Migration|Relay(?!box)/.exec(id)?.[0]);
    expect(found.sort()).toEqual(readers);
  });
});

test('on SQL Server, logins: true says what to write', () => {
  const stack = newStack();
  const database = databaseIn(stack, { engine: Engine.SQLSERVER });
  expect(() => relayboxOn(stack, database, { logins: true })).toThrow('write logins: { tables:');
});

describe.each([
  [Engine.POSTGRES, 'public'],
  [Engine.SQLSERVER, 'dbo'],
])('a stack that names no schema', (engine, former) => {
  test(`uses relaybox, and its migration looks for tables in ${former}`, () => {
    const stack = newStack();
    const relaybox = relayboxOn(stack, databaseIn(stack, { engine }));
    const { environment } = relaybox.addExternalFunction('Other', { kind: 'consumer' });
    for (const variables of [
      variablesOf(relaybox.relay.function),
      relaybox.environmentOfProducers,
      environment,
    ])
      expect(variables).toMatchObject({ RELAYBOX_SCHEMA: 'relaybox' });
    expect(variablesOf(relaybox.migration.function)).toMatchObject({ RELAYBOX_FORMER_SCHEMA: former });
  });

  test(`is refused if no migration could find its tables in ${former}`, () => {
    const stack = newStack();
    expect(() =>
      relayboxOn(stack, databaseIn(stack, { engine }), { migration: { atDeploy: false } }),
    ).toThrow(`tables: { schema: '${former}' }`);
  });
});

describe('the function of a folder', () => {
  /** The rights that it commits with each file. The functions come after `addMigration`, as in the README. */
  function rightsOf(logins: RelayboxProps['logins'], options: object = {}): unknown {
    const stack = newStack();
    const relaybox = relayboxOn(stack, databaseIn(stack, options), { logins });
    const fn = relaybox.addMigration('Tables', { folder: projectFolder({ '1.sql': 'SELECT' }) });
    relaybox.addHandler('Paid', { messageType: 'paid', code: inline });
    relaybox.addProducer('Api', { code: inline, expectedConcurrency: 1 });
    const variable = stack.resolve(variablesOf(fn)['RELAYBOX_RIGHTS']);
    return variable && JSON.parse(variable);
  }
  const LISTED = { prefix: 'shop', tables: ['orders'] };
  const lazy = (value: string) => Lazy.string({ produce: () => value });

  test('grants public to the logins that run your code', () => {
    const users = ['producer', 'handler'].map((kind) => expect.stringMatching(`^relaybox_\\w{8}_${kind}$`));
    expect(rightsOf(true)).toEqual({ users, publicTables: true });
  });

  test.each<[string, RelayboxProps['logins'], object]>([
    ['a list', LISTED, {}],
    ['tokens', { prefix: lazy('shop'), tables: [lazy('orders')] }, {}],
    ['a list that is a token', { ...LISTED, tables: Lazy.list({ produce: () => ['orders'] }) }, {}],
    ['IAM logins', { ...LISTED, iam: true }, { resourceId: 'db-ABC' }],
    [
      "a pooler's suffix",
      LISTED,
      {
        hostname: 'aws-0-eu-west-1.pooler.supabase.com',
        migrationHostname: `db.${'a'.repeat(20)}.supabase.co`,
        tls: false,
      },
    ],
  ])("knows the roles' names and the tables, with %s", (_, logins, options) => {
    expect(rightsOf(logins, options)).toEqual({
      users: ['shop_producer', 'shop_handler'],
      tables: ['orders'],
    });
  });

  test.each([false, { roles: ['app'] }])('grants nothing with logins: %j', (logins) => {
    expect(rightsOf(logins)).toBeUndefined();
  });
});
