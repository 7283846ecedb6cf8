import {
  App,
  Aspects,
  Aws,
  aws_events as events,
  aws_lambda as lambda,
  PhysicalName,
  Stack,
  aws_secretsmanager as secrets,
  aws_sns as sns,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
import { flatten } from '../../../infra/facts/template.ts';
import { Database, Destination, type QueueDestinationOptions, Relaybox } from '../../../infra/index.ts';
import { databaseIn, env, newStack } from '../../support/infra/findings.ts';
import { inline } from '../../support/infra/inline.ts';
import { theApp } from '../../support/infra/the-app.ts';

const arn = (service: string, name: string) => `arn:aws:${service}:eu-west-1:123456789012:${name}`;

function variableOf(stack: Stack, name: string): unknown {
  const functions = Object.values(Template.fromStack(stack).findResources('AWS::Lambda::Function'));
  return functions.map(({ Properties }) => Properties.Environment?.Variables?.[name]).find(Boolean);
}

function stackWith(options: Pick<QueueDestinationOptions, 'format'>): Stack {
  const app = new App({ context: { 'aws:cdk:bundling-stacks': [] } });
  const stack = new Stack(app, 'Shop', { env: { account: '123456789012', region: 'eu-west-1' } });
  const secret = secrets.Secret.fromSecretCompleteArn(
    stack,
    'Secret',
    arn('secretsmanager', 'secret:db-AbCdEf'),
  );
  const queue = { queueArn: arn('sqs', 'q'), queueUrl: 'https://sqs.eu-west-1.amazonaws.com/123456789012/q' };
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'shop',
    database: Database.fromSecret(secret, {
      hostname: 'db.example.com',
      databaseName: 'app',
    }),
    destinations: {
      q: Destination.queue(sqs.Queue.fromQueueAttributes(stack, 'Queue', queue), options),
      t: Destination.topic(sns.Topic.fromTopicArn(stack, 'Topic', arn('sns', 't')), {
        format: 'relaybox',
        ...options,
      }),
      b: Destination.eventBus(
        events.EventBus.fromEventBusArn(stack, 'Bus', arn('events', 'event-bus/b')),
        options,
      ),
    },
  });
  const api = { code: inline, handler: 'index.handler', runtime: lambda.Runtime.NODEJS_24_X };
  relaybox.grantProduce(new lambda.Function(stack, 'Api', api));
  return stack;
}

const inDefaultFormat = {
  RELAYBOX_DESTINATIONS:
    '{"q":{"type":"sqs","url":"https://sqs.eu-west-1.amazonaws.com/123456789012/q","fifo":false},"t":{"type":"sns","topicArn":"arn:aws:sns:eu-west-1:123456789012:t","fifo":false},"b":{"type":"eventbridge","bus":"arn:aws:events:eu-west-1:123456789012:event-bus/b"}}',
  RELAYBOX_DESTINATION_LIMITS:
    '{"q":{"type":"sqs","unordered":true},"t":{"type":"sns","unordered":true},"b":{"type":"eventbridge"}}',
};

test.each([{}, { format: 'relaybox' } as const])(
  'the options %j add no format to the variables',
  (options) => {
    const stack = stackWith(options);
    for (const [name, text] of Object.entries(inDefaultFormat)) expect(variableOf(stack, name)).toBe(text);
  },
);

test('the relay and the producers are told of the plain format', () => {
  const stack = stackWith({ format: 'plain' });
  for (const [name, text] of Object.entries(inDefaultFormat))
    expect(variableOf(stack, name)).toBe(text.replace(/\}(?!$)/g, ',"format":"plain"}'));
});

test('an unknown format is refused', () => {
  expect(() => stackWith({ format: 'Plain' as never })).toThrow(/Shop\/Queue.*format.*plain/s);
});

const WHICH_FORMAT = /already sends.*"relaybox".*new topic.*"plain"/;

test('a topic without a format is refused, by the compiler and at the synth', () => {
  const topic = new sns.Topic(newStack(), 'Orders') as sns.ITopic;
  // @ts-expect-error: the options are required
  expect(() => Destination.topic(topic)).toThrow(WHICH_FORMAT);
  // @ts-expect-error: the format is required
  expect(() => Destination.topic(topic, { keyed: true })).toThrow(/Orders needs a `format`/);
});

test.each([arn('sns', 't'), { arn: arn('sns', 't') }])('the ready-made app refuses the topic %j', (t) => {
  const synth = () => theApp({ 'relaybox:destinations': { t } });
  expect(synth).toThrow('relaybox:destinations.t is a topic');
  expect(synth).toThrow(WHICH_FORMAT);
});

test('the ready-made app passes a format on', () => {
  const stack = theApp({ 'relaybox:destinations': { t: { arn: arn('sns', 't'), format: 'plain' } } });
  expect(JSON.stringify(variableOf(stack, 'RELAYBOX_DESTINATIONS'))).toContain('\\"format\\":\\"plain\\"');
});

describe('a queue that the app defines in another account', () => {
  /** The relay's settings, after `rename` has changed the queue. */
  function settingsFor(queueName: string, rename: (queue: sqs.CfnQueue) => void = () => {}): string {
    const stack = newStack();
    const partner = new Stack(stack.node.root, 'Partner', { env: { ...env, account: '222222222222' } });
    const queue = new sqs.Queue(partner, 'Queue', { queueName });
    Aspects.of(queue).add({ visit: (node) => node instanceof sqs.CfnQueue && rename(node) });
    const destinations = { out: Destination.queue(queue) };
    new Relaybox(stack, 'Relaybox', { source: 'shop', database: databaseIn(stack), destinations });
    return flatten(variableOf(stack, 'RELAYBOX_DESTINATIONS'));
  }
  const URL = 'https://sqs.eu-west-1.<AWS::URLSuffix>/222222222222';
  const addPrefix = (queue: sqs.CfnQueue): void => {
    queue.queueName = `prod-${queue.queueName}`;
  };

  test('is addressed by its name', () => {
    expect(settingsFor('orders.fifo')).toBe(`{"out":{"type":"sqs","url":"${URL}/orders.fifo","fifo":true}}`);
    expect(settingsFor(PhysicalName.GENERATE_IF_NEEDED)).toContain(`${URL}/partner`);
  });

  test('is addressed by the name that an Aspect or an override gives it', () => {
    expect(settingsFor('orders', addPrefix)).toContain(`${URL}/prod-orders"`);
    expect(settingsFor(PhysicalName.GENERATE_IF_NEEDED, addPrefix)).toContain(`${URL}/prod-partner`);
    expect(settingsFor('orders', (queue) => queue.addPropertyOverride('QueueName', 'b'))).toContain(
      `${URL}/b"`,
    );
  });

  test("is addressed by its stack's output if only the deployment knows its name", () => {
    const settings = settingsFor('orders', (queue) => queue.addPropertyOverride('QueueName', Aws.STACK_NAME));
    expect(settings).toContain('Fn::GetStackOutput');
  });
});
