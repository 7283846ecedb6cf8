import {
  aws_ec2 as ec2,
  aws_lambda as lambda,
  NestedStack,
  type Stack,
  aws_secretsmanager as secrets,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { Relaybox } from '../../../infra/index.ts';
import { databaseIn, newStack } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';

const apiIn = (stack: Stack) =>
  new lambda.Function(stack, 'Api', { code, handler: 'index.handler', runtime: lambda.Runtime.NODEJS_24_X });

test("a producer's nested stack waits for the migration, unless the migration needs that stack", () => {
  const stack = newStack();
  const [near, far, data, endpoint, rule] = ['Near', 'Far', 'Data', 'Endpoint', 'Rule'].map(
    (id) => new NestedStack(stack, id),
  );
  new ec2.CfnVPCEndpoint(endpoint, 'Secrets', { vpcId: 'vpc-1', serviceName: 'secretsmanager' });
  const admit = (scope: Stack, from: Stack) =>
    new ec2.CfnSecurityGroupIngress(scope, 'Admit', {
      groupId: 'sg-1',
      ipProtocol: '-1',
      sourceSecurityGroupId: new ec2.CfnSecurityGroup(from, 'Group', { groupDescription: 'a' }).attrGroupId,
    });
  admit(near, near);
  admit(rule, stack);
  const database = databaseIn(stack, { secret: new secrets.Secret(data, 'Login') });
  const relaybox = new Relaybox(stack, 'Relaybox', { source: 'shop', database });
  for (const each of [near, new NestedStack(far, 'Inner'), data, endpoint, rule])
    relaybox.grantProduce(apiIn(each));

  // This throws if the template has a cycle.
  const waiting = Object.entries(Template.fromStack(stack).findResources('AWS::CloudFormation::Stack'))
    .filter(([, { DependsOn }]) => String(DependsOn).includes('MigrationTrigger'))
    .map(([id]) => id.replace(/NestedStack.*/, ''));
  expect(waiting).toEqual(['Near', 'Far']);
});
