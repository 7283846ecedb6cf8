import {
  Aspects,
  CfnParameter,
  Duration,
  aws_events as events,
  aws_lambda as lambda,
  aws_sns as sns,
  aws_sqs as sqs,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import { SqsSubscription } from 'aws-cdk-lib/aws-sns-subscriptions';
import { describe, expect, test } from 'vitest';
import { type ConsumerProps, Destination } from '../../../infra/index.ts';
import { answerOn, findings } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';

const nothing = () => ({});
const consumer = (props: ConsumerProps) =>
  findings(nothing, (relaybox) => relaybox.addConsumer('C', { code, ...props }));

describe('the checks see what is deployed', () => {
  test.each([
    ['breaks', 180, 30, 'FAIL'],
    ['repairs', 30, 180, 'PASS'],
  ])('an Aspect that %s visibility', (_, before, after, answer) => {
    const found = findings((stack) => {
      const queue = new sqs.Queue(stack, 'In', { visibilityTimeout: Duration.seconds(before) });
      Aspects.of(queue).add({
        visit: (node) => node instanceof sqs.CfnQueue && node.addPropertyOverride('VisibilityTimeout', after),
      });
      return { inboxes: [{ source: 'a', queue }] };
    });
    expect(answerOn(found, 'visibility · App/In')).toBe(answer);
  });

  test('pollers added by an override conflict with maxConcurrency', () => {
    const found = findings(nothing, (relaybox) =>
      relaybox.relay.node
        .findAll()
        .find((each) => each instanceof lambda.CfnEventSourceMapping)
        ?.addPropertyOverride('ProvisionedPollerConfig', { MaximumPollers: 2 }),
    );
    expect(answerOn(found, 'reserved-concurrency')).toBe('FAIL');
  });
});

test('the connection budget counts pollers and batch size', () => {
  const found = consumer({ provisionedPollerConfig: { minimumPollers: 2, maximumPollers: 3 }, batchSize: 2 });
  expect(answerOn(found, 'reserved-concurrency')).toBe('PASS');
  expect(found.join()).toContain('App/Relaybox/C/Function: 30 × 2 = 60');
});

describe.each(['essential', 'full'] as const)('with %s monitoring', (monitoring) => {
  test('two handlers of one type give a finding, not a CDK error', () => {
    const found = findings(
      () => ({ monitoring }),
      (relaybox) => {
        relaybox.addHandler('One', { messageType: 'a', code });
        relaybox.addHandler('Two', { messageTypes: ['a', 'b'], code });
      },
    );
    expect([answerOn(found, 'handlers · a'), answerOn(found, 'handlers · b')]).toEqual(['FAIL', 'PASS']);
  });

  test('inboxes may share a source, or take it from a token', () => {
    const found = findings((stack) => ({
      monitoring,
      inboxes: [
        { source: 'a' },
        { source: 'a', fifo: true },
        { source: 'a' },
        { source: new CfnParameter(stack, 'Source').valueAsString },
      ],
    }));
    expect(found.filter((each) => !each.startsWith('PASS'))).toEqual([]);
    expect(found.filter((each) => each.startsWith('PASS inbox-retention'))).toHaveLength(4);
  });
});

test.each([
  ['no inbox', [], 'WARNING'],
  ["another consumer's inbox", [{ source: 's', consumer: 'audit' }], 'WARNING'],
  ['an inbox that refuses its type', [{ source: 's', messageTypes: ['b'] }], 'WARNING'],
  ['an inbox', [{ source: 's' }], 'PASS'],
])('a handler with %s', (_, inboxes, answer) => {
  const found = findings(
    () => ({ inboxes }),
    (relaybox) => relaybox.addHandler('H', { messageType: 'a', code }),
  );
  expect(answerOn(found, 'handlers')).toBe(answer);
});

test.each([
  ['a producer', []],
  ['a handler that has an inbox', [{ source: 's', messageTypes: ['b'] }]],
] as const)('a handler can get its messages from inbox.add in %s', (_, inboxes) => {
  const found = findings(
    () => ({ inboxes }),
    (relaybox) => {
      relaybox.addHandler('H', { messageType: 'a', code });
      if (inboxes.length > 0) relaybox.addHandler('Other', { messageType: 'b', code });
      else
        relaybox.grantProduce(
          new lambda.Function(relaybox.node.scope, 'Api', {
            code: lambda.Code.fromInline('x'),
            handler: 'index.handler',
            runtime: lambda.Runtime.NODEJS_22_X,
          }),
        );
    },
  );
  expect(found.filter((each) => each.includes(' handlers')).join()).toMatch(/^(?!.*WARNING).*inbox\.add/s);
});

test('a destination must have a legal name, and lead somewhere', () => {
  const found = findings((stack) => {
    const queue = new sqs.Queue(stack, 'Queue');
    const subscribed = new sns.Topic(stack, 'Subscribed', { fifo: true });
    subscribed.addSubscription(new SqsSubscription(queue));
    return {
      destinations: {
        'my orders': Destination.queue(queue),
        contradicted: Destination.queue(queue, { queueFacts: { fifo: true } }),
        bus: Destination.eventBus(new events.EventBus(stack, 'Bus') as events.IEventBus),
        topic: Destination.topic(new sns.Topic(stack, 'Topic'), { format: 'relaybox' }),
        subscribed: Destination.topic(subscribed, { format: 'relaybox', keyed: true }),
      },
    };
  });
  const answers = ['my orders', 'contradicted', 'bus', 'topic', 'subscribed'].map((name) =>
    answerOn(found, `destinations · destination ${name}`),
  );
  expect(answers).toEqual(['FAIL', 'FAIL', 'WARNING', 'WARNING', 'PASS']);
  expect(found.join()).toContain('This topic delivers to the standard queue App/Queue');
});

test('a consumer without a source gets a warning', () => {
  expect([{}, { source: 'a' }].map((props) => answerOn(consumer(props), ' source ·'))).toEqual([
    'WARNING',
    'PASS',
  ]);
});

test.each([
  ['for ever', 0, 'FAIL'],
  ['for 90 days', 90, 'FAIL'],
  ['for a day', 1, 'PASS'],
])('an archive that keeps events %s counts as redelivery', (_, days, answer) => {
  const found = findings(
    () => ({ inboxes: [{ source: 'a' }] }),
    (relaybox, stack) => {
      const readers = [...relaybox.ingests, relaybox.addConsumer('C', { code })];
      const eventBus = new events.EventBus(stack, 'Bus') as events.IEventBus;
      const eventPattern = { source: ['a'] };
      eventBus.archive('Archive', { eventPattern, retention: Duration.days(days) });
      new events.Rule(stack, 'Rule', {
        eventBus,
        eventPattern,
        targets: readers.map(({ queue }) => new targets.SqsQueue(queue)),
      });
    },
  );
  expect([answerOn(found, 'inbox-retention'), answerOn(found, 'receipt-retention')]).toEqual([
    answer,
    answer,
  ]);
});

test.each([
  ['without its ARN', '111111111111', {}, 'WARNING'],
  ['with its ARN', '111111111111', { arn: 'arn:aws:sqs:eu-west-1:111111111111:dead' }, 'PASS'],
  ['in another account', '222222222222', { arn: 'arn:aws:sqs:eu-west-1:222222222222:dead' }, 'WARNING'],
])('an imported dead-letter queue %s is watched or reported', (_, account, deadLetterQueue, answer) => {
  const found = findings(
    (stack) => ({
      inboxes: [
        {
          source: 'a',
          queue: sqs.Queue.fromQueueArn(stack, 'In', `arn:aws:sqs:eu-west-1:${account}:in`),
          queueFacts: { deadLetterQueue },
        },
      ],
    }),
    ({ monitoring }) =>
      expect(monitoring?.node.children.some(({ node }) => node.id.startsWith('DeadLetters'))).toBe(
        answer === 'PASS',
      ),
  );
  expect(answerOn(found, 'alarms · App/In')).toBe(answer);
});
