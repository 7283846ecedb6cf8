import { App } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { theApp } from '../support/infra/the-app.ts';
import { trialWithFilter } from './filtered/subscription.ts';
import { addPager } from './notified/pager.ts';
import { ALARM } from './scenario/messages.ts';
import { DATABASE } from './scenario/outages.ts';

test('the trial has each resource that only the steps on AWS look for', () => {
  const template = Template.fromStack(theApp({ 'relaybox:trial': true }));
  for (const { type, name } of [ALARM, DATABASE])
    expect(Object.keys(template.findResources(type)).filter((id) => id.includes(name))).toHaveLength(1);
});

test('on AWS, the relay of the trial with a filtered subscription can reach SNS', () => {
  const context = { 'relaybox:trial': true, 'relaybox:source': 'shop', 'aws:cdk:bundling-stacks': [] };
  const template = Template.fromStack(trialWithFilter(new App({ context })));
  template.hasResourceProperties('AWS::SNS::Subscription', { FilterPolicy: { region: ['eu'] } });
  expect(JSON.stringify(template.findResources('AWS::EC2::VPCEndpoint'))).toContain('.sns');
});

test('the pager gets the notifications of the causes and of their fallbacks', () => {
  const stack = theApp({ 'relaybox:trial': true });
  addPager(stack);
  const template = Template.fromStack(stack);
  const [subscription] = Object.values(template.findResources('AWS::SNS::Subscription'));
  const Properties = { AlarmActions: [subscription?.['Properties'].TopicArn] };
  const ids = ['Alarm', 'CompositeAlarm'].flatMap((type) =>
    Object.keys(template.findResources(`AWS::CloudWatch::${type}`, { Properties })),
  );
  expect(ids.filter((id) => id.includes('FailureCause'))).toHaveLength(2);
});
