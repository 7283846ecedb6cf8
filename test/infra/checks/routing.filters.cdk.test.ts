import { aws_sns as sns } from 'aws-cdk-lib';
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
