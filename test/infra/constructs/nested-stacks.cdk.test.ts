import {
  CfnCondition,
  Duration,
  aws_ec2 as ec2,
  Fn,
  aws_lambda as lambda,
  NestedStack,
  Stack,
  aws_secretsmanager as secrets,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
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

describe('with a nested Relaybox whose wake queue is outside its stack', () => {
  /** The functions and nested stacks that are told to wait for Relaybox's stack. This throws if there is a cycle. */
  function waitingIn(stack: Stack): string[] {
    return Object.entries<{ DependsOn?: string[] }>(Template.fromStack(stack).toJSON()['Resources'])
      .filter(([, { DependsOn }]) => String(DependsOn).includes('MessagingNestedStack'))
      .map(([id]) => id.replace(/(NestedStack.*|[0-9A-F]{8})$/, ''))
      .sort();
  }

  function relayboxBelow(stack: Stack, queueStack: Stack): Relaybox {
    const wakeQueue = new sqs.Queue(queueStack, 'Wakes', { visibilityTimeout: Duration.minutes(6) });
    const props = { source: 'shop', database: databaseIn(stack), relay: { wakeQueue } };
    return new Relaybox(new NestedStack(stack, 'Messaging'), 'Relaybox', props);
  }

  test('a producer above or beside that stack waits for it', () => {
    const stack = newStack();
    const relaybox = relayboxBelow(stack, stack);
    for (const each of [stack, new NestedStack(stack, 'Beside')]) relaybox.grantProduce(apiIn(each));
    expect(waitingIn(stack)).toEqual(['Api', 'Beside']);
  });

  test('a producer does not wait if that stack has a condition', () => {
    const stack = newStack();
    const relaybox = relayboxBelow(stack, stack);
    const condition = new CfnCondition(stack, 'On', { expression: Fn.conditionEquals(stack.region, 'a') });
    Stack.of(relaybox).nestedStackResource.cfnOptions.condition = condition;
    relaybox.grantProduce(apiIn(stack));
    expect(waitingIn(stack)).toEqual([]);
  });

  test('a producer does not wait if that stack needs it, or needs its stack', () => {
    const stack = newStack();
    const queues = new NestedStack(stack, 'Queues');
    const relaybox = relayboxBelow(stack, queues);
    const api = apiIn(stack);
    api.grantInvoke(relaybox.relay.function);
    for (const fn of [api, apiIn(queues)]) relaybox.grantProduce(fn);
    expect(waitingIn(stack)).toEqual([]);
  });
});
