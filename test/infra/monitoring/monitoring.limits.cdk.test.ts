import { Duration, Lazy } from 'aws-cdk-lib';
import { describe, expect, it } from 'vitest';
import { variablesOf } from '../../../infra/constructs/environment.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { part, relayboxIn } from '../../support/infra/checked-app.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { alarmsOf, monitored, textOf } from '../../support/infra/monitoring-parts.ts';

const token = Lazy.number({ produce: () => 60 });

describe('a hand-built Monitoring', () => {
  it.each([
    ['a token in minutes', Duration.minutes(token)],
    ['a token in seconds', Duration.seconds(token)],
    ['zero', Duration.seconds(0)],
    ['less than a second', Duration.millis(500)],
  ])("has valid essential alarms if the relay's interval is %s", (_, every) => {
    const { stack } = monitored(({ relay }) => ({
      level: 'essential',
      oldestDueAge: Duration.minutes(5),
      relay: { ...relay, every },
    }));
    expect(alarmsOf(stack)).toHaveProperty('FunctionErrorsProducer');
  });

  it("keeps a description within CloudWatch's limit, with its whole link to the runbook", () => {
    const runbookUrl = 'https://wiki.example.com/'.padEnd(180, 'x');
    const { stack, monitoring, queue } = monitored(() => ({ level: 'essential', runbookUrl }));
    const name = 'Ingest'.padEnd(200, 'x');
    monitoring.addDeadLetterQueue({ name, queue: queue('Long') });
    const alarm = Object.values(alarmsOf(stack)).at(-1);
    const text = textOf(alarm?.AlarmDescription).replace('{Ref}', 'f'.repeat(64));
    expect(text.length).toBeLessThanOrEqual(1024);
    expect(text).toContain(`${runbookUrl}#deadletters`);
  });
});

it('functions that are scheduled less than once a year can read their settings', () => {
  const interval = Duration.days(3650);
  const relaybox = relayboxIn(part(), { maintenance: { interval }, relay: { sweepInterval: interval } });
  const handler = relaybox.addHandler('Rare', { messageType: 'a', code, sweepInterval: interval });
  for (const { function: fn } of [relaybox.maintain, relaybox.relay, handler]) {
    const sweepSeconds = String(variablesOf(fn)['RELAYBOX_SWEEP_SECONDS']);
    const env = {
      RELAYBOX_DATABASE_URL: 'postgres://app@127.0.0.1/app',
      RELAYBOX_SWEEP_SECONDS: sweepSeconds,
    };
    expect(readSettings(env).relay.sweepSeconds).toBe(365 * 86_400);
  }
});
