import {
  Aspects,
  CfnParameter,
  aws_lambda as lambda,
  aws_secretsmanager as secrets,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import type { HandlerProps } from '../../../infra/constructs/handler.ts';
import { environmentBytes } from '../../../infra/facts/functions.ts';
import { Database } from '../../../infra/index.ts';
import { type Parts, part, relayboxIn } from '../../support/infra/checked-app.ts';
import { inline as code } from '../../support/infra/inline.ts';

const NAME = 'RELAYBOX_MAX_CONCURRENCY';

/** Synthesises a stack with one handler, and returns that function's variables. */
function variablesWith(props: Partial<HandlerProps>, parts = part()): Record<string, unknown> {
  relayboxIn(parts).addHandler('Orders', { messageType: 'order.placed', code, ...props });
  const functions = Object.entries(Template.fromStack(parts.stack).findResources('AWS::Lambda::Function'));
  return functions.find(([id]) => id.startsWith('RelayboxOrders'))?.[1]['Properties'].Environment.Variables;
}

/** Its database has connections for a handler without a cap. */
function roomyPart(): Parts {
  const { stack, vpc } = part();
  const secret = secrets.Secret.fromSecretNameV2(stack, 'Login', 'login');
  const server = { databaseName: 'app', hostname: 'db.internal', maxConnections: 10_000, vpc };
  return { stack, vpc, database: Database.fromSecret(secret, server) };
}

test('a handler is told the cap of its trigger', () => {
  expect(variablesWith({})[NAME]).toBe('2');
  expect(variablesWith({ maxConcurrency: 5 })[NAME]).toBe('5');
  const own = part();
  const wakeQueue = sqs.Queue.fromQueueArn(own.stack, 'Own', 'arn:aws:sqs:eu-west-1:111122223333:own');
  expect(variablesWith({ wakeQueue }, own)[NAME]).toBe('2');
  const parts = part();
  const maxConcurrency = new CfnParameter(parts.stack, 'Cap', { type: 'Number' }).valueAsNumber;
  expect(variablesWith({ maxConcurrency }, parts)[NAME]).toEqual({ Ref: 'Cap' });
});

test('a handler whose trigger has no cap is told of none', () => {
  expect(variablesWith({ maxConcurrency: 0 }, roomyPart())).not.toHaveProperty(NAME);

  const parts = roomyPart();
  Aspects.of(parts.stack).add({
    visit(node) {
      if (node instanceof lambda.CfnEventSourceMapping && node.node.path.includes('/Orders/'))
        node.addPropertyDeletionOverride('ScalingConfig');
    },
  });
  expect(variablesWith({}, parts)).not.toHaveProperty(NAME);
});

test("the application's own value stays", () => {
  expect(variablesWith({ maxConcurrency: 5, environment: { [NAME]: '1' } })[NAME]).toBe('1');
});

test('the variable is left out if it would not fit, even if an Aspect takes the room', () => {
  const bytes = Object.values(environmentBytes(variablesWith({ environment: { FILL: '' } })));
  const room = 4_095 - bytes.reduce((total, each) => total + each);
  expect(variablesWith({ environment: { FILL: 'x'.repeat(room) } })).toHaveProperty(NAME);

  const parts = part();
  Aspects.of(parts.stack).add({
    visit(node) {
      if (node instanceof lambda.Function && node.node.path.includes('/Orders/'))
        node.addEnvironment('FILL', 'x'.repeat(room + 1));
    },
  });
  expect(variablesWith({}, parts)).not.toHaveProperty(NAME);
});
