import { readFileSync } from 'node:fs';
import { Duration, Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { Code, Function as LambdaFunction, Runtime } from 'aws-cdk-lib/aws-lambda';
import { Queue } from 'aws-cdk-lib/aws-sqs';
import { describe, expect, it } from 'vitest';
import type { MonitoringProps } from '../../../infra/monitoring/parts.ts';
import { causeAlarms } from '../../../shared/operations/causes/cause.ts';
import { type Data, pagesOf, type Series } from '../../support/infra/alarm-evaluator.ts';
import { synthProblems } from '../../support/infra/checked-app.ts';
import { hostedDatabase, onPausingCluster } from '../../support/infra/kinds.ts';
import { alarmsOf, monitored, textOf } from '../../support/infra/monitoring-parts.ts';
import { theApp } from '../../support/infra/the-app.ts';

type Change = (parts: MonitoringProps) => Partial<MonitoringProps>;

function notifying(change: Change = () => ({})) {
  return monitored((parts) => {
    const maintain = { ...parts.maintain, every: Duration.minutes(1), timeout: Duration.minutes(1) };
    return { maintain, level: 'essential', notify: 'causes', ...change({ ...parts, maintain }) };
  });
}

const namesIn = (stack: Stack) => Object.keys(alarmsOf(stack)).map((id) => id.replace(/^\w*Monitoring/, ''));
const compositesOf = (stack: Stack) =>
  Object.entries(Template.fromStack(stack).findResources('AWS::CloudWatch::CompositeAlarm'));
const json = (stack: Stack) => JSON.stringify(Template.fromStack(stack).toJSON());

describe.each(['essential', 'full'] as const)('at %s', (level) => {
  const { stack } = notifying(() => ({ level }));
  const alarms = alarmsOf(stack);

  it.each(causeAlarms)('%s notifies for each cause, and has a fallback that only it suppresses', (name) => {
    expect(alarms[name]).toMatchObject({
      Metrics: [{ Expression: expect.stringMatching(`^SELECT MAX\\(${name}\\) .* GROUP BY "cause", "run"`) }],
      AlarmActions: { length: 1 },
      OKActions: { length: 1 },
    });
    expect(alarms[`${name}Reported`]).toMatchObject({ MetricName: name });
    expect(alarms[`${name}Reported`]?.AlarmActions).toBeUndefined();
    const [, fallback] = compositesOf(stack).find(([id]) => id.includes(`Untold${name}`)) ?? [];
    expect(JSON.stringify(fallback?.['Properties'].AlarmRule)).toContain(`${name}Reported`);
    expect(fallback?.['Properties'].ActionsSuppressor['Fn::GetAtt'][0]).toMatch(
      new RegExp(`^Monitoring${name}[0-9A-F]{8}$`),
    );
  });

  it('no alarm repeats what a cause says', () => {
    expect(Object.keys(alarms).join(' ')).not.toMatch(
      /OldestDueAge|FailedMessages|NewFailures|Unavailable|NotRunning|BlockedKeys|Unhandled|Errors(Relay|Maintain|Ingest)/,
    );
    expect(alarms).toHaveProperty('FunctionErrorsHandler');
  });

  it('each description fits, and its runbook section exists', () => {
    const headings = readFileSync('docs/metrics.md', 'utf8').toLowerCase();
    const composites = compositesOf(stack).map(([, { Properties }]) => Properties);
    for (const { AlarmDescription } of [...Object.values(alarms), ...composites]) {
      const text = textOf(AlarmDescription);
      expect(headings).toContain(`### ${/metrics\.md#(\S+)$/.exec(text)?.[1]}\n`);
      expect(text.length).toBeLessThan(900);
    }
  });
});

describe('without the option', () => {
  it('the template has nothing of it', () => {
    const template = json(theApp(hostedDatabase));
    expect(template).not.toMatch(/Cause|LATE_SECONDS|WarmUp|CompositeAlarm|DatabaseOutage/);
    expect(json(theApp({ ...hostedDatabase, 'relaybox:notify': 'alarms' }))).toBe(template);
  });

  it('a misspelt value is refused', () => {
    expect(() => notifying(() => ({ notify: 'cause' as 'causes' }))).toThrow(
      `monitoring.notify must be 'alarms' or 'causes', but is "cause".`,
    );
  });
});

describe('the option', () => {
  const causes = { 'relaybox:notify': 'causes' };

  it('needs no new function, permission or route, and tells maintain when a lane is late', () => {
    const others = (stack: Stack) =>
      JSON.stringify(
        Object.values<{ Type: string }>(Template.fromStack(stack).toJSON()['Resources']).filter(
          ({ Type }) => !Type.startsWith('AWS::CloudWatch'),
        ),
      ).split(/,"RELAYBOX_LATE_SECONDS":"300"/);
    const parts = others(theApp({ ...hostedDatabase, ...causes }));
    expect(parts).toHaveLength(2);
    expect([parts.join('')]).toEqual(others(theApp(hostedDatabase)));
  });

  it('changes nothing on an emulator', () => {
    const emulator = { ...hostedDatabase, 'relaybox:emulator': true };
    expect(json(theApp({ ...emulator, ...causes }))).toBe(json(theApp(emulator)));
  });

  it.each<[string, Change]>([
    ['too rare for a query', ({ maintain }) => ({ maintain: { ...maintain, every: Duration.hours(2) } })],
    [
      'imported',
      ({ maintain }) => ({
        maintain: { ...maintain, function: LambdaFunction.fromFunctionName(maintain.function, 'Same', 'a') },
      }),
    ],
  ])('keeps the usual alarms, and says why, if maintain is %s', (_, change) => {
    const given = notifying(change);
    const usual = notifying((parts) => ({ ...change(parts), notify: 'alarms' }));
    expect(alarmsOf(given.stack)).toEqual(alarmsOf(usual.stack));
    expect(synthProblems(given)).toContain('keeps the usual alarms, because');
  });

  it('keeps NewFailures under sleep, where maintain runs once an hour', () => {
    const { stack } = onPausingCluster({ monitoring: { notify: 'causes' } });
    expect(namesIn(stack)).toEqual(expect.arrayContaining([...causeAlarms, 'NewFailures', 'MaintainSilent']));
    // CloudWatch refuses a query alarm that looks further back.
    for (const { Metrics, EvaluationPeriods } of Object.values(alarmsOf(stack)))
      if (Metrics?.[0]?.Expression?.startsWith('SELECT'))
        expect((Metrics[0].Period ?? 0) * EvaluationPeriods).toBeLessThanOrEqual(3 * 3_600);
  });

  it.each([
    [120, 100, true],
    [120, 5, false],
    [180, 100, false],
  ])(
    "watches the errors of a queue's reader if it hides a crash: %i s, %i receives",
    (seconds, maxReceiveCount, watched) => {
      const { stack, monitoring } = notifying();
      const dead = new Queue(stack, 'MailsDead');
      const queue = new Queue(stack, 'Mails', {
        visibilityTimeout: Duration.seconds(seconds),
        deadLetterQueue: { queue: dead, maxReceiveCount },
      });
      const reader = LambdaFunction.fromFunctionName(stack, 'Mail', 'mail');
      monitoring.addConsumer({ name: 'Mail', function: reader, queue, deadLetterQueue: dead });
      expect(namesIn(stack).includes('FunctionErrorsMail')).toBe(watched);
    },
  );

  it("puts the alarms of another stack's consumer into that stack, so that neither depends on the other in a circle", () => {
    const { stack, monitoring } = notifying();
    const other = new Stack(stack.node.root, 'Other');
    const code = Code.fromInline('exports.handler = () => undefined;');
    monitoring.addConsumer({
      name: 'Ledger',
      function: new LambdaFunction(other, 'Ledger', { runtime: Runtime.NODEJS_24_X, handler: 'a.b', code }),
      queue: new Queue(other, 'Entries', { fifo: true }),
      deadLetterQueue: new Queue(other, 'Dead'),
    });
    expect(namesIn(other)).toEqual([
      expect.stringMatching(/QueueAgeLedger$/),
      expect.stringMatching(/DeadLettersLedger$/),
    ]);
    expect(compositesOf(other)).toHaveLength(1);
    expect([stack.dependencies, other.dependencies]).toEqual([[], [stack]]);
  });
});

describe('the alarms on plain metrics', () => {
  const alarms = alarmsOf(notifying().stack);
  const pages = (name: string, data: Data) => pagesOf(alarms[name] ?? expect.fail(name), data, 90);
  const between =
    (from: number, until: number, value = 1): Series =>
    (minute) =>
      minute >= from && minute < until ? value : undefined;
  const orZero =
    (series: Series): Series =>
    (minute) =>
      series(minute) ?? 0;
  const queue = (visible: number, deleted: number): Data => ({
    'Incoming ApproximateAgeOfOldestMessage': (minute) => (minute * deleted < visible ? 60 * minute : 0),
    'Incoming ApproximateNumberOfMessagesVisible': (minute) => Math.max(0, visible - minute * deleted),
    'Incoming NumberOfMessagesDeleted': () => deleted,
    'Incoming NumberOfMessagesSent': () => 0,
  });

  it('leave a failover alone, and report an outage once', () => {
    const failover = { DatabaseCause: orZero(between(0, 2)), DatabaseOutage: between(0, 2) };
    expect(pages('DatabaseCauseReported', failover)).toEqual([]);
    expect(pages('FunctionErrorsHandler', { ...failover, 'Handler Errors': between(0, 3) })).toEqual([]);

    const outage = {
      ...queue(500, 0),
      DatabaseCause: orZero(between(0, 90)),
      DatabaseOutage: (minute: number) => between(0, 2)(minute) ?? between(2, 90, 2)(minute),
      'Handler Errors': between(0, 90),
      'Dead ApproximateNumberOfMessagesVisible': between(15, 90),
      OldestTransactionAgeSeconds: (minute: number) => 60 * minute,
    };
    const fired = Object.keys(alarms).filter(
      (name) => !(causeAlarms as readonly string[]).includes(name) && pages(name, outage).length > 0,
    );
    expect(fired).toEqual(['DatabaseCauseReported']);
  });

  it("report a producer's own errors, and a maintain that writes nothing", () => {
    expect(pages('FunctionErrorsHandler', { 'Handler Errors': between(0, 90) })).toEqual([2]);
    expect(pages('MaintainSilent', { DatabaseCause: between(-60, 0, 0) })).toHaveLength(1);
  });

  it('report a queue unless it will clear within an hour', () => {
    expect(pages('QueueAgeIngest', queue(3_000, 100))).toEqual([]);
    expect(pages('QueueAgeIngest', queue(30_000, 100))).toEqual([5]);
    expect(pages('QueueAgeIngest', queue(1, 0))).toEqual([5]);
  });

  it('do not report an old dead letter again after an outage', () => {
    const data = {
      'Dead ApproximateNumberOfMessagesVisible': between(0, 90),
      DatabaseOutage: between(10, 60, 2),
    };
    expect(pages('DeadLettersIngest', data)).toEqual([0]);
  });
});
