import {
  Aspects,
  CfnParameter,
  aws_ec2 as ec2,
  aws_lambda as lambda,
  aws_rds as rds,
  aws_secretsmanager as secrets,
} from 'aws-cdk-lib';
import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
import { Database, type DatabaseOptions, Engine, type RelayboxProps } from '../../../infra/index.ts';
import { type Parts, part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { databaseIn } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';

/** The ports on which the functions' group may connect to any address. */
function openPorts({ stack }: Parts): unknown[] {
  const template = Template.fromStack(stack);
  const properties = (type: string) =>
    Object.values(template.findResources(`AWS::EC2::${type}`)).map((each) => each['Properties']);
  const inline = properties('SecurityGroup')
    .filter((group) => group.GroupDescription.startsWith('Relaybox'))
    .flatMap((group) => group.SecurityGroupEgress ?? []);
  return [...inline, ...properties('SecurityGroupEgress')]
    .filter((rule) => rule.CidrIp === '0.0.0.0/0')
    .map((rule) => rule.ToPort);
}

function optionsIn({ stack, vpc }: Parts): DatabaseOptions {
  const secret = secrets.Secret.fromSecretNameV2(stack, 'Login', 'db');
  return { databaseName: 'app', maxConnections: 1000, secret, vpc };
}

function importedCluster(parts: Parts, securityGroups: ec2.ISecurityGroup[] = []): Database {
  const attributes = { clusterIdentifier: 'c', clusterEndpointAddress: 'db', port: 5432, securityGroups };
  const cluster = rds.DatabaseCluster.fromDatabaseClusterAttributes(parts.stack, 'Cluster', attributes);
  return Database.fromCluster(cluster, optionsIn(parts));
}

function importedProxy(parts: Parts): Database {
  const proxy = rds.DatabaseProxy.fromDatabaseProxyAttributes(parts.stack, 'Proxy', {
    dbProxyName: 'p',
    dbProxyArn: 'arn:aws:rds:eu-west-1:111111111111:db-proxy:prx-1',
    endpoint: 'proxy',
    securityGroups: [],
  });
  return Database.fromProxy(proxy, optionsIn(parts));
}

describe('a database whose security groups are not known', () => {
  test.each<[string, (parts: Parts) => Database, unknown[]]>([
    ['an imported cluster', importedCluster, [5432]],
    ['an imported proxy', importedProxy, [5432]],
    ['SQL Server', ({ stack, vpc }) => databaseIn(stack, { vpc, engine: Engine.SQLSERVER }), [1433]],
    [
      'a pooler',
      ({ stack, vpc }) => databaseIn(stack, { vpc, port: 6432, migrationPort: 5432 }),
      [6432, 5432],
    ],
    [
      'ports that are parameters',
      ({ stack, vpc }) => {
        const port = (id: string): number => new CfnParameter(stack, id, { type: 'Number' }).valueAsNumber;
        return databaseIn(stack, { vpc, port: port('Pooled'), migrationPort: port('Direct') });
      },
      [{ Ref: 'Pooled' }, { Ref: 'Direct' }],
    ],
  ])('can be reached, and the synth says that it must admit the functions: %s', (_, make, ports) => {
    const parts = part();
    relayboxIn(parts, { database: make(parts) });
    expect(openPorts(parts)).toEqual([443, ...ports]);
    Annotations.fromStack(parts.stack).hasInfo('*', Match.stringLikeRegexp('the database admits'));
    expect(synthProblems(parts)).not.toContain('no-way-to-database');
  });

  test('one open group among several is enough', () => {
    const parts = part();
    const securityGroups = [false, true].map(
      (allowAllOutbound) =>
        new ec2.SecurityGroup(parts.stack, `Open-${allowAllOutbound}`, {
          vpc: parts.vpc,
          allowAllOutbound,
        }) as ec2.ISecurityGroup,
    );
    relayboxIn(parts, { securityGroups });
    expect(synthProblems(parts)).not.toContain('no-way-to-database');
  });

  test('a rule that the app has added itself is not repeated', () => {
    const parts = part();
    const [group] = relayboxIn(parts).network.securityGroups;
    group?.addEgressRule(ec2.Peer.anyIpv4(), ec2.Port.POSTGRES, 'Ours');
    expect(openPorts(parts)).toEqual([443, 5432]);
    expect(synthProblems(parts)).not.toContain('wide-database-rule');
  });

  test.each([
    [5432, true],
    [6379, false],
  ])("the app's own narrow rule on port %i gets a warning that ours is wider: %s", (port, warns) => {
    const parts = part();
    const [group] = relayboxIn(parts).network.securityGroups;
    group?.addEgressRule(ec2.Peer.ipv4('10.9.0.0/24'), ec2.Port.tcp(port));
    expect(openPorts(parts)).toEqual([443, 5432]);
    expect(/0\.0\.0\.0\/0.*`securityGroups`/.test(synthProblems(parts))).toBe(warns);
  });

  test.each([true, false])(
    "a group of the app's own is left alone, and named if it is closed: %s",
    (closed) => {
      const parts = part();
      const { stack, vpc } = parts;
      const [shared, own] = ['Shared', 'Own'].map((id) => {
        const group = new ec2.SecurityGroup(stack, id, { vpc, allowAllOutbound: false });
        if (!closed) group.addEgressRule(ec2.Peer.ipv4('10.1.0.0/16'), ec2.Port.POSTGRES);
        return [group as ec2.ISecurityGroup];
      }) as [ec2.ISecurityGroup[], ec2.ISecurityGroup[]];
      const props = { code, vpc, runtime: lambda.Runtime.NODEJS_24_X, handler: 'index.handler' };
      const api = new lambda.Function(stack, 'Api', { ...props, securityGroups: own });
      relayboxIn(parts, { securityGroups: shared, egress: 'provided' }).grantProduce(api);
      const named = synthProblems(parts).match(/App\/\w+(?= lets no traffic out)/g) ?? [];
      expect(named.sort()).toEqual(closed ? ['App/Own', 'App/Shared'] : []);
      const anywhere = Match.arrayWith([Match.objectLike({ CidrIp: '0.0.0.0/0', ToPort: 5432 })]);
      Template.fromStack(stack).resourcePropertiesCountIs(
        'AWS::EC2::SecurityGroup',
        { SecurityGroupEgress: anywhere },
        0,
      );
    },
  );
});

test("with the database's security group, its port is open only to that group", () => {
  const parts = part();
  const group = ec2.SecurityGroup.fromSecurityGroupId(parts.stack, 'Theirs', 'sg-0123456789abcdef0');
  relayboxIn(parts, { database: importedCluster(parts, [group]) });
  expect(openPorts(parts)).toEqual([443]);
  Annotations.fromStack(parts.stack).hasNoInfo('*', Match.stringLikeRegexp('the database admits'));
});

describe('without a VPC', () => {
  const withoutVpc = ({ stack }: Parts, options = {}) => ({ database: databaseIn(stack, options) });
  const groupsOf = ({ stack }: Parts) => [ec2.SecurityGroup.fromSecurityGroupId(stack, 'Group', 'sg-1')];
  const proxy = { hostname: 'app.proxy-c1.eu-west-1.rds.amazonaws.com' };

  describe.each<[string, (parts: Parts) => Partial<RelayboxProps>]>([
    ['an imported proxy', (parts) => ({ database: importedProxy({ ...parts, vpc: undefined as never }) })],
    ["a proxy's host", (parts) => withoutVpc(parts, proxy)],
    ['`securityGroups`', (parts) => ({ ...withoutVpc(parts), securityGroups: groupsOf(parts) })],
    ['`vpcSubnets`', (parts) => ({ ...withoutVpc(parts), vpcSubnets: { subnetGroupName: 'Private' } })],
  ])('%s', (_, propsOf) => {
    test('gets a warning, with the caution for a deployed stack', () => {
      const parts = part();
      relayboxIn(parts, propsOf(parts));
      expect(synthProblems(parts)).toMatch(/outside a VPC.*`vpc`.*#other-changes.*relaybox:no-vpc/);
    });

    test('gets none if an Aspect puts the functions into a VPC', () => {
      const parts = part();
      relayboxIn(parts, propsOf(parts));
      Aspects.of(parts.stack).add({
        visit(node) {
          if (node instanceof lambda.CfnFunction)
            node.vpcConfig = { subnetIds: ['a'], securityGroupIds: ['b'] };
        },
      });
      expect(synthProblems(parts)).not.toMatch(/no-vpc|Error/);
    });

    test('gets none once `vpc` is passed', () => {
      const parts = part();
      relayboxIn(parts, { ...propsOf(parts), vpc: parts.vpc });
      expect(synthProblems(parts)).not.toMatch(/no-vpc|Error/);
      const inVpc = { VpcConfig: Match.anyValue() };
      Template.fromStack(parts.stack).resourcePropertiesCountIs('AWS::Lambda::Function', inVpc, 4);
    });
  });

  test('a public database gets no warning, even with its own groups or behind a pooler', () => {
    const parts = part();
    relayboxIn(parts, withoutVpc(parts, { securityGroups: groupsOf(parts), proxy: true }));
    expect(synthProblems(parts)).not.toMatch(/no-vpc|Error/);
  });
});
