import { CfnParameter, aws_ec2 as ec2, Fn, aws_rds as rds, type Stack } from 'aws-cdk-lib';
import { describe, expect, test } from 'vitest';
import { Database } from '../../../infra/index.ts';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { answerOn, databaseIn, findings } from '../../support/infra/findings.ts';

const named = { databaseName: 'app', maxConnections: 5000 };
const provisioned = rds.ClusterInstance.provisioned('Provisioned');

function clusterIn(stack: Stack, props: Partial<rds.DatabaseClusterProps> = {}) {
  return new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    serverlessV2MinCapacity: 0,
    vpc: new ec2.Vpc(stack, 'Network', { natGateways: 1, maxAzs: 2 }),
    ...props,
  });
}

const proxyOf = (cluster: rds.DatabaseCluster) =>
  cluster.addProxy('Proxy', { secrets: [cluster.secret], vpc: cluster.vpc });

type Build = (stack: Stack) => Database;

/** A cluster with these props, to which `then` adds resources. It may return another way in. */
const cluster =
  (props = {}, then: (cluster: rds.DatabaseCluster, stack: Stack) => unknown = () => {}): Build =>
  (stack) => {
    const made = clusterIn(stack, props);
    const other = then(made, stack);
    return other instanceof Database ? other : Database.fromCluster(made, named);
  };

const throughProxy = cluster({}, (c) =>
  Database.fromProxy(proxyOf(c), { ...named, secret: c.secret, vpc: c.vpc }),
);

const check = (build: Build, sleep = true) =>
  findings((stack) => ({ database: build(stack), sleep })).filter((each) => /^\w+ auto-pause/.test(each));

describe('with `sleep`, the check warns that the database never pauses', () => {
  test.each<[string, Build, string]>([
    ["the CDK's default minimum", cluster({ serverlessV2MinCapacity: undefined }), 'above 0 ACU'],
    [
      'a minimum set by an override',
      cluster({}, (c) =>
        c.node.defaultChild.addPropertyOverride('ServerlessV2ScalingConfiguration.MinCapacity', 2),
      ),
      'above 0 ACU',
    ],
    [
      'a minimum behind a host name',
      cluster({ serverlessV2MinCapacity: 1 }, (c, stack) =>
        databaseIn(stack, { hostname: c.clusterEndpoint.hostname }),
      ),
      'above 0 ACU',
    ],
    ['a proxy that the functions use', throughProxy, 'RDS Proxy'],
    ['a proxy that only others use', cluster({}, proxyOf), 'RDS Proxy'],
    [
      "a proxy's endpoint",
      cluster({}, (c, stack) => databaseIn(stack, { hostname: proxyOf(c).endpoint })),
      'RDS Proxy',
    ],
    [
      "a proxy's host name",
      (stack) => databaseIn(stack, { hostname: 'app.proxy-abc123.eu-west-1.rds.amazonaws.com' }),
      'RDS Proxy',
    ],
    [
      'an imported proxy',
      (stack) => {
        const attributes = {
          dbProxyName: 'p',
          dbProxyArn: 'arn:aws:rds:eu-west-1:1:db-proxy:prx-1',
          securityGroups: [],
        };
        const proxy = rds.DatabaseProxy.fromDatabaseProxyAttributes(stack, 'P', {
          ...attributes,
          endpoint: Fn.importValue('p'),
        });
        return Database.fromProxy(proxy, { ...named, iamUser: 'app' });
      },
      'RDS Proxy',
    ],
    [
      'a proxy on an imported cluster',
      (stack) => {
        new rds.CfnDBProxyTargetGroup(stack, 'T', {
          dbProxyName: 'p',
          targetGroupName: 'default',
          dbClusterIdentifiers: ['shop'],
        });
        const attributes = { clusterIdentifier: 'shop', clusterEndpointAddress: 'db', port: 5432 };
        const theirs = rds.DatabaseCluster.fromDatabaseClusterAttributes(stack, 'C', attributes);
        return Database.fromCluster(theirs, { ...named, ...databaseIn(stack).login });
      },
      'RDS Proxy',
    ],
    ['a provisioned writer', cluster({ writer: provisioned }), 'provisioned'],
    ['a provisioned reader', cluster({ readers: [provisioned] }), 'provisioned'],
    [
      'logical replication',
      cluster({ parameters: { 'rds.logical_replication': '1' } }),
      'logical replication',
    ],
    [
      'a global database',
      cluster(
        {},
        (c, stack) =>
          new rds.CfnGlobalCluster(stack, 'G', { sourceDbClusterIdentifier: c.clusterIdentifier }),
      ),
      'global database',
    ],
    [
      'a zero-ETL integration',
      cluster(
        {},
        (c, stack) =>
          new rds.CfnIntegration(stack, 'I', { sourceArn: c.clusterArn, targetArn: 'arn:aws:redshift:::x' }),
      ),
      'zero-ETL',
    ],
    [
      'an RDS instance',
      (stack) => {
        const props = { engine: rds.DatabaseInstanceEngine.POSTGRES, vpc: new ec2.Vpc(stack, 'Vpc') };
        return Database.fromInstance(new rds.DatabaseInstance(stack, 'Instance', props), named);
      },
      'RDS instance',
    ],
  ])('%s', (_, build, reason) => {
    expect(check(build)).toEqual([expect.stringMatching(`^WARNING.*\n.*never pauses.*${reason}`)]);
  });
});

test('a minimum of 0 ACU behind a proxy gets the warning without `sleep` too', () => {
  expect(check(throughProxy, false)).toEqual([expect.stringMatching(/^WARNING.*\n.*RDS Proxy/)]);
});

test('a database that can pause passes, and so does one that is not meant to', () => {
  const neon: Build = (stack) => databaseIn(stack, { hostname: 'ep-1-pooler.neon.tech', proxy: true });
  const found = [
    check(cluster()),
    check(neon),
    check(cluster({ serverlessV2MinCapacity: 1 }, proxyOf), false),
  ];
  expect(found.map((each) => answerOn(each, 'auto-pause'))).toEqual(['PASS', 'PASS', 'PASS']);
});

test('a minimum or a proxy that the synth cannot read is unknown', () => {
  const minimum = cluster({}, (c, stack) => {
    const { valueAsNumber } = new CfnParameter(stack, 'Minimum', { type: 'Number' });
    c.node.defaultChild.addPropertyOverride('ServerlessV2ScalingConfiguration.MinCapacity', valueAsNumber);
  });
  const proxy: Build = (stack) => databaseIn(stack, { proxy: true, vpc: new ec2.Vpc(stack, 'Network') });
  const found = [check(minimum), check(proxy)];
  expect(found.map((each) => answerOn(each, 'auto-pause'))).toEqual(['UNKNOWN', 'UNKNOWN']);
});

test('an accepted finding on the database covers its obstacles', () => {
  const parts = part();
  const database = cluster({ serverlessV2MinCapacity: 1 })(parts.stack);
  const acceptedFindings = [{ check: 'auto-pause', subject: 'App/Cluster', reason: 'Reviewed' } as const];
  relayboxIn(parts, { database, sleep: true, acceptedFindings });
  expect(synthProblems(parts)).toBe('');
});

test('a proxy that functions reach from outside a VPC is no RDS Proxy', () => {
  const parts = part();
  const database = Database.fromSecret(Object(parts.database.login).secret, {
    ...named,
    hostname: new CfnParameter(parts.stack, 'Host').valueAsString,
    migrationHostname: 'ep-1.neon.tech',
    proxy: true,
  });
  relayboxIn(parts, { database, sleep: true });
  expect(synthProblems(parts)).toBe('');
});
