import { Aws, Duration, Fn, Lazy, RemovalPolicy } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { Code, Function as Lambda, Runtime } from 'aws-cdk-lib/aws-lambda';
import { type IQueue, Queue, type QueueProps } from 'aws-cdk-lib/aws-sqs';
import { describe, expect, test } from 'vitest';
import { type Parts, part, queue, relayboxIn } from '../../support/infra/checked-app.ts';
import { databaseIn } from '../../support/infra/findings.ts';

const code = Code.fromInline('//');

type Reader = (parts: Parts, options: { queue: IQueue; removalPolicy?: RemovalPolicy }) => unknown;

describe.each<[string, Reader]>([
  ['an inbox', (parts, options) => relayboxIn(parts, { inboxes: [{ source: 'shop', ...options }] })],
  ['a consumer', (parts, options) => relayboxIn(parts).addConsumer('Audit', { code, ...options })],
])("the app's queue that %s reads, and its dead-letter queue,", (_, read) => {
  function policies(options: { removalPolicy?: RemovalPolicy }, create = queue): string[] {
    const parts = part();
    read(parts, { queue: create(parts), ...options });
    return Object.entries(Template.fromStack(parts.stack).findResources('AWS::SQS::Queue'))
      .filter(([id]) => !id.startsWith('Relaybox'))
      .flatMap(([, each]) => [each['DeletionPolicy'], each['UpdateReplacePolicy']]);
  }

  test('keep their messages if they are renamed', () => {
    expect(policies({})).toEqual(Array(4).fill('Retain'));
  });

  const named = (props: QueueProps) => (parts: Parts) => {
    const retentionPeriod = Duration.days(14);
    const dead = new Queue(parts.stack, 'Dead', { ...props, queueName: 'orders-dead', retentionPeriod });
    const deadLetterQueue = { queue: dead, maxReceiveCount: 961 };
    const visibilityTimeout = Duration.minutes(3);
    return new Queue(parts.stack, 'Orders', {
      queueName: 'orders',
      ...props,
      visibilityTimeout,
      deadLetterQueue,
    });
  };

  test.each([
    ['plain text', 'orders'],
    ['text with a token', `${Aws.STACK_NAME}-orders`],
    ['a token', Fn.importValue('name')],
  ])('free their names if the deployment that creates them rolls back, if a name is %s', (_, queueName) => {
    const expected = Array(2).fill(['RetainExceptOnCreate', 'Retain']).flat();
    expect(policies({}, named({ queueName }))).toEqual(expected);
  });

  test('get a lazy name only at the synth', () => {
    const parts = part();
    let stage = 'dev';
    read(parts, { queue: named({ queueName: Lazy.string({ produce: () => `orders-${stage}` }) })(parts) });
    stage = 'prod';
    Template.fromStack(parts.stack).hasResourceProperties('AWS::SQS::Queue', { QueueName: 'orders-prod' });
  });

  test('stay even then if the app retains them', () => {
    const retain = { removalPolicy: RemovalPolicy.RETAIN };
    expect(policies({}, named(retain))).toEqual(Array(4).fill('Retain'));
    expect(policies(retain, named({}))).toEqual(Array(4).fill('Retain'));
  });

  test('are deleted if removalPolicy says so', () => {
    expect(policies({ removalPolicy: RemovalPolicy.DESTROY })).toEqual(Array(4).fill('Delete'));
  });
});

test.each([
  { on: 'a large database', maxConnections: 150, instances: 5, slots: 5 },
  { on: 'a small database', maxConnections: 149, instances: 2, slots: 2 },
  { on: 'a reservation', maxConnections: 150, reserved: 3, instances: 2, slots: 4 },
  { on: 'your own reserved functions', maxConnections: 150, reserved: 3, own: true, instances: 2, slots: 4 },
])('with $on, ingest has $instances instances and a consumer $slots slots', (setup) => {
  const parts = part();
  const size = setup.reserved ? { reservedConcurrentExecutions: setup.reserved } : {};
  const basics = {
    code,
    runtime: Runtime.NODEJS_24_X,
    handler: 'index.handler',
    timeout: Duration.seconds(30),
  };
  const own = (id: string) => ({ function: new Lambda(parts.stack, id, { ...basics, ...size }) });
  const relaybox = relayboxIn(parts, {
    database: databaseIn(parts.stack, { maxConnections: setup.maxConnections }),
    inboxes: [{ source: 'shop', ...(setup.own ? { ingest: own('Ingest') } : size) }],
  });
  const consumer = relaybox.addConsumer('Audit', setup.own ? own('Audit') : { code, ...size });
  expect(consumer.connections).toBe(setup.slots);
  Template.fromStack(parts.stack).hasResourceProperties('AWS::Lambda::EventSourceMapping', {
    EventSourceArn: parts.stack.resolve(relaybox.ingests[0]?.queue.queueArn),
    ScalingConfig: { MaximumConcurrency: setup.instances },
  });
});
