/** What the construct tells its migration and its producers, so that they can stop a loss. */
import { aws_events as events, type Stack, aws_sns as sns, aws_sqs as sqs } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { variablesOf } from '../../../../infra/constructs/environment.ts';
import { Destination } from '../../../../infra/index.ts';
import { part, relayboxIn, synthProblems } from '../../../support/infra/checked-app.ts';
import { projectFolder } from '../../../support/project-folder.ts';

const queueIn = (stack: Stack, fifo = false) => new sqs.Queue(stack, 'Queue', fifo ? { fifo } : {});
const topicIn = (stack: Stack, fifo = false) =>
  new sns.Topic(stack, 'Topic', fifo ? { fifo } : {}) as sns.ITopic;

test.each<[string, boolean, (stack: Stack) => Destination]>([
  ['a standard queue', true, (stack) => Destination.queue(queueIn(stack))],
  ['a standard queue without keys', true, (stack) => Destination.queue(queueIn(stack), { keyed: false })],
  ['a standard topic', true, (stack) => Destination.topic(topicIn(stack), { format: 'relaybox' })],
  ['a keyed standard queue', false, (stack) => Destination.queue(queueIn(stack), { keyed: true })],
  ['a FIFO queue', false, (stack) => Destination.queue(queueIn(stack, true), { keyed: false })],
  ['a FIFO topic', false, (stack) => Destination.topic(topicIn(stack, true), { format: 'relaybox' })],
  ["the service's inbox", false, () => Destination.inbox()],
  ['a bus', false, (stack) => Destination.eventBus(new events.EventBus(stack, 'Bus') as events.IEventBus)],
  [
    'a queue whose name is not known',
    false,
    (stack) => Destination.queue(sqs.Queue.fromQueueArn(stack, 'Queue', stack.stackId)),
  ],
])('keys for %s are refused: %s', (_, isRefused, destinationIn) => {
  const parts = part();
  const relaybox = relayboxIn(parts, { destinations: { orders: destinationIn(parts.stack) } });
  const limits = parts.stack.resolve(relaybox.environmentOfProducers['RELAYBOX_DESTINATION_LIMITS']);
  expect(JSON.parse(limits).orders.unordered).toBe(isRefused || undefined);
  expect(variablesOf(relaybox.migration.function)['RELAYBOX_UNORDERED']).toBe(
    isRefused ? '["orders"]' : undefined,
  );
});

test('startEmpty reaches the migration, and the synth says to remove it', () => {
  const parts = part();
  const { migration } = relayboxIn(parts, { migration: { startEmpty: true } });
  expect(variablesOf(migration.function)).toMatchObject({ RELAYBOX_START_EMPTY: 'true' });
  expect(synthProblems(parts)).toContain('Remove it after this deployment');
});

test.each([
  ['a deployment', {}, {}, 'true'],
  ['a command', { atDeploy: false }, {}, undefined],
  ['a rule of an emulator', {}, { 'relaybox:emulator': 'true' }, undefined],
])('the migration knows whether %s has installed the tables', (_, migration, context, expected) => {
  const relaybox = relayboxIn(part(context), { migration, tables: { schema: 'shop' } });
  expect(variablesOf(relaybox.migration.function)['RELAYBOX_AT_DEPLOY']).toBe(expected);
});

test("the function before a first addMigration knows the version of the stack's own", () => {
  const parts = part();
  const relaybox = relayboxIn(parts);
  relaybox.addMigration('Tables', { folder: projectFolder({ '1.sql': 'SELECT 1' }) });
  const { migration } = relaybox;
  const template = Template.fromStack(parts.stack);
  const RELAYBOX_MIGRATION_VERSION = parts.stack.resolve(migration.function.currentVersion.version);
  template.resourcePropertiesCountIs(
    'AWS::Lambda::Function',
    { Environment: { Variables: { RELAYBOX_MIGRATION_VERSION } } },
    1,
  );
});
