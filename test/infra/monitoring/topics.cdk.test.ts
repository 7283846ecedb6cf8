import {
  type App,
  Aspects,
  CfnDynamicReference,
  CfnDynamicReferenceService,
  CfnWaitConditionHandle,
  Fn,
  Stack,
  aws_sns as sns,
  Tags,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, it } from 'vitest';
import { resourceCount } from '../../../infra/facts/template.ts';
import { Destination, Relaybox } from '../../../infra/index.ts';
import { pagesOf } from '../../support/infra/alarm-evaluator.ts';
import { synthProblems } from '../../support/infra/checked-app.ts';
import { databaseIn, env, newStack } from '../../support/infra/findings.ts';
import { alarmsOf, bodyOf, type TemplateAlarm, textOf } from '../../support/infra/monitoring-parts.ts';

const METRIC = 'NumberOfNotificationsFilteredOut-InvalidAttributes';

const topicIn = (stack: Stack) => new sns.Topic(stack, 'Out') as sns.ITopic;

function publishTo(stack: Stack, topics: Record<string, sns.ITopic>): void {
  const destinations = Object.entries(topics).map(([name, topic]) => [
    name,
    Destination.topic(topic, { format: 'relaybox' }),
  ]);
  new Relaybox(stack, 'Relaybox', {
    source: 'shop',
    database: databaseIn(stack),
    destinations: Object.fromEntries(destinations),
    alarmTopic: new sns.Topic(stack, 'Alarms') as sns.ITopic,
  });
}

function topicAlarms(stack: Stack): TemplateAlarm[] {
  return Object.values(alarmsOf(stack)).filter(({ MetricName }) => MetricName === METRIC);
}

const watchedNames = (stack: Stack) => topicAlarms(stack).map(({ Dimensions }) => Dimensions?.[0]?.Value);

it('a topic has one alarm for all its destinations, which pages at the first dropped message', () => {
  const stack = newStack();
  const topic = topicIn(stack);
  publishTo(stack, { orders: topic, invoices: topic });

  const alarms = topicAlarms(stack);
  const data = { [`Out ${METRIC}`]: (minute: number) => (minute === 3 ? 1 : undefined) };
  expect(alarms.map((alarm) => pagesOf(alarm, data, 30))).toEqual([[3]]);
  expect(alarms[0]?.AlarmActions).toHaveLength(1);
  expect(textOf(alarms[0]?.AlarmDescription)).toMatch(
    /'plain'.*relaybox replay.*also reaches.*Watches: orders/s,
  );
});

it("an imported topic is watched unless it is known to be outside the stack's account or region", () => {
  const stack = newStack();
  const imported = (id: string, arn: string) => sns.Topic.fromTopicArn(stack, id, arn);
  publishTo(stack, {
    here: imported('Here', `arn:aws:sns:${env.region}:${env.account}:here`),
    account: imported('Account', `arn:aws:sns:${env.region}:222222222222:theirs`),
    region: imported('Region', `arn:aws:sns:us-east-1:${env.account}:far`),
    token: imported('Token', Fn.importValue('Arn')),
  });
  expect(watchedNames(stack)).toEqual([
    'here',
    { 'Fn::Select': [5, { 'Fn::Split': [':', { 'Fn::ImportValue': 'Arn' }] }] },
  ]);
});

it("a topic's own stack needs no further export", () => {
  const stack = newStack();
  const theirs = new Stack(stack.node.root as App, 'Topics', { env });
  publishTo(stack, { orders: topicIn(theirs) });
  expect(topicAlarms(stack)).toHaveLength(1);
  expect(Object.keys(Template.fromStack(theirs).findOutputs('*'))).toHaveLength(1);
});

it('an ARN that is a dynamic reference gets a warning, and no alarm that would fail the deployment', () => {
  const stack = newStack();
  const arn = new CfnDynamicReference(CfnDynamicReferenceService.SSM, '/topic').toString();
  publishTo(stack, { orders: sns.Topic.fromTopicArn(stack, 'Out', arn) });
  expect(topicAlarms(stack)).toEqual([]);
  expect(synthProblems({ stack })).toContain('its ARN is a dynamic reference');
});

it('a stack that is full without the alarm still synthesises, with a warning', () => {
  const stack = newStack();
  publishTo(stack, { orders: topicIn(stack) });
  for (let count = resourceCount(stack); count <= 500; count++)
    new CfnWaitConditionHandle(stack, `Filler${count}`);
  expect(topicAlarms(stack)).toEqual([]);
  expect(bodyOf(stack)).not.toContain('DroppedByFilter');
  expect(synthProblems({ stack })).toContain('no room for another resource');
});

it("the app's own Aspects can still add Aspects", () => {
  const stack = newStack();
  publishTo(stack, { orders: topicIn(stack) });
  Aspects.of(stack).add(
    { visit: (node) => node === stack && Tags.of(stack).add('team', 'shop') },
    { priority: 100 },
  );
  expect(topicAlarms(stack)).toMatchObject([{ Tags: [{ Key: 'team' }] }]);
});
