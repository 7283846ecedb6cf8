import { aws_ec2 as ec2, aws_rds as rds, type Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { Database, type DatabaseOptions } from '../../../infra/index.ts';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { answerOn, findings } from '../../support/infra/findings.ts';

const harmless = { parameters: { 'rds.force_ssl': '1' } };
const limiting = { parameters: { max_connections: '20' } };

function instance(
  stack: Stack,
  props: Partial<rds.DatabaseInstanceProps>,
  options: Partial<DatabaseOptions> = {},
): Database {
  const server = new rds.DatabaseInstance(stack, 'Db', {
    engine: rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 }),
    instanceType: new ec2.InstanceType('t4g.micro'),
    vpc: new ec2.Vpc(stack, 'DbVpc'),
    ...props,
  });
  return Database.fromInstance(server, { databaseName: 'app', ...options });
}

function cluster(stack: Stack, props: Partial<rds.DatabaseClusterProps>): Database {
  const server = new rds.DatabaseCluster(stack, 'Db', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    vpc: new ec2.Vpc(stack, 'DbVpc'),
    ...props,
  });
  return Database.fromCluster(server, { databaseName: 'app' });
}

test.each<[string, string, (stack: Stack) => Database]>([
  ["an instance's parameters leave the limit alone", 'PASS', (stack) => instance(stack, harmless)],
  ["a cluster's parameters leave the limit alone", 'PASS', (stack) => cluster(stack, harmless)],
  ["an instance's parameters set the limit", 'UNKNOWN', (stack) => instance(stack, limiting)],
  ["a cluster's parameters set the limit", 'UNKNOWN', (stack) => cluster(stack, limiting)],
  [
    "a writer's parameters set the limit",
    'UNKNOWN',
    (stack) => cluster(stack, { ...harmless, writer: rds.ClusterInstance.serverlessV2('Writer', limiting) }),
  ],
  [
    'the parameter group is imported',
    'UNKNOWN',
    (stack) =>
      instance(stack, { parameterGroup: rds.ParameterGroup.fromParameterGroupName(stack, 'P', 'ours') }),
  ],
  ['the default limit is too low', 'FAIL', (stack) => instance(stack, harmless, { otherConnections: 500 })],
])('if %s, the budget is %s', (_, answer, databaseIn) => {
  const found = findings((stack) => ({ database: databaseIn(stack) }));
  expect(answerOn(found, 'connections · App/Db')).toBe(answer);
});

test('the default limit behind a parameter group sets neither the parallelism nor an alarm', () => {
  const parts = part();
  const database = instance(parts.stack, harmless);
  relayboxIn(parts, { database, monitoring: {} });
  expect(synthProblems(parts)).not.toContain('relaybox:checks');
  expect(database.defaultParallelism).toBe(4);
  const alarms = Template.fromStack(parts.stack).findResources('AWS::CloudWatch::Alarm');
  expect(JSON.stringify(alarms)).not.toContain('DatabaseConnections');
});
