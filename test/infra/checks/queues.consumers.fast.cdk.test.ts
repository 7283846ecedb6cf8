import { describe, expect, test } from 'vitest';
import { findingOf, messageOf } from '../../support/infra/finding-of.ts';
import {
  consumed,
  consumer,
  deadLetterQueue,
  fn,
  healthy,
  queue,
  source,
} from '../../support/infra/healthy.ts';

const producer = fn({ id: 'App/Own', role: 'producer', connections: 5, maxConcurrency: 2 });
/** A function with `grantProduce` and a queue of its own, which may be an sqsConsumer. */
const own = (over: Parameters<typeof consumed>[0] = {}) =>
  healthy({ functions: [producer], eventSources: [consumed({ function: producer.id, ...over })] });

describe('receipt retention', () => {
  test('fails within the redelivery window, and shows the calculation', () => {
    expect(
      messageOf(healthy({ receiptRetentionDays: 22 }), 'receipt-retention', consumer.id),
    ).toMatchInlineSnapshot(`
      "  FAIL receipt-retention · App/Relaybox/Emails
          Receipts are kept for 22 days, but a duplicate can still arrive after 4 days in App/Emails + 14 days in App/IncomingDead + 4 days after a redrive = 22 days. The message would then be handled twice.
          Fix: set maintenance: { receiptRetention: Duration.days(23) }, or shorten the queues' retention periods, which deletes their older messages."
    `);
  });

  test('passes with one more day', () => {
    const facts = healthy({ receiptRetentionDays: 23 });
    expect(findingOf(facts, 'receipt-retention', consumer.id).answer).toBe('pass');
  });

  test('only warns if the function may not be a consumer', () => {
    const found = findingOf({ ...own(), receiptRetentionDays: 22 }, 'receipt-retention', producer.id);
    expect([found.answer, found.message]).toEqual([
      'warning',
      expect.stringContaining('if this function is an sqsConsumer'),
    ]);
  });

  test.each([
    ["the queue's", { retentionSeconds: undefined }, 'addConsumer(…, { queueFacts: { retention'],
    [
      "the dead-letter queue's",
      { deadLetterQueue: deadLetterQueue({ retentionSeconds: undefined }) },
      'addConsumer(…, { queueFacts: { deadLetterQueue: { retention }',
    ],
  ])('is unknown without %s', (_, over, prop) => {
    const facts = healthy({ eventSources: [consumed({ queue: queue(over) })] });
    const found = findingOf(facts, 'receipt-retention', consumer.id);
    expect([found.answer, found.fix]).toEqual(['unknown', expect.stringContaining(prop)]);
  });
});

test.each([
  [100, 'give the queue a retentionPeriod of more than 360000 s, or lower maxReceiveCount'],
  [1_000, 'lower maxReceiveCount'],
])('%i receives that outlast the queue get only advice that SQS allows', (maxReceiveCount, fix) => {
  const slow = queue({ visibilitySeconds: 3_600, deadLetterQueue: deadLetterQueue({ maxReceiveCount }) });
  const facts = healthy({ eventSources: [consumed({ queue: slow })] });
  expect(findingOf(facts, 'receive-count', slow.id)).toMatchObject({ answer: 'fail', fix });
});

describe('partial batch responses', () => {
  test("fail if a consumer's event source ignores them", () => {
    const facts = healthy({ eventSources: [consumed({ reportsFailures: false })] });
    expect(messageOf(facts, 'batch-failures', consumer.id)).toMatchInlineSnapshot(`
      "  FAIL batch-failures · App/Relaybox/Emails
          The event source for App/Emails ignores partial batch responses. When sqsConsumer or createIngest reports a record as failed, Lambda deletes it anyway.
          Fix: set reportBatchItemFailures: true on the SqsEventSource, or use relaybox.addConsumer."
    `);
  });

  test('only warn if the function may not be a consumer', () => {
    expect(findingOf(own({ reportsFailures: false }), 'batch-failures', producer.id).answer).toBe('warning');
    expect(findingOf(own(), 'batch-failures', producer.id).answer).toBe('pass');
  });

  test('are unknown if the setting cannot be read', () => {
    expect(findingOf(own({ reportsFailures: undefined }), 'batch-failures', producer.id).answer).toBe(
      'unknown',
    );
  });
});

describe("a consumer's queue is checked like an inbox's", () => {
  test('a missing fact points to addConsumer', () => {
    const hidden = {
      id: 'App/Emails',
      visibilitySeconds: undefined,
      encryption: undefined,
      deadLetterQueue: deadLetterQueue({ maxReceiveCount: undefined, fifo: undefined }),
    };
    const facts = healthy({ eventSources: [consumed({ queue: queue(hidden) })] });
    for (const check of ['visibility', 'receive-count', 'dead-letter-queue', 'event-bus-key'] as const) {
      const found = findingOf(facts, check, 'App/Emails');
      expect([found.answer, found.fix], check).toEqual([
        'unknown',
        expect.stringContaining('relaybox.addConsumer(…, { queueFacts: {'),
      ]);
    }
  });

  test('a key that locks out EventBridge fails', () => {
    const over = { id: 'App/Emails', encryption: 'kms-managed', fedByEventBridge: true } as const;
    const facts = healthy({ eventSources: [consumed({ queue: queue(over) })] });
    expect(findingOf(facts, 'event-bus-key', 'App/Emails').answer).toBe('fail');
  });
});

describe('two functions on one queue', () => {
  test('fail, because each message reaches only one', () => {
    const facts = healthy({ eventSources: [source(), consumed({ queue: queue() })] });
    expect(messageOf(facts, 'handlers', 'App/Incoming')).toMatchInlineSnapshot(`
      "  FAIL handlers · App/Incoming
          2 functions read this queue: App/Relaybox/Ingest, App/Relaybox/Emails. Each message reaches only one of them.
          Fix: give each function its own queue, fed by the same rule or topic."
    `);
  });
});

describe('two consumers', () => {
  test('fail if they share a name', () => {
    const facts = healthy({
      consumers: [
        { function: 'App/A', consumer: '' },
        { function: 'App/B', consumer: '' },
      ],
    });
    expect(messageOf(facts, 'handlers', 'the default consumer')).toMatchInlineSnapshot(`
      "  FAIL handlers · the default consumer
          2 functions share this consumer name: App/A, App/B. If two of these functions receive the same message, the second skips it as a duplicate.
          Fix: give each function its own consumer name in addConsumer. If only one of them should handle each message, or your code sets their names, accept this finding instead. If the stack is already deployed, first read docs/guides/change-a-running-stack.md#name-a-consumer-or-a-source."
    `);
  });

  test.each([
    ['orders', 'fail'],
    [undefined, 'fail'],
    ['billing', 'pass'],
  ])('of one name, with the sources orders and %s: %s', (source, answer) => {
    const consumers = [
      { function: 'App/A', consumer: '', source: 'orders' },
      { function: 'App/B', consumer: '', source },
    ];
    expect(findingOf(healthy({ consumers }), 'handlers', 'the default consumer').answer).toBe(answer);
  });

  test('pass with different names', () => {
    const facts = healthy({
      consumers: [
        { function: 'App/A', consumer: 'emails' },
        { function: 'App/B', consumer: 'audit' },
      ],
    });
    expect(findingOf(facts, 'handlers', 'consumer audit').answer).toBe('pass');
  });
});
