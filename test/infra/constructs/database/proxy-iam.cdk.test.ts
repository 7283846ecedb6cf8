import {
  CfnParameter,
  CustomResource,
  aws_ec2 as ec2,
  aws_iam as iam,
  aws_rds as rds,
  Stack,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { type ISecret, Secret } from 'aws-cdk-lib/aws-secretsmanager';
import { describe, expect, test } from 'vitest';
import { flatten } from '../../../../infra/facts/template.ts';
import { Database, Relaybox, type RelayboxProps } from '../../../../infra/index.ts';
import { synthProblems } from '../../../support/infra/checked-app.ts';
import { env, newStack } from '../../../support/infra/findings.ts';

type Target = (stack: Stack, vpc: ec2.IVpc) => rds.ProxyTarget;

const engine = rds.DatabaseClusterEngine.auroraPostgres({
  version: rds.AuroraPostgresEngineVersion.VER_17_7,
});
const cluster: Target = (stack, vpc) => {
  const writer = rds.ClusterInstance.serverlessV2('writer');
  const props = { vpc, engine, writer, iamAuthentication: true };
  return rds.ProxyTarget.fromCluster(new rds.DatabaseCluster(stack, 'Server', props));
};
const instance =
  (iamAuthentication: boolean): Target =>
  (stack, vpc) => {
    const engine = rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 });
    const server = new rds.DatabaseInstance(stack, 'Server', { vpc, engine, iamAuthentication });
    return rds.ProxyTarget.fromInstance(server as rds.IDatabaseInstance);
  };
const imported =
  (attributes: Partial<rds.DatabaseClusterAttributes> = {}): Target =>
  (stack) =>
    rds.ProxyTarget.fromCluster(
      rds.DatabaseCluster.fromDatabaseClusterAttributes(stack, 'Server', {
        clusterIdentifier: 'shop',
        port: 5432,
        engine,
        ...attributes,
      }),
    );

function proxyBefore(target: Target, more: (stack: Stack) => Partial<rds.DatabaseProxyProps> = () => ({})) {
  const stack = newStack();
  const vpc = new ec2.Vpc(stack, 'Vpc', { maxAzs: 2 }) as ec2.IVpc;
  const proxy = new rds.DatabaseProxy(stack, 'Proxy', {
    vpc,
    proxyTarget: target(stack, vpc),
    defaultAuthScheme: rds.DefaultAuthScheme.IAM_AUTH,
    ...more(stack),
  });
  const options = { databaseName: 'app', vpc, iamUser: 'owner', maxConnections: 400 };
  return { stack, proxy, options, database: Database.fromProxy(proxy, options) };
}

function relayboxOn(stack: Stack, database: Database, more: Partial<RelayboxProps> = {}): Relaybox {
  const logins = { iam: true, prefix: 'shop' };
  return new Relaybox(stack, 'Box', {
    source: 'shop',
    database,
    logins,
    monitoring: { enabled: false },
    ...more,
  });
}

/** The ends of the ARNs that the proxy's role may connect to. */
function rightsOfProxy(stack: Stack): string[] {
  return Object.entries(Template.fromStack(stack).findResources('AWS::IAM::Policy'))
    .filter(([id]) => id.startsWith('ProxyIAMRole'))
    .flatMap(([, policy]) => policy['Properties'].PolicyDocument.Statement)
    .filter(({ Action }) => Action === 'rds-db:connect')
    .flatMap(({ Resource }) => Resource)
    .map((arn) => flatten(arn).replace(/.*:dbuser:|[0-9A-F]{8}/g, ''))
    .sort();
}

const usersOf = (server: string): string[] =>
  ['owner', 'shop_maintain', 'shop_relay'].map((user) => `${server}/${user}`);

describe("with end-to-end IAM, the proxy's role may log in as each user, and as no other", () => {
  test.each([
    ['a cluster', cluster, '<Server.DBClusterResourceId>'],
    ['an instance', instance(true), '<Server.DbiResourceId>'],
    ['an imported cluster', imported({ clusterResourceIdentifier: 'cluster-A' }), 'cluster-A'],
  ])('to %s', (_, target, id) => {
    const { stack, database } = proxyBefore(target);
    relayboxOn(stack, database);
    expect(rightsOfProxy(stack)).toEqual(usersOf(id));
    expect(synthProblems({ stack })).not.toContain('delivery');
  });

  test("from another stack, and by the address of the proxy's endpoint", () => {
    const { stack, proxy, options } = proxyBefore(cluster);
    const service = new Stack(stack.node.root, 'Service', { env });
    const hostname = proxy.addEndpoint('Own', { vpc: options.vpc }).endpoint;
    const secret = Secret.fromSecretNameV2(service, 'Unused', 'unused');
    relayboxOn(
      service,
      Database.fromSecret(secret, { ...options, hostname, proxy: true, resourceId: 'prx-a' }),
    );
    expect(rightsOfProxy(stack)).toEqual(usersOf('<Server.DBClusterResourceId>'));
  });

  test('an entry that accepts only a check that passes is reported as unused', () => {
    const { stack, database } = proxyBefore(cluster);
    relayboxOn(stack, database, { acceptedFindings: [{ check: 'delivery', reason: 'Granted by hand' }] });
    expect(synthProblems({ stack })).toContain('(reason: Granted by hand) does not match any finding');
  });

  test('a proxy that logs in with secrets gets no such right', () => {
    const { stack, database } = proxyBefore(cluster, (scope) => ({
      defaultAuthScheme: rds.DefaultAuthScheme.NONE,
      secrets: [new Secret(scope, 'Login') as ISecret],
    }));
    relayboxOn(stack, database);
    expect(rightsOfProxy(stack)).toEqual([]);
    expect(synthProblems({ stack })).not.toContain('rds-db:connect');
  });
});

describe('the synth warns, and does not fail,', () => {
  const MISSING_RIGHT = /WARNING delivery.*\n.*needs rds-db:connect on the database for .*shop_relay/;

  test("if the database's resource id is not known", () => {
    const { stack, database } = proxyBefore(imported());
    relayboxOn(stack, database);
    expect(synthProblems({ stack })).toMatch(MISSING_RIGHT);
  });

  test("if the proxy's role is imported", () => {
    const { stack, database } = proxyBefore(cluster, (scope) => ({
      role: iam.Role.fromRoleName(scope, 'Theirs', 'proxy'),
    }));
    relayboxOn(stack, database);
    expect(synthProblems({ stack })).toMatch(MISSING_RIGHT);
  });

  test("if a user's name would make the two stacks depend on each other", () => {
    const { stack, database } = proxyBefore(cluster);
    const service = new Stack(stack.node.root, 'Service', { env });
    const prefix = new CfnParameter(service, 'Prefix').valueAsString;
    relayboxOn(service, database, { logins: { iam: true, prefix } });
    expect(synthProblems({ stack: service })).toMatch(/needs rds-db:connect .*<Prefix>_relay/);
  });

  test("if the proxy's role was passed in, because the database may wait for it", () => {
    const { stack, database } = proxyBefore(cluster, (scope) => ({
      role: new iam.Role(scope, 'Shared', {
        assumedBy: new iam.ServicePrincipal('rds.amazonaws.com'),
      }) as iam.IRole,
    }));
    relayboxOn(stack, database);
    stack.node.findChild('Server').node.addDependency(stack.node.findChild('Shared'));
    expect(synthProblems({ stack })).toMatch(MISSING_RIGHT);
  });

  test('if only another stack imports the database with its resource id', () => {
    const { stack, options, database } = proxyBefore(imported());
    const service = new Stack(stack.node.root, 'Service', { env });
    imported({ clusterResourceIdentifier: new CfnParameter(service, 'Id').valueAsString })(
      service,
      options.vpc,
    );
    relayboxOn(service, database);
    expect(synthProblems({ stack: service })).toMatch(MISSING_RIGHT);
  });

  test("if a user's name comes from a resource, which may wait for the proxy", () => {
    const { stack, proxy, options } = proxyBefore(cluster);
    const user = new CustomResource(stack, 'User', {
      serviceToken: 'arn:aws:lambda:us-east-1:111122223333:function:x',
    });
    user.node.addDependency(proxy);
    relayboxOn(stack, Database.fromProxy(proxy, { ...options, iamUser: user.getAttString('Name') }));
    expect(synthProblems({ stack })).toMatch(/needs rds-db:connect .*<User/);
    expect(rightsOfProxy(stack).join()).not.toContain('User');
  });

  test('if the database has IAM authentication off', () => {
    const { stack, database } = proxyBefore(instance(false));
    relayboxOn(stack, database);
    expect(synthProblems({ stack })).toMatch(/FAIL delivery.*\n.*IAM authentication is off/);
  });

  test('if the logins have passwords', () => {
    const { stack, database } = proxyBefore(cluster);
    relayboxOn(stack, database, { logins: {} });
    expect(synthProblems({ stack })).toMatch(/FAIL delivery.*\n.*log in with a password/);
  });
});
