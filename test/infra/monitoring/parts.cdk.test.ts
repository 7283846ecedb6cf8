import { Annotations } from 'aws-cdk-lib';

import { describe, expect, it } from 'vitest';
import type { Relaybox, RelayboxProps } from '../../../infra/index.ts';
import { alarmTopicIn } from '../../support/infra/alarm-topic.ts';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { secured } from '../../support/infra/secured-app.ts';
import { existingDatabase, theApp } from '../../support/infra/the-app.ts';

const { template: of, relaybox } = secured({ monitoring: 'full' });
const template = of();
const functions = Object.entries(template.findResources('AWS::Lambda::Function')).filter(([id]) =>
  id.startsWith('Relaybox'),
);
const alarms = Object.values(template.findResources('AWS::CloudWatch::Alarm')).map(
  ({ Properties }) => Properties,
);
/** The dimensions of every metric that an alarm reads. */
const watched = (metric: string): string =>
  JSON.stringify(
    alarms
      .flatMap(({ MetricName, Dimensions, Metrics = [] }) => [
        { MetricName, Dimensions },
        ...Metrics.map(({ MetricStat }: { MetricStat?: { Metric: object } }) => MetricStat?.Metric ?? {}),
      ])
      .filter(({ MetricName }) => MetricName === metric),
  );

describe('a Relaybox', () => {
  it.each(functions.filter(([id]) => !id.startsWith('RelayboxMigration')))('watches %s', (id) => {
    expect(watched('RecursiveInvocationsDropped')).toContain(`{"Ref":"${id}"}`);
  });

  it('does not watch the migration, which fails the deployment', () => {
    expect(watched('RecursiveInvocationsDropped')).not.toContain('RelayboxMigration');
  });

  it("watches each inbox's dead-letter queue, new or existing", () => {
    const visible = watched('ApproximateNumberOfMessagesVisible');
    expect(visible).toMatch(/"Dead[0-9A-F]{8}","QueueName"/);
    expect(visible).toMatch(/"RelayboxIngeststockserviceDeadLetterQueue[0-9A-F]{8}","QueueName"/);
  });

  it('uses the same service name in its alarms and functions', () => {
    const services = functions.map(([, { Properties }]) => Properties.Environment.Variables);
    for (const { RELAYBOX_SERVICE_NAME, POWERTOOLS_METRICS_NAMESPACE } of services) {
      expect(RELAYBOX_SERVICE_NAME).toBe(relaybox.serviceName);
      expect(POWERTOOLS_METRICS_NAMESPACE).toBe('Relaybox');
    }
    const queries = alarms.filter(({ Metrics = [] }) => Metrics[0]?.Expression?.startsWith('SELECT'));
    expect(queries).toHaveLength(5);
    for (const { Metrics } of queries) {
      expect(Metrics[0].Expression).toContain(`service = '${relaybox.serviceName}'`);
    }
  });

  it('can turn monitoring off', () => {
    const without = secured({ monitoring: { enabled: false } }).template();
    without.resourceCountIs('AWS::CloudWatch::Alarm', 0);
    without.resourceCountIs('AWS::CloudWatch::Dashboard', 0);
  });
});

describe('the warning about unrouted alarms', () => {
  const id = 'relaybox:no-alarm-topic';
  /** The warnings for an app without an alarm topic, after a test has changed it. */
  const said = (over: Partial<RelayboxProps>, then: (relaybox: Relaybox) => void = () => {}): string => {
    const parts = part();
    then(relayboxIn(parts, over));
    return synthProblems(parts);
  };

  it('appears if there is no topic', () => {
    expect(said({ monitoring: {} })).toContain('will not notify anyone. Set alarmTopic');
  });

  it('does not appear with a topic, or without alarms', () => {
    const parts = part();
    const alarmTopic = alarmTopicIn(parts.stack);
    relayboxIn(parts, { monitoring: {}, alarmTopic });
    expect(synthProblems(parts)).toBe('');
    expect(said({ monitoring: { enabled: false } })).toBe('');
  });

  it('can be acknowledged by its id', () => {
    const acknowledge = (relaybox: Relaybox) =>
      Annotations.of(relaybox).acknowledgeWarning(id, 'the operations team reads the dashboard');
    expect(said({ monitoring: {} }, acknowledge)).toBe('');
  });

  it('appears in the ready app until its topic has a subscriber', () => {
    const warning = 'relaybox:no-alarm-subscriber';
    const of = (context: Record<string, unknown>) => synthProblems({ stack: theApp(context) });
    expect(of(existingDatabase)).toContain(warning);
    expect(of({ ...existingDatabase, 'relaybox:alarmEmail': 'oncall@example.com' })).not.toContain(warning);
  });
});
