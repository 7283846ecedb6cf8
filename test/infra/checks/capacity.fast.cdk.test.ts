import { describe, expect, test } from 'vitest';
import { findingOf, messageOf } from '../../support/infra/finding-of.ts';
import { databaseIn, findings } from '../../support/infra/findings.ts';
import {
  deadLetterQueue,
  fn,
  handler,
  healthy,
  queue,
  relay,
  source,
  sweep,
  wakeSource,
} from '../../support/infra/healthy.ts';

const database = {
  id: 'App/Database',
  maxConnections: 84,
  otherConnections: 0,
  pausesAfterSeconds: undefined,
  credentials: 'secret',
} as const;
const ingest = 'App/Relaybox/Ingest';

describe('the connection budget', () => {
  test('fails when exceeded, and shows the calculation', () => {
    const facts = healthy({
      database: { ...database, otherConnections: 40 },
      eventSources: [wakeSource, source({ maxConcurrency: 10 })],
    });
    expect(messageOf(facts, 'connections', 'App/Database')).toMatchInlineSnapshot(`
      "  FAIL connections · App/Database
          The functions and other applications may open up to 76 connections (App/Relaybox/Relay: 3 × 2 = 6; App/Relaybox/Ingest: 10 × 2 = 20; App/Relaybox/OrderPlaced: 1 × 5 = 5; App/Relaybox/Emails: 1 × 5 = 5; other applications: 40). That is more than 67, which is 80% of the database's limit of 84.
          Fix: start with App/Relaybox/Ingest: lower maxConcurrency. Alternatively, use a database that allows 95 connections. If many function instances are idle most of the time, use an RDS Proxy (Database.fromProxy)."
    `);
  });

  test.each([{ proxy: true }, { hostname: 'app.proxy-c1.eu-west-1.rds.amazonaws.com' }])(
    'advises no proxy for a database that is one: %o',
    (options) => {
      const found = findings((stack) => ({ database: databaseIn(stack, { ...options, maxConnections: 5 }) }));
      expect(found.join()).toContain('if the proxy accepts');
      expect(found.join()).not.toContain('use an RDS Proxy');
    },
  );

  test("is 80 % of the server's limit", () => {
    const at = (maxConnections: number) =>
      findingOf(healthy({ database: { ...database, maxConnections } }), 'connections', 'App/Database');
    // Relay (2 + 1 sweep) × 2, ingest 2 × 2, handler 1 × 5, consumer 2 × 5.
    expect(at(32).message).toContain('up to 25 connections');
    expect([at(31).answer, at(32).answer]).toEqual(['fail', 'pass']);
  });

  test('counts overlapping sweeps', () => {
    const facts = healthy({
      functions: [{ ...relay, timeoutSeconds: 150 }],
      schedules: [sweep()],
      eventSources: [],
    });
    expect(findingOf(facts, 'connections', 'App/Database').message).toContain('Relay: 3 × 2 = 6');
  });

  test("uses the account's concurrency for an unlimited function", () => {
    const facts = healthy({ eventSources: [source({ maxConcurrency: 'none' })] });
    const found = findingOf(facts, 'connections', 'App/Database');
    expect(found.answer).toBe('fail');
    expect(found.message).toContain('Ingest: 1000 (no limit) × 2 = 2000');
  });

  test('caps a function at its reserved concurrency', () => {
    const facts = healthy({
      functions: [fn({ reservedConcurrency: 4 })],
      eventSources: [source({ maxConcurrency: 'none' })],
      schedules: [],
    });
    expect(findingOf(facts, 'connections', 'App/Database').message).toContain('Ingest: 4 × 2 = 8');
  });

  test('states the required limit if the real one is unknown', () => {
    const facts = healthy({ database: { ...database, maxConnections: undefined } });
    expect(messageOf(facts, 'connections', 'App/Database')).toMatchInlineSnapshot(`
      "  UNKNOWN connections · App/Database
          Could not determine the database's connection limit, which must be at least 32. The functions may open up to 25 connections (App/Relaybox/Relay: 3 × 2 = 6; App/Relaybox/Ingest: 2 × 2 = 4; App/Relaybox/OrderPlaced: 1 × 5 = 5; App/Relaybox/Emails: 2 × 5 = 10).
          Fix: call Database.from…(…, { maxConnections })."
    `);
  });

  test('reports a producer without a limit as unknown, and counts the rest', () => {
    const producer = fn({ id: 'App/PlaceOrder', role: 'producer' });
    const facts = healthy({ functions: [relay, producer] });
    expect(messageOf(facts, 'connections', 'App/PlaceOrder')).toMatchInlineSnapshot(`
      "  UNKNOWN connections · App/PlaceOrder
          Could not determine the function's concurrency, so this check does not count its connections.
          Fix: pass expectedConcurrency to addProducer, or call relaybox.grantProduce(fn, { maxConcurrency, connections }) for a function that you define."
    `);
    expect(findingOf(facts, 'connections', 'App/Database').message).toContain('The functions counted here');
  });

  test('counts a producer with a declared limit', () => {
    const producer = fn({ id: 'App/PlaceOrder', role: 'producer', maxConcurrency: 100 });
    const facts = healthy({ functions: [relay, producer] });
    const found = findingOf(facts, 'connections', 'App/Database');
    expect(found.answer).toBe('fail');
    expect(found.fix).toContain('start with App/PlaceOrder');
  });
});

describe('throttling does not use up receives', () => {
  test('a receive count below five fails', () => {
    const facts = healthy({
      eventSources: [source({ queue: queue({ deadLetterQueue: deadLetterQueue({ maxReceiveCount: 3 }) }) })],
    });
    expect(messageOf(facts, 'receive-count', 'App/Incoming')).toMatchInlineSnapshot(`
      "  FAIL receive-count · App/Incoming
          maxReceiveCount is 3, less than 5. Throttled deliveries increase the receive count, so a burst of traffic moves healthy messages to App/IncomingDead.
          Fix: set maxReceiveCount: 481, and give the queue retentionPeriod: Duration.days(7)."
    `);
  });

  test('a missing dead-letter queue fails', () => {
    const facts = healthy({ eventSources: [source({ queue: queue({ deadLetterQueue: 'none' }) })] });
    expect(findingOf(facts, 'receive-count', 'App/Incoming').answer).toBe('fail');
  });

  test("an imported queue's count is unknown", () => {
    const facts = healthy({ eventSources: [source({ queue: queue({ deadLetterQueue: undefined }) })] });
    const found = findingOf(facts, 'receive-count', 'App/Incoming');
    expect([found.answer, found.fix]).toEqual([
      'unknown',
      'set inboxes: [{ …, queueFacts: { deadLetterQueue: { maxReceiveCount } } }]',
    ]);
  });
});

describe('reserved concurrency', () => {
  test("fails below the event source's limit", () => {
    const facts = healthy({
      functions: [fn({ reservedConcurrency: 5 })],
      eventSources: [source({ maxConcurrency: 10 })],
    });
    expect(messageOf(facts, 'reserved-concurrency', ingest)).toMatchInlineSnapshot(`
      "  FAIL reserved-concurrency · App/Relaybox/Ingest
          The function reserves 5 instances, but its event sources can request up to 10. Throttled deliveries increase the receive count.
          Fix: reserve at least 10 instances, lower maxConcurrency (the minimum is 2), or remove the reservation."
    `);
  });

  test('always fails at one', () => {
    const facts = healthy({ functions: [fn({ reservedConcurrency: 1 })] });
    expect(findingOf(facts, 'reserved-concurrency', ingest).fix).toContain('the minimum is 2');
  });

  test('fails if an event source has no limit', () => {
    const facts = healthy({
      functions: [fn({ reservedConcurrency: 10 })],
      eventSources: [source({ maxConcurrency: 'none' })],
    });
    const found = findingOf(facts, 'reserved-concurrency', ingest);
    expect([found.answer, found.fix]).toEqual([
      'fail',
      'set maxConcurrency: 10 on the event source, or remove the reservation',
    ]);
  });

  test('warns if it leaves no room for the sweep', () => {
    const answer = (reservedConcurrency: number) =>
      findingOf(healthy({ functions: [{ ...relay, reservedConcurrency }] }), 'reserved-concurrency', relay.id)
        .answer;
    expect([answer(1), answer(2), answer(3)]).toEqual(['fail', 'warning', 'pass']);
  });

  test('is unknown if either figure is unknown', () => {
    const reserved = healthy({ functions: [fn({ reservedConcurrency: undefined })] });
    const limit = healthy({
      functions: [fn({ reservedConcurrency: 5 })],
      eventSources: [source({ maxConcurrency: undefined })],
    });
    expect(findingOf(reserved, 'reserved-concurrency', ingest).answer).toBe('unknown');
    expect(findingOf(limit, 'reserved-concurrency', ingest).answer).toBe('unknown');
  });

  test('is not checked without an event source', () => {
    expect(() => findingOf(healthy(), 'reserved-concurrency', handler.id)).toThrow('0 findings');
  });
});
