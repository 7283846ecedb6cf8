import { readFileSync } from 'node:fs';
import {
  App,
  Aspects,
  CfnCondition,
  type CfnResource,
  CfnWaitConditionHandle,
  aws_cloudwatch as cloudwatch,
  aws_events as events,
  Fn,
  Lazy,
  Stack,
  aws_sns as sns,
  aws_sqs as sqs,
  Tags,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { Construct } from 'constructs';
import { describe, expect, it } from 'vitest';
import { resourceCount } from '../../../infra/facts/template.ts';
import { Destination, Relaybox, type RelayboxProps } from '../../../infra/index.ts';
import { isInAlarm, pagesOf } from '../../support/infra/alarm-evaluator.ts';
import { alarmTopicIn } from '../../support/infra/alarm-topic.ts';
import { synthProblems } from '../../support/infra/checked-app.ts';
import { databaseIn, env, newStack } from '../../support/infra/findings.ts';
import { inline } from '../../support/infra/inline.ts';
import { alarmsOf, textOf } from '../../support/infra/monitoring-parts.ts';

function service(given: (stack: Stack) => Partial<RelayboxProps> = () => ({})) {
  const stack = newStack();
  const alarmTopic = alarmTopicIn(stack);
  const props = { source: 'shop', database: databaseIn(stack), alarmTopic, ...given(stack) };
  const relaybox = new Relaybox(stack, 'Relaybox', { inboxes: [{ source: 'orders' }], ...props });
  return { stack, relaybox, props, alarmTopic, queue: relaybox.ingests[0].queue };
}

function ruleTo(stack: Stack, queue: sqs.IQueue, props: events.RuleProps = {}, id = 'Feed') {
  const eventPattern = { source: ['orders'] };
  return new events.Rule(stack, id, { eventPattern, targets: [new targets.SqsQueue(queue)], ...props });
}

const toTopics = (...topics: sns.ITopic[]) => ({
  destinations: Object.fromEntries(
    topics.map((topic) => [topic.node.id, Destination.topic(topic, { format: 'relaybox' })]),
  ),
});
const otherStack = (stack: Stack) => new Stack(stack.node.root as App, 'Other', { env });
/** This Aspect runs after Relaybox's own. */
const inAnAspect = (stack: Stack, act: () => unknown) =>
  Aspects.of(new Construct(stack, 'Last')).add({ visit: act });

const undelivered = (stack: Stack) =>
  Object.entries(alarmsOf(stack)).flatMap(([id, alarm]) => (id.startsWith('Undelivered') ? [alarm] : []));
const watched = (stack: Stack) =>
  undelivered(stack).map(({ AlarmDescription }) => /Watches: (\w+)/.exec(textOf(AlarmDescription))?.[1]);

/** Evaluates CloudFormation's functions. `refs` has the Ref of each resource, by its construct id. */
function deployed(value, refs: Record<string, string>) {
  if (typeof value === 'string') return value;
  if (Array.isArray(value)) return value.map((each) => deployed(each, refs));
  if (value.Ref) return refs[value.Ref.slice(0, -8)];
  const [[name, [argument, operand]]] = Object.entries(value);
  const inner = deployed(operand, refs);
  if (name === 'Fn::Select') return inner[argument];
  return name === 'Fn::Join' ? inner.join(argument) : inner.split(argument);
}

describe("a rule's alarm reads exactly the series that EventBridge writes", () => {
  const series = (stack: Stack, refs: Record<string, string>) =>
    undelivered(stack).map(({ Namespace, MetricName, Dimensions }) =>
      [Namespace, MetricName, ...Dimensions.map((each) => `${each.Name}=${deployed(each.Value, refs)}`)].join(
        ' ',
      ),
    );

  it('on the default bus, whether the rule names it or not', () => {
    const { stack, queue } = service();
    ruleTo(stack, queue);
    ruleTo(stack, queue, { eventBus: events.EventBus.fromEventBusName(stack, 'Bus', 'default') }, 'Named');
    expect(series(stack, { Feed: 'feed', Named: 'named' })).toEqual([
      'AWS/Events FailedInvocations RuleName=feed',
      'AWS/Events FailedInvocations RuleName=named',
    ]);
  });

  it("on another bus, with AWS's Ref and with an emulator's", () => {
    const { stack, queue } = service();
    ruleTo(stack, queue, { eventBus: new events.EventBus(stack, 'Bus') });
    for (const Feed of ['bus|feed', 'feed'])
      expect(series(stack, { Bus: 'bus', Feed })).toEqual([
        'AWS/Events FailedInvocations EventBusName=bus RuleName=feed',
      ]);
  });
});

it.each([{}, { level: 'full' }, { expressions: false }] as const)(
  'with %j, a broken route pages once, stays red for an hour, and gives the way back',
  (monitoring) => {
    const { stack, queue } = service((stack) => ({ ...toTopics(new sns.Topic(stack, 'Out')), monitoring }));
    ruleTo(stack, queue);
    const drops = (minute: number) => ([3, 40, 90].includes(minute) ? 1 : undefined);
    const broken = { 'Out NumberOfNotificationsFailed': drops, 'Feed FailedInvocations': drops };

    expect(watched(stack)).toEqual(['Out', 'Feed']);
    for (const alarm of undelivered(stack)) {
      expect(pagesOf(alarm, broken, 200)).toEqual([3]);
      expect([149, 165].map((minute) => isInAlarm(alarm, broken, minute))).toEqual([true, false]);
      expect(pagesOf(alarm, { 'Out NumberOfNotificationsFailed': () => 0 }, 200)).toEqual([]);
      expect(alarm.AlarmActions).toHaveLength(1);
      expect(textOf(alarm.AlarmDescription)).toMatch(/relaybox replay --all.*#undelivered$/s);
    }
  },
);

it("watches the stack's rules to a consumer and on a destination's bus, and no others", () => {
  let eventBus: events.EventBus;
  const { stack, relaybox } = service((stack) => {
    eventBus = new events.EventBus(stack, 'Bus');
    return { destinations: { events: Destination.eventBus(eventBus) } };
  });
  const [theirs, other] = [new sqs.Queue(stack, 'Theirs'), otherStack(stack)];
  ruleTo(stack, relaybox.addConsumer('Emails', { code: inline }).queue, {}, 'ToConsumer');
  ruleTo(stack, theirs, { eventBus }, 'OnOurBus');
  ruleTo(stack, theirs, {}, 'Unrelated');
  ruleTo(other, new sqs.Queue(other, 'Theirs'), { eventBus }, 'Elsewhere');
  expect([watched(stack), watched(other)]).toEqual([['ToConsumer', 'OnOurBus'], []]);
});

it('watches no imported topic, and none with an HTTP subscription anywhere in the app', () => {
  const { stack } = service((stack) => {
    const other = otherStack(stack);
    const topic = new sns.Topic(other, 'Hooks');
    const endpoint = 'https://partner.example';
    new sns.Subscription(other, 'Partner', { topic, endpoint, protocol: sns.SubscriptionProtocol.HTTPS });
    const shared = sns.Topic.fromTopicArn(stack, 'Shared', `arn:aws:sns:${env.region}:${env.account}:shared`);
    return toTopics(topic, shared, new sns.Topic(other, 'Ours'));
  });
  expect(watched(stack)).toEqual(['Ours']);
});

it('a route that several constructs share notifies each of their topics once', () => {
  const { stack, props } = service((stack) => toTopics(new sns.Topic(stack, 'Out')));
  new Relaybox(stack, 'SameTeam', { ...props, tables: { schema: 'same_team' } });
  new Relaybox(stack, 'OtherTeam', {
    ...props,
    tables: { schema: 'other_team' },
    alarmTopic: new sns.Topic(stack, 'Theirs'),
  });
  const notified = undelivered(stack).flatMap(({ AlarmActions }) => AlarmActions);
  expect(deployed(notified, { Alarms: 'ours', Theirs: 'theirs' })).toEqual(['ours', 'theirs']);
});

it("the page's Aspect silences one alarm, and the stack's tags reach all", () => {
  const { stack } = service((stack) =>
    toTopics(new sns.Topic(stack, 'Parcels'), new sns.Topic(stack, 'Out')),
  );
  const [block] = /^Aspects\.of\(.*?(?=^```)/ms.exec(readFileSync('docs/metrics.md', 'utf8'));
  new Function('Aspects', 'cloudwatch', 'stack', block)(Aspects, cloudwatch, stack);
  Tags.of(stack).add('team', 'shop');
  expect(undelivered(stack).map(({ ActionsEnabled, Tags }) => [ActionsEnabled, Tags.length])).toEqual([
    [false, 1],
    [undefined, 1],
  ]);
});

it.each([true, false])(
  'the Aspects of the construct and the stack reach it, with aspectStabilization %s',
  (flag) => {
    const stack = new Stack(new App({ context: { '@aws-cdk/core:aspectStabilization': flag } }), 'App');
    const props = { source: 'shop', database: databaseIn(stack), ...toTopics(new sns.Topic(stack, 'Out')) };
    Tags.of(new Relaybox(stack, 'Relaybox', props)).add('part', 'outbox');
    Tags.of(stack).add('team', 'shop');
    expect(undelivered(stack)).toMatchObject([{ Tags: [{ Key: 'part' }, { Key: 'team' }] }]);
    expect(synthProblems({ stack })).not.toContain('Aspect');
  },
);

describe('stops no stack that deploys without it', () => {
  function fill(stack: Stack, to: number): void {
    for (let count = resourceCount(stack); count < to; count++)
      new CfnWaitConditionHandle(stack, `Filler${count}`);
  }

  it('it closes no cycle with the dependencies of a rule or of Relaybox', () => {
    let eventBus: events.EventBus;
    const { stack, relaybox, alarmTopic } = service((stack) => {
      eventBus = new events.EventBus(stack, 'Bus');
      return { destinations: { events: Destination.eventBus(eventBus) } };
    });
    const [before, after] = ['Before', 'After'].map((id) =>
      ruleTo(stack, new sqs.Queue(stack, `${id}Queue`), { eventBus }, id),
    );
    for (const each of [relaybox, alarmTopic]) each.node.addDependency(before);
    after.node.addDependency(relaybox);
    expect(watched(stack)).toEqual(['Before', 'After']);
  });

  it.each(['rule', 'alarmTopic', 'maintain'])(
    'it is left out if an Aspect makes the %s conditional',
    (name) => {
      const { stack, relaybox, queue, alarmTopic } = service();
      const named = { rule: ruleTo(stack, queue), alarmTopic, maintain: relaybox.maintain.function }[name];
      new CfnCondition(stack, 'On', { expression: Fn.conditionEquals(stack.stackId, 'a') });
      inAnAspect(stack, () => (named.node.defaultChild as CfnResource).addOverride('Condition', 'On'));
      expect(watched(stack)).toEqual([]);
    },
  );

  it('no Aspect gets to see the alarm of a rule that has a condition', () => {
    const { stack, queue } = service();
    const condition = new CfnCondition(stack, 'On', { expression: Fn.conditionEquals(stack.stackId, 'a') });
    (ruleTo(stack, queue).node.defaultChild as CfnResource).cfnOptions.condition = condition;
    const seen: string[] = [];
    Aspects.of(stack).add({ visit: ({ node }) => seen.push(node.id) });
    expect(watched(stack)).toEqual([]);
    expect(seen.join()).not.toContain('Undelivered');
  });

  it('an Aspect can create Relaybox', () => {
    const stack = newStack();
    const props = { source: 'shop', database: databaseIn(stack), ...toTopics(new sns.Topic(stack, 'Out')) };
    Aspects.of(stack).add({ visit: (node) => node === stack && new Relaybox(stack, 'Relaybox', props) });
    expect(watched(stack)).toEqual(['Out']);
  });

  it("it does not freeze a lazy list that replaces a rule's targets", () => {
    const { stack } = service();
    const theirs = new sqs.Queue(stack, 'Theirs');
    const rule = ruleTo(stack, theirs).node.defaultChild as events.CfnRule;
    let id = 'early';
    rule.targets = Lazy.any({ produce: () => [{ id, arn: theirs.queueArn }] });
    Aspects.of(rule).add({ visit: () => (id = 'late') });
    Template.fromStack(stack).hasResourceProperties('AWS::Events::Rule', { Targets: [{ Id: 'late' }] });
  });

  it('it is left out if an Aspect removes the rule', () => {
    const { stack, queue } = service();
    ruleTo(stack, sqs.Queue.fromQueueArn(stack, 'WithoutPolicy', queue.queueArn));
    inAnAspect(stack, () => stack.node.tryRemoveChild('Feed'));
    expect(watched(stack)).toEqual([]);
  });

  it('it is left out of a nearly full stack, without a warning', () => {
    const { stack, queue } = service();
    ruleTo(stack, queue);
    fill(stack, 450);
    expect(watched(stack)).toEqual([]);
    expect(synthProblems({ stack })).toBe('');
  });

  it("it freezes none of a rule's lazy values or targets", () => {
    const { stack, queue } = service();
    let path = '$.early';
    const message = events.RuleTargetInput.fromEventPath(Lazy.string({ produce: () => path }));
    const rule = ruleTo(stack, queue, { targets: [new targets.SqsQueue(queue, { message })] });
    inAnAspect(stack, () => {
      path = '$.late';
      rule.addTarget(new targets.SqsQueue(new sqs.Queue(stack, 'Audit')));
    });
    Template.fromStack(stack).hasResourceProperties('AWS::Events::Rule', {
      Targets: [{ InputPath: '$.late' }, { Id: 'Target1' }],
    });
  });

  it("its text fits CloudWatch's limit beside a long runbook address", () => {
    const runbookUrl = `https://wiki.example/${'x'.repeat(500)}`;
    const { stack, queue } = service(() => ({ monitoring: { runbookUrl } }));
    ruleTo(stack, queue);
    const [{ AlarmDescription }] = undelivered(stack);
    expect(textOf(AlarmDescription).replace('{Ref}', 'f'.repeat(64)).length).toBeLessThanOrEqual(1024);
  });
});
