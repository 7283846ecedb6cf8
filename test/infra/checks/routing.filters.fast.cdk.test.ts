import { aws_events as events, aws_sns as sns } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Destination } from '../../../infra/index.ts';
import { answerOn, findings } from '../../support/infra/findings.ts';

const filterPolicy = { 'relaybox-type': ['order.placed'] };
const byAmount = { amount: [{ numeric: ['>', 0] }] };
const bySource = (...choices: unknown[]) => ({ 'relaybox-source': choices });

test.each<[string, string, 'relaybox' | 'plain', Partial<sns.CfnSubscriptionProps>]>([
  ['FAIL', 'a filter on attributes', 'relaybox', { filterPolicy }],
  ['PASS', 'a filter on attributes', 'plain', { filterPolicy }],
  ['PASS', 'a filter on the body', 'relaybox', { filterPolicy, filterPolicyScope: 'MessageBody' }],
  ['PASS', 'an empty filter', 'relaybox', { filterPolicy: {} }],
  ['FAIL', 'a filter on our source', 'plain', { filterPolicy: bySource('orders') }],
  [
    'FAIL',
    'a filter on the key',
    'plain',
    { filterPolicy: { 'relaybox-partition-key': [{ prefix: 'eu' }] } },
  ],
  ['FAIL', 'a filter on the tenant', 'plain', { filterPolicy: { 'relaybox-tenant': ['acme'] } }],
  [
    'PASS',
    'a filter on other sources',
    'plain',
    { filterPolicy: bySource('a', { prefix: 'b' }, { suffix: 'c' }, { 'anything-but': 'orders' }) },
  ],
  [
    'PASS',
    'a filter that allows no source',
    'plain',
    { filterPolicy: bySource('orders', { exists: false }) },
  ],
  [
    'PASS',
    'a filter for both formats',
    'plain',
    { filterPolicy: { $or: [bySource('orders'), filterPolicy] } },
  ],
  ['FAIL', 'a range of numbers', 'plain', { filterPolicy: { ...filterPolicy, ...byAmount } }],
  ['FAIL', 'a number in each branch', 'plain', { filterPolicy: { $or: [byAmount, { version: [1] }] } }],
  ['PASS', 'a number in one branch', 'plain', { filterPolicy: { $or: [byAmount, filterPolicy] } }],
  ['PASS', 'a number in the body', 'plain', { filterPolicy: byAmount, filterPolicyScope: 'MessageBody' }],
  ['PASS', 'a number or its digits', 'plain', { filterPolicy: { version: [1, '1'] } }],
  ['PASS', 'a number or its absence', 'plain', { filterPolicy: { version: [1, { exists: false }] } }],
  ['PASS', "another source's number", 'plain', { filterPolicy: { ...bySource('other'), ...byAmount } }],
  ['PASS', 'no filter', 'relaybox', {}],
])('%s for %s in the format %s', (answer, _, format, filter) => {
  const found = findings((stack) => {
    const topic = new sns.Topic(stack, 'Out') as sns.ITopic;
    new sns.CfnSubscription(stack, 'Billing', { topicArn: topic.topicArn, protocol: 'email', ...filter });
    return { destinations: { out: Destination.topic(topic, { format }) } };
  });
  expect(answerOn(found, 'filters · destination out')).toBe(answer);
});

test.each(['relaybox', 'plain'] as const)(
  'in the format %s, the only advice for a filter on a number is to filter on the body',
  (format) => {
    const found = findings((stack) => {
      const topic = new sns.Topic(stack, 'Out');
      new sns.CfnSubscription(stack, 'Billing', {
        topicArn: topic.topicArn,
        protocol: 'email',
        filterPolicy: byAmount,
      });
      return { destinations: { out: Destination.topic(topic, { format }) } };
    });
    expect(found.filter((each) => each.includes('filters ·'))).toEqual([
      expect.stringMatching(/^FAIL.*App\/Billing.*filterPolicyWithMessageBody/s),
    ]);
  },
);

const byRegion = { source: ['shop'], detail: { region: ['eu'] } };

test.each<[string, string, 'relaybox' | 'plain', object]>([
  ['WARNING', "a rule on a payload's field", 'relaybox', byRegion],
  ['PASS', "a rule on a payload's field", 'plain', byRegion],
  ['PASS', 'a rule on detail.data', 'relaybox', { source: ['shop'], detail: { data: { region: ['eu'] } } }],
  [
    'PASS',
    'a rule for events without the mark',
    'plain',
    { source: ['shop'], detail: { metadata: { relaybox: [{ exists: false }], partitionKey: ['a'] } } },
  ],
  ['FAIL', 'a rule on the mark', 'plain', { source: ['shop'], detail: { metadata: { relaybox: ['1'] } } }],
  [
    'WARNING',
    'a rule on _relaybox',
    'relaybox',
    { source: ['shop'], detail: { _relaybox: { type: ['a'] } } },
  ],
  [
    'PASS',
    "a rule on a payload's own data",
    'plain',
    { source: ['shop'], detail: { data: { region: ['eu'] } } },
  ],
  ['PASS', "a rule for another program's events", 'relaybox', { ...byRegion, source: ['other'] }],
])('%s for %s in the format %s', (answer, _, format, eventPattern) => {
  const found = findings((stack) => {
    const bus = new events.EventBus(stack, 'Out');
    const targets = [{ id: 'queue', arn: 'arn:aws:sqs:us-east-1:111122223333:orders' }];
    new events.CfnRule(stack, 'Billing', { eventBusName: bus.eventBusName, eventPattern, targets });
    return { source: 'shop', destinations: { out: Destination.eventBus(bus, { format }) } };
  });
  expect(answerOn(found, 'filters · destination out')).toBe(answer);
});

test('the advice to choose plain names the subscriptions and rules that it would break', () => {
  const found = findings((stack) => {
    const [topic, bus] = [new sns.Topic(stack, 'Topic'), new events.EventBus(stack, 'Bus')];
    const { topicArn } = topic;
    new sns.CfnSubscription(stack, 'Audit', { topicArn, protocol: 'email', filterPolicy: bySource('shop') });
    const rule = (id: string, eventPattern: object, inputPath = '$') => {
      const targets = [{ id, arn: 'arn:aws:sqs:us-east-1:111122223333:orders', inputPath }];
      new events.CfnRule(stack, id, { eventBusName: bus.eventBusName, eventPattern, targets });
    };
    rule('Payload', byRegion);
    rule('Pattern', { detail: { data: { region: ['eu'] } } });
    rule('Path', { source: ['shop'] }, '$.detail.data');
    rule('Foreign', { source: ['other'] }, '$.detail.data');
    return {
      source: 'shop',
      destinations: {
        topic: Destination.topic(topic, { format: 'relaybox' }),
        bus: Destination.eventBus(bus),
      },
    };
  }).join('\n');
  expect(found).toContain('change App/Audit, because');
  expect(found).toContain('change App/Pattern, App/Path, because');
});

test('a rule for the default format is fine on a bus that gets both formats', () => {
  const found = findings((stack) => {
    const bus = new events.EventBus(stack, 'Bus');
    const eventPattern = { source: ['shop'], detail: { metadata: { relaybox: ['1'] } } };
    new events.CfnRule(stack, 'Rule', { eventBusName: bus.eventBusName, eventPattern });
    const destinations = {
      old: Destination.eventBus(bus),
      plain: Destination.eventBus(bus, { format: 'plain' }),
    };
    return { source: 'shop', destinations };
  });
  expect(found.join()).not.toContain('No message matches');
});

test.each([
  ['WARNING', ['com.example.shop']],
  ['PASS', ['shop']],
  ['PASS', [{ prefix: 'sh' }]],
  ['PASS', undefined],
])('%s for a bus of the service shop, whose only rule has the source %j', (answer, source) => {
  const found = findings((stack) => {
    const bus = new events.EventBus(stack, 'Out');
    const targets = [{ id: 'queue', arn: 'arn:aws:sqs:us-east-1:111122223333:orders' }];
    const eventPattern = { source, 'detail-type': ['order.placed'] };
    new events.CfnRule(stack, 'Billing', { eventBusName: bus.eventBusName, eventPattern, targets });
    return { source: 'shop', destinations: { out: Destination.eventBus(bus) } };
  });
  expect(answerOn(found, 'destinations · destination out')).toBe(answer);
});
