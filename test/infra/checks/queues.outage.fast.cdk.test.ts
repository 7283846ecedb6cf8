import { Aspects, CfnParameter, Duration } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { Code } from 'aws-cdk-lib/aws-lambda';
import type { CfnQueue } from 'aws-cdk-lib/aws-sqs';
import { describe, expect, test } from 'vitest';
import { part, queue, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';

test.each([false, true])("an inbox's new queue outlasts two days at any timeout, with fifo: %s", (fifo) => {
  const parts = part();
  const inboxes = [5, 30, 900].map((seconds) => ({
    source: `sender${seconds}`,
    fifo,
    timeout: Duration.seconds(seconds),
  }));
  const relaybox = relayboxIn(parts, { inboxes });
  const consumer = relaybox.addConsumer('Audit', { code: Code.fromInline('//'), fifo });
  const settings = [...relaybox.ingests, consumer].map(({ queue }) => {
    const { visibilityTimeout, redrivePolicy } = queue.node.defaultChild as CfnQueue;
    return `${redrivePolicy.maxReceiveCount} × ${visibilityTimeout} s`;
  });
  expect(settings).toEqual(['961 × 180 s', '961 × 180 s', '33 × 5400 s', '5 × 180 s']);
  expect(synthProblems(parts)).not.toContain('receive-count');
});

describe.each([false, true])("a team that changes an inbox's new queue, with fifo: %s", (fifo) => {
  type Change = (resource: CfnQueue) => unknown;
  const raw = (name: string, value: unknown) => (resource: CfnQueue) =>
    resource.addPropertyOverride(name, value);
  const parameter = (name: string) => (resource: CfnQueue) =>
    resource.addPropertyOverride(
      name,
      new CfnParameter(resource.stack, name, { type: 'Number' }).valueAsNumber,
    );
  const keepADay = raw('MessageRetentionPeriod', 86_400);

  function synth(...changes: Change[]) {
    const parts = part();
    const { ingests } = relayboxIn(parts, { inboxes: [{ source: 'shop', fifo }] });
    const resource = ingests[0]?.queue.node.defaultChild as CfnQueue;
    for (const change of changes) change(resource);
    const { Properties } = Template.fromStack(parts.stack).toJSON()['Resources'][
      parts.stack.getLogicalId(resource)
    ];
    return { receives: Properties.RedrivePolicy?.maxReceiveCount, problems: synthProblems(parts) };
  }

  test.each<[string, Change]>([
    ['an override', keepADay],
    ['a property', (resource) => Object.assign(resource, { messageRetentionPeriod: 86_400 })],
    ['an Aspect', (resource) => Aspects.of(resource).add({ visit: () => keepADay(resource) })],
    ['a deletion', raw('MessageRetentionPeriod', undefined)],
    ['a parameter', parameter('MessageRetentionPeriod')],
  ])('keeps five receives, and is warned, if %s may let waiting messages expire sooner', (_, change) => {
    const { receives, problems } = synth(change);
    expect(receives).toBe(5);
    expect(problems).toMatch(/WARNING receive-count.*maxReceiveCount is 5.*Duration.days\(7\)/s);
  });

  test('keeps five receives in a copy of the redrive policy, too', () => {
    const deadLetterTargetArn = `arn:aws:sqs:eu-central-1:111122223333:shared${fifo ? '.fifo' : ''}`;
    const copy: Change = (resource) =>
      Object.assign(resource, { redrivePolicy: { ...resource.redrivePolicy, deadLetterTargetArn } });
    expect(synth(keepADay, copy).receives).toBe(5);
  });

  test('gets the receives that last two days at its own visibility timeout', () => {
    expect(synth(raw('VisibilityTimeout', 1_800))).toEqual({ receives: 97, problems: '' });
  });

  test('keeps five receives if only the deployment knows the visibility timeout', () => {
    expect(synth(parameter('VisibilityTimeout')).receives).toBe(5);
  });

  test.each<[string, Change, number]>([
    ['overrides', raw('RedrivePolicy.maxReceiveCount', 400), 400],
    ['edits', (resource) => Object.assign(resource.redrivePolicy, { maxReceiveCount: 30 }), 30],
    [
      'replaces',
      (resource) =>
        Object.assign(resource, { redrivePolicy: { ...resource.redrivePolicy, maxReceiveCount: 40 } }),
      40,
    ],
  ])('keeps the redrive policy that it %s', (_, change, receives) => {
    expect(synth(keepADay, change).receives).toBe(receives);
  });
});

describe.each([false, true])("a team's own queue, with fifo: %s", (fifo) => {
  function problems(receives: number, days: number, seconds = 180): string {
    const parts = part();
    const times = { retentionPeriod: Duration.days(days), visibilityTimeout: Duration.seconds(seconds) };
    const own = queue(parts, { ...(fifo && { fifo }), ...times }, receives);
    relayboxIn(parts, { inboxes: [{ source: 'shop', queue: own, timeout: Duration.seconds(10) }] });
    return synthProblems(parts);
  }
  const advice = 'set maxReceiveCount: 961, and give the queue retentionPeriod: Duration.days(7)';

  test('gets a warning if it lasts less than two days', () => {
    expect(problems(960, 7)).toMatch(/WARNING receive-count.*dead letters.*keep the queue's retention at 7/s);
    expect(problems(961, 7)).toBe('');
  });

  test('fails if a failing message would expire before its last receive has ended', () => {
    expect(problems(480, 1)).toMatch(/FAIL receive-count.*expires/s);
    expect(problems(479, 1)).not.toContain('FAIL');
  });

  test('gets advice that covers its retention and its visibility timeout', () => {
    for (const receives of [2, 5, 480]) expect(problems(receives, 1)).toContain(advice);
    expect(problems(1_000, 7, 60)).toContain(
      '961, and give the queue visibilityTimeout: Duration.seconds(180).',
    );
  });
});
