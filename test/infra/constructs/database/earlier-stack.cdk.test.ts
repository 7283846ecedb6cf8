import { App, aws_ec2 as ec2, aws_rds as rds, Stack } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Database } from '../../../../infra/index.ts';
import { templatesOf } from '../../../support/infra/deployment-order.ts';

function newStacks() {
  const app = new App();
  const [network, data, shop] = ['Network', 'Data', 'Shop'].map((id) => new Stack(app, id));
  const vpc = new ec2.Vpc(network, 'Vpc') as ec2.IVpc;
  const groupIn = (stack: Stack, id: string) =>
    new ec2.SecurityGroup(stack, id, { vpc }) as ec2.ISecurityGroup;
  const engine = rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 });
  const server = new rds.DatabaseInstance(data, 'Db', {
    engine,
    vpc,
    securityGroups: [groupIn(network, 'Db')],
  });
  return {
    app,
    network,
    shop,
    groupIn,
    server,
    database: Database.fromInstance(server, { databaseName: 'app' }),
  };
}

/** The stack of each inbound rule. */
function stacksOfRules(app: App): string[] {
  return Object.entries(templatesOf(app)).flatMap(([path, { Resources = {} }]) =>
    Object.values(Resources).flatMap(({ Type }) => (Type === 'AWS::EC2::SecurityGroupIngress' ? path : [])),
  );
}

test("only a rule that refers to the server's port leaves the stack of both groups", () => {
  const { app, network, groupIn, database } = newStacks();
  database.allowFrom(groupIn(network, 'Bastion'), ec2.Port.tcp(5432));
  database.allowFrom(groupIn(network, 'Functions'), ec2.Port.tcp(database.port));
  expect(stacksOfRules(app)).toEqual(['Network', 'Data']);
});

test('each client gets its rule once', () => {
  const { app, network, groupIn, database } = newStacks();
  const [first, second] = [groupIn(network, 'First'), groupIn(network, 'Second')];
  for (const client of [first, second, first]) database.allowFrom(client, ec2.Port.tcp(database.port));
  expect(stacksOfRules(app)).toEqual(['Data', 'Data']);
});

test("a later stack keeps its rules if it adds a group to the server's connections", () => {
  const { app, shop, groupIn, server, database } = newStacks();
  server.connections.addSecurityGroup(groupIn(shop, 'Extra'));
  database.allowFrom(groupIn(shop, 'Functions'), ec2.Port.tcp(database.port));
  expect(stacksOfRules(app)).toEqual(['Shop', 'Shop']);
});

test('so does one that has a VPC of its own for that group', () => {
  const { app, shop, server, database } = newStacks();
  const vpc = new ec2.Vpc(shop, 'Own');
  server.connections.addSecurityGroup(new ec2.SecurityGroup(shop, 'Extra', { vpc }));
  database.allowFrom(new ec2.SecurityGroup(shop, 'Functions', { vpc }), ec2.Port.tcp(database.port));
  expect(stacksOfRules(app)).toEqual(['Shop', 'Shop']);
});
