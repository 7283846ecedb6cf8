import { aws_events as events, aws_sns as sns } from 'aws-cdk-lib';
import { expect, test, vi } from 'vitest';
import { Destination } from '../../../infra/index.ts';
import { answerOn, findings } from '../../support/infra/findings.ts';

vi.setConfig({ testTimeout: 120_000 });

const filterPolicy = { 'relaybox-type': ['order.placed'] };

test.each<[string, string, 'relaybox' | 'plain', Partial<sns.CfnSubscriptionProps>]>([
  ['WARNING', 'a filter on attributes', 'relaybox', { filterPolicy }],
  ['PASS', 'a filter on attributes', 'plain', { filterPolicy }],
  ['PASS', 'a filter on the body', 'relaybox', { filterPolicy, filterPolicyScope: 'MessageBody' }],
  ['PASS', 'an empty filter', 'relaybox', { filterPolicy: {} }],
  ['PASS', 'no filter', 'relaybox', {}],
])('%s for %s in the format %s', (answer, _, format, filter) => {
  const found = findings((stack) => {
    const topic = new sns.Topic(stack, 'Out') as sns.ITopic;
    new sns.CfnSubscription(stack, 'Billing', { topicArn: topic.topicArn, protocol: 'email', ...filter });
    return { destinations: { out: Destination.topic(topic, { format }) } };
  });
  expect(answerOn(found, 'filters · destination out')).toBe(answer);
});

const byRegion = { source: ['shop'], detail: { region: ['eu'] } };

test.each<[string, string, 'relaybox' | 'plain', object]>([
  ['WARNING', "a rule on a payload's field", 'relaybox', byRegion],
  ['PASS', "a rule on a payload's field", 'plain', byRegion],
  ['PASS', 'a rule on detail.data', 'relaybox', { source: ['shop'], detail: { data: { region: ['eu'] } } }],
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
