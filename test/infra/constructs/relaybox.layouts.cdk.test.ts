/** Apps that are more than one construct in one stack. */
import {
  App,
  aws_events as events,
  Lazy,
  NestedStack,
  PhysicalName,
  Stack,
  Stage,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test, vi } from 'vitest';
import { Destination, Relaybox, type RelayboxProps } from '../../../infra/index.ts';
import { databaseIn, env, newStack } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';

function relayboxIn(stack: Stack, props: Partial<RelayboxProps> = {}): Relaybox {
  const database = databaseIn(stack);
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'a',
    database,
    logins: {},
    inboxes: [{ source: 'a' }],
    ...props,
  });
  relaybox.addHandler('H', { messageType: 'a', code });
  return relaybox;
}

const queueNames = (stack: Stack): string[] =>
  Object.values(Template.fromStack(stack).findResources('AWS::SQS::Queue')).flatMap(
    (queue) => queue['Properties'].QueueName ?? [],
  );

test('one handler may depend on another, although they share the sweep role', () => {
  const stack = newStack();
  const relaybox = relayboxIn(stack);
  relaybox.addHandler('Later', { messageType: 'b', code }).node.addDependency(relaybox.node.findChild('H'));
  expect(new Set(queueNames(stack)).size).toBe(2);
});

test('stages and nested stacks get distinct, legal queue names', () => {
  const app = new App();
  const stacks = ['Test', 'Live'].map((name) => new Stack(new Stage(app, name, { env }), 'Long'.repeat(20)));
  stacks.push(new NestedStack(new Stack(app, 'Parent'), 'Nested'));
  for (const [index, stack] of stacks.entries()) relayboxIn(stack, { tables: { schema: `own_${index}` } });
  const names = stacks.flatMap(queueNames);
  expect(new Set(names).size).toBe(3);
  for (const name of names) expect(name).toMatch(/^[\w-]{1,80}$/);
});

test('checking one stage leaves the lazy values of another alone', () => {
  const app = new App();
  const first = new Stage(app, 'First');
  relayboxIn(new Stack(first, 'Stack'));
  const produce = vi.fn(() => 'too early');
  new events.CfnRule(new Stack(new Stage(app, 'Second'), 'Stack'), 'Rule', {
    description: Lazy.string({ produce }),
  });
  first.synth();
  expect(produce).not.toHaveBeenCalled();
});

test('a queue that the app defines in another account admits the relay', () => {
  const stack = newStack();
  const partner = new Stack(stack.node.root, 'Partner', { env: { ...env, account: '222222222222' } });
  const queue = new sqs.Queue(partner, 'Queue', { queueName: PhysicalName.GENERATE_IF_NEEDED });
  relayboxIn(stack, { destinations: { partner: Destination.queue(queue) } });
  const policy = JSON.stringify(Template.fromStack(partner).findResources('AWS::SQS::QueuePolicy'));
  expect(policy).toContain(`:iam::${env.account}:role/`);
});

test('a new kind of function makes the migration run again, to create its login', () => {
  const [before, after] = [newStack(), newStack()];
  relayboxIn(before);
  relayboxIn(after).addConsumer('C', { code });
  const trigger = (stack: Stack) =>
    Object.values(Template.fromStack(stack).findResources('Custom::Trigger'))[0]?.['Properties'];
  expect(trigger(after).HandlerArn).not.toEqual(trigger(before).HandlerArn);
});
