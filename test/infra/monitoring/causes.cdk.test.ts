import { readFileSync } from 'node:fs';
import { App, Duration, Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { Code, Function as LambdaFunction, Runtime } from 'aws-cdk-lib/aws-lambda';
import { Secret } from 'aws-cdk-lib/aws-secretsmanager';
import { Queue } from 'aws-cdk-lib/aws-sqs';
import { describe, expect, it } from 'vitest';
import { Database, Relaybox } from '../../../infra/index.ts';
import type { MonitoringProps } from '../../../infra/monitoring/parts.ts';
import { causeAlarms } from '../../../shared/operations/causes/cause.ts';
import { synthProblems } from '../../support/infra/checked-app.ts';
import { onPausingCluster } from '../../support/infra/kinds.ts';
import { alarmsOf, monitored, textOf } from '../../support/infra/monitoring-parts.ts';

type Change = (parts: MonitoringProps) => Partial<MonitoringProps>;

function notifying(change: Change = () => ({})) {
  return monitored((parts) => {
    const maintain = { ...parts.maintain, every: Duration.minutes(1), timeout: Duration.minutes(1) };
    return { maintain, level: 'essential', ...change({ ...parts, maintain }) };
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
    expect(alarms).toHaveProperty('FunctionErrorsProducer');
  });

  it('each description fits, and the runbook names its alarm', () => {
    const page = readFileSync('docs/metrics.md', 'utf8').toLowerCase();
    const composites = compositesOf(stack).map(([, { Properties }]) => Properties);
    for (const { AlarmDescription } of [...Object.values(alarms), ...composites]) {
      const text = textOf(AlarmDescription);
      expect(page).toContain(`\`${/metrics\.md#(\S+)$/.exec(text)?.[1]}\``);
      expect(text.length).toBeLessThan(900);
    }
  });
});

describe('the alarms', () => {
  it('are plain on an emulator', () => {
    const stack = new Stack(new App({ context: { 'relaybox:emulator': true } }), 'Shop');
    const database = Database.fromSecret(new Secret(stack, 'Login'), { hostname: 'db', databaseName: 'app' });
    const props = { source: 'shop', database, logins: false, inboxes: [{ source: 'shop' }] };
    new Relaybox(stack, 'Relaybox', props).addProducer('Api', { code: Code.fromInline('//') });
    expect(namesIn(stack)).toEqual(expect.arrayContaining([...causeAlarms, 'MaintainSilent']));
    expect(json(stack)).not.toMatch(/"Metrics":|CompositeAlarm|WarmUp/);
  });

  it('read the plain causes, and warn, if maintain runs too rarely for a query', () => {
    const given = notifying(({ maintain }) => ({ maintain: { ...maintain, every: Duration.hours(2) } }));
    for (const name of causeAlarms)
      expect(alarmsOf(given.stack)[name]).toMatchObject({ MetricName: name, AlarmActions: { length: 1 } });
    expect(synthProblems(given)).toContain('not often enough for reliable alarms');
  });

  it('keep NewFailures under sleep, where maintain runs once an hour', () => {
    const { stack } = onPausingCluster({ monitoring: {} });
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
    "watch the errors of a queue's reader if it hides a crash: %i s, %i receives",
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

  it("put the alarms of another stack's consumer into that stack, so that neither depends on the other in a circle", () => {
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
