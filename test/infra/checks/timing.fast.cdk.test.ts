import { describe, expect, test } from 'vitest';
import { findingOf, messageOf } from '../../support/infra/finding-of.ts';
import {
  deadLetterQueue,
  fn,
  handler,
  healthy,
  inbox,
  queue,
  relay,
  source,
  sweep,
} from '../../support/infra/healthy.ts';

describe('a lease outlasts its worker', () => {
  test("a message's lease shorter than the timeout and its margin fails, with both figures", () => {
    const lease = { kind: 'invocation', minimumSeconds: 30, marginSeconds: 2 } as const;
    const facts = healthy({ functions: [{ ...handler, timeoutSeconds: 60, lease }] });
    expect(messageOf(facts, 'lease', handler.id)).toMatchInlineSnapshot(`
      "  FAIL lease · App/Relaybox/OrderPlaced
          The lease on a message is 62 s, but it must be at least 70 s: the function's timeout of 60 s plus a margin of 10 s.
          Fix: set RELAYBOX_LEASE_MARGIN_SECONDS to at least 10, or RELAYBOX_MESSAGE_LEASE_SECONDS to at least 70."
    `);
  });

  test('the minimum lease covers a short function with any margin', () => {
    const lease = { kind: 'invocation', minimumSeconds: 120, marginSeconds: 1 } as const;
    const at = (timeoutSeconds: number) =>
      findingOf(healthy({ functions: [{ ...handler, timeoutSeconds, lease }] }), 'lease', handler.id).answer;
    expect([at(110), at(111)]).toEqual(['pass', 'fail']);
  });

  test("a relay's lease shorter than one round of publishing fails", () => {
    const facts = healthy({ functions: [{ ...relay, lease: { kind: 'extended', seconds: 15 } }] });
    expect(messageOf(facts, 'lease', relay.id)).toMatchInlineSnapshot(`
      "  FAIL lease · App/Relaybox/Relay
          The lease on a bucket is 15 s, but it must be at least 26 s: one round of publishing (16 s) plus a margin of 10 s.
          Fix: set relay.lease to at least Duration.seconds(26)."
    `);
  });

  test('a function without a known timeout is unknown', () => {
    const facts = healthy({ functions: [{ ...handler, timeoutSeconds: undefined }] });
    expect(findingOf(facts, 'lease', handler.id).answer).toBe('unknown');
  });
});

describe('visibility is six times the timeout', () => {
  test('a shorter one fails, with the calculation and both fixes', () => {
    const facts = healthy({
      eventSources: [source({ queue: queue({ visibilitySeconds: 300 }), batchingWindowSeconds: 5 })],
    });
    expect(messageOf(facts, 'visibility', 'App/Incoming')).toMatchInlineSnapshot(`
      "  FAIL visibility · App/Incoming
          The visibility timeout is 300 s, shorter than 6 × the timeout of App/Relaybox/Ingest (60 s) + the batching window (5 s) = 365 s. SQS may redeliver a batch that is still being processed.
          Fix: set visibilityTimeout: Duration.seconds(365) on the queue, or lower the function's timeout to Duration.seconds(49)."
    `);
  });

  test('exactly six timeouts plus the batching window passes', () => {
    const visible = (visibilitySeconds: number) =>
      findingOf(
        healthy({
          eventSources: [source({ queue: queue({ visibilitySeconds }), batchingWindowSeconds: 5 })],
        }),
        'visibility',
        'App/Incoming',
      ).answer;
    expect([visible(364), visible(365)]).toEqual(['fail', 'pass']);
  });

  test('below one timeout, the finding says that Lambda refuses it', () => {
    const facts = healthy({ eventSources: [source({ queue: queue({ visibilitySeconds: 30 }) })] });
    expect(messageOf(facts, 'visibility', 'App/Incoming')).toContain('Lambda will reject');
  });

  test('it is unknown for an imported queue, and the fix names the prop', () => {
    const facts = healthy({ eventSources: [source({ queue: queue({ visibilitySeconds: undefined }) })] });
    expect(messageOf(facts, 'visibility', 'App/Incoming')).toMatchInlineSnapshot(`
      "  UNKNOWN visibility · App/Incoming
          Could not determine the visibility timeout. It must be at least 6 × the timeout of App/Relaybox/Ingest (60 s) = 360 s.
          Fix: set inboxes: [{ …, queueFacts: { visibilityTimeout } }]."
    `);
  });
});

describe('inbox retention', () => {
  test('fails within the redelivery window, and shows the calculation', () => {
    const facts = healthy({ inboxes: [inbox({ retentionDays: 22 })] });
    expect(messageOf(facts, 'inbox-retention', 'inbox of payments')).toMatchInlineSnapshot(`
      "  FAIL inbox-retention · inbox of payments
          Inbox rows are kept for 22 days, but a duplicate can still arrive after 4 days in App/Incoming + 14 days in App/IncomingDead + 4 days after a redrive = 22 days. The message would then be handled twice.
          Fix: set maintenance: { inboxRetention: Duration.days(23) }, or shorten the queues' retention periods, which deletes their older messages."
    `);
  });

  test('passes with one more day', () => {
    const facts = healthy({ inboxes: [inbox({ retentionDays: 23, consumer: 'emails' })] });
    expect(findingOf(facts, 'inbox-retention', 'inbox of payments for emails').answer).toBe('pass');
  });

  test('counts only the queue if it has no dead-letter queue', () => {
    const at = (retentionDays: number) =>
      findingOf(
        healthy({ inboxes: [inbox({ retentionDays, queue: queue({ deadLetterQueue: 'none' }) })] }),
        'inbox-retention',
        'inbox of payments',
      ).answer;
    expect([at(4), at(5)]).toEqual(['fail', 'pass']);
  });

  test.each([
    ["the queue's", queue({ retentionSeconds: undefined }), 'retention'],
    ['whether there is a dead-letter queue', queue({ deadLetterQueue: undefined }), 'deadLetterQueue'],
    [
      "the dead-letter queue's",
      queue({ deadLetterQueue: deadLetterQueue({ retentionSeconds: undefined }) }),
      'deadLetterQueue: { retention }',
    ],
  ])('is unknown without %s', (_, unknown, prop) => {
    const found = findingOf(
      healthy({ inboxes: [inbox({ queue: unknown })] }),
      'inbox-retention',
      'inbox of payments',
    );
    expect(found.answer).toBe('unknown');
    expect(found.fix).toContain(prop);
  });
});

describe('auto-pause', () => {
  const found = (intervalSeconds: number, pausesAfterSeconds: number | undefined, aligned = false) =>
    findingOf(
      healthy({
        schedules: Array.from({ length: 5 }, () => sweep({ intervalSeconds, aligned })),
        database: { ...healthy().database, pausesAfterSeconds },
      }),
      'auto-pause',
      'App/Database',
    );

  test.each([
    [360, true, 'warning', 100],
    [900, false, 'warning', 94],
    [900, true, 'pass', 43],
    [3600, true, 'pass', 11],
  ])('adds up five sweeps every %i s (aligned: %s)', (seconds, aligned, answer, percent) => {
    expect(found(seconds, 300, aligned)).toMatchObject({
      answer,
      message: expect.stringContaining(` ${percent}%`),
    });
  });

  test('passes if the database never pauses', () => {
    expect(found(60, undefined).answer).toBe('pass');
  });
});

describe('late sweeps are dropped', () => {
  test('schedule retries, event age and function retries fail in one finding', () => {
    const facts = healthy({
      functions: [fn({ id: relay.id, asyncRetryAttempts: 2 })],
      schedules: [sweep({ retryAttempts: 185, maxEventAgeSeconds: 86_400 })],
    });
    expect(messageOf(facts, 'sweep-retries', 'App/Relaybox/Sweep')).toMatchInlineSnapshot(`
      "  FAIL sweep-retries · App/Relaybox/Sweep
          EventBridge Scheduler retries up to 185 times. EventBridge Scheduler keeps an undelivered sweep for 1 day. Lambda retries App/Relaybox/Relay up to 2 times. Stale sweeps will pile up during an outage.
          Fix: set retryAttempts: 0 on the sweep's target, maxEventAge: Duration.seconds(60) on the sweep's target, retryAttempts: 0 on the function."
    `);
  });

  test('an infrequent sweep may wait as long as its interval', () => {
    const answer = (maxEventAgeSeconds: number) =>
      findingOf(
        healthy({ schedules: [sweep({ intervalSeconds: 900, maxEventAgeSeconds })] }),
        'sweep-retries',
        'App/Relaybox/Sweep',
      ).answer;
    expect([answer(900), answer(901)]).toEqual(['pass', 'fail']);
  });

  test('keeping throttled sweeps for hours is a warning', () => {
    const facts = healthy({ functions: [fn({ id: relay.id, asyncMaxEventAgeSeconds: 21_600 })] });
    const found = findingOf(facts, 'sweep-retries', 'App/Relaybox/Sweep');
    expect([found.answer, found.message, found.fix]).toEqual([
      'warning',
      expect.stringMatching(/App\/Relaybox\/Relay.*21600 s/),
      'set maxEventAge: Duration.seconds(60) on the function',
    ]);
  });

  test('an imported function is unknown', () => {
    const facts = healthy({ schedules: [sweep({ function: 'Elsewhere' })] });
    expect(findingOf(facts, 'sweep-retries', 'App/Relaybox/Sweep').answer).toBe('unknown');
  });
});
