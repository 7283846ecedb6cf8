import { aws_ec2 as ec2, aws_rds as rds, type Stack, type aws_secretsmanager as secrets } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
import { variablesOf } from '../../../../infra/constructs/environment.ts';
import { Database, Engine, Relaybox, type RelayboxProps } from '../../../../infra/index.ts';
import { databaseIn, newStack } from '../../../support/infra/findings.ts';
import { inline } from '../../../support/infra/inline.ts';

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
