import { describe, expect, test } from 'vitest';
import { checkDeployment, checkNames, report } from '../../../infra/checks/index.ts';
import { deadLetterQueue, healthy, inbox, queue, source } from '../../support/infra/healthy.ts';

/** One failure, one unknown, one warning. */
const troubled = healthy({
  eventSources: [
    source({
      queue: queue({
        visibilitySeconds: 60,
        deadLetterQueue: deadLetterQueue({ maxReceiveCount: undefined }),
      }),
    }),
  ],
  destinations: [
    {
      name: 'orders',
      transport: 'eventbridge',
      fifo: false,
      keyed: false,
      busEncryption: 'aws',
      noSubscribers: true,
    },
  ],
});

describe('the report', () => {
  test('has a pass from every check for a healthy deployment', () => {
    const findings = checkDeployment(healthy());
    expect(findings.filter(({ answer }) => answer !== 'pass')).toEqual([]);
    expect(new Set(findings.map(({ check }) => check))).toEqual(new Set(checkNames));
  });

  test('lists failures first, with values and fixes, and only counts passes', () => {
    expect(report(checkDeployment(troubled))).toMatchInlineSnapshot(`
      "Relaybox checked this deployment: 1 fail, 1 unknown, 1 warning, 32 pass
        FAIL visibility · App/Incoming
          The visibility timeout is 60 s, shorter than 6 × the timeout of App/Relaybox/Ingest (60 s) = 360 s. SQS may redeliver a batch that is still being processed.
          Fix: set visibilityTimeout: Duration.seconds(360) on the queue, or lower the function's timeout to Duration.seconds(10).
        UNKNOWN receive-count · App/Incoming
          Could not determine maxReceiveCount. It must be at least 5.
          Fix: set inboxes: [{ …, queueFacts: { deadLetterQueue: { maxReceiveCount } } }].
        WARNING destinations · destination orders
          This app does not define a rule on the bus that matches the source "orders". Messages sent there will count as published, but nothing will receive them.
          Fix: add one, or accept this finding if another app defines one."
    `);
  });

  test('lists passes on request', () => {
    const text = report(checkDeployment(healthy()), { all: true });
    expect(text).toContain('PASS visibility · App/Incoming');
  });

  test('gives a fix for every problem', () => {
    const nothing = healthy({
      inboxes: [
        inbox({
          queue: queue({ retentionSeconds: undefined, deadLetterQueue: undefined, encryption: undefined }),
        }),
      ],
      network: { kind: 'vpc', id: 'App/Vpc', route: undefined, elsewhere: [], endpoints: undefined },
      database: {
        id: 'Db',
        maxConnections: undefined,
        otherConnections: 0,
        pausesAfterSeconds: undefined,
        credentials: 'secret',
      },
    });
    const open = [...checkDeployment(nothing), ...checkDeployment(troubled)].filter(
      ({ answer }) => answer !== 'pass',
    );
    for (const finding of open) {
      expect(finding.fix, finding.message).toBeTruthy();
    }
  });
});

describe('accepted findings', () => {
  test('an accepted failure no longer fails, and its reason is in the report', () => {
    const findings = checkDeployment(troubled, [
      { check: 'visibility', subject: 'App/Incoming', reason: 'the timeout goes down next week' },
    ]);
    expect(findings.filter(({ answer }) => answer === 'fail')).toEqual([]);
    expect(report(findings)).toContain('Accepted: the timeout goes down next week');
  });

  test('an entry covers only the subject that it names', () => {
    const findings = checkDeployment(troubled, [
      { check: 'visibility', subject: 'App/Other', reason: 'not this one' },
    ]);
    expect(findings.some(({ answer }) => answer === 'fail')).toBe(true);
  });

  test('without a subject it covers every finding of its check', () => {
    const findings = checkDeployment(troubled, [{ check: 'visibility', reason: 'raised next week' }]);
    expect(findings.some(({ answer }) => answer === 'fail')).toBe(false);
  });

  test('an entry that matches nothing is a warning', () => {
    const findings = checkDeployment(healthy(), [{ check: 'egress', reason: 'a firewall elsewhere' }]);
    expect(findings.filter(({ answer }) => answer === 'warning')).toMatchObject([
      { check: 'egress', message: expect.stringContaining('a firewall elsewhere') },
    ]);
  });
});
