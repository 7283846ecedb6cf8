import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Deadline } from '../../shared/core/deadline.ts';
import { silent } from '../../shared/core/telemetry.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import type { NewMessage, OutgoingMessage } from '../../shared/message/message.ts';
import { maintain } from '../../shared/operations/maintain.ts';
import { runRelay } from '../../shared/outbox/relay.ts';
import { type RelayContext, type RelayOptions, relayDefaults } from '../../shared/outbox/relay-options.ts';
import { makeDestinations } from '../../shared/publish/destinations.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { engine } from '../support/engine/engine.ts';
import { operatingOn } from '../support/engine/operations.ts';
import type { EngineDatabase } from '../support/engine/test-engine.ts';
import { not, secondsFromNow } from '../support/engine/values.ts';
import { recorder } from '../support/recorder.ts';
import { until } from '../support/until.ts';

let db: EngineDatabase;
beforeEach(async () => {
  db = await engine.createDatabase();
});
afterEach(async () => {
  vi.useRealTimers();
  await db.drop();
});

/** A broker that accepts a call once `before` has returned. If that throws, the broker answers 500. */
function broker(before: (payloads: string[]) => unknown = () => undefined) {
  const arrived: string[] = [];
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1e6, ordered: true },
    prepare: (entry) => ({ entry, bytes: 100 }),
    async send(entries) {
      const payloads = entries.map(({ payload }) => payload);
      await before(payloads);
      arrived.push(...payloads);
      return entries.map(() => ({ kind: 'published' }));
    },
    classify: () => ({ kind: 'unavailable', reason: '500' }),
  };
  return { ...publisher, arrived };
}

function run(
  destinations: Record<string, Publisher>,
  options: Partial<RelayOptions> = {},
  context: Partial<RelayContext> = {},
) {
  return runRelay({
    store: db.outbox,
    destinations: new Map(Object.entries(destinations)),
    deadline: Deadline.in(60_000),
    signal: new AbortController().signal,
    telemetry: silent,
    options: { ...relayDefaults, ...options },
    ...context,
  });
}

const add = (count: number, fields: (n: number) => Partial<NewMessage> = () => ({})) =>
  db.add(
    Array.from({ length: count }, (_, n) => ({
      destination: 'orders',
      messageType: 't',
      payload: n,
      ...fields(n),
    })),
  );
const never = () => new Promise<never>(() => undefined);
const seconds = (wait: number) => ({ firstSeconds: wait, factor: 1, maxSeconds: wait });

describe('messages that the broker fails by its own fault, in front of good ones', () => {
  const fail = () => Promise.reject(new Error('500'));

  function expectInOrder(arrived: readonly string[]): void {
    for (const ofKey of Map.groupBy(arrived.map(Number), (n) => n % 20).values()) {
      expect(ofKey).toEqual(ofKey.toSorted((a, b) => a - b));
    }
  }

  /** Runs until the good messages have arrived, and counts the pauses that took. Each lasts 1 s by default. */
  async function deliver(good: number, poison: () => Promise<never>, options: Partial<RelayOptions> = {}) {
    const stop = new AbortController();
    const orders = broker((payloads) => {
      if (payloads.includes('"poison"')) return poison();
      return setImmediate(() => orders.arrived.length >= good && stop.abort());
    });
    const probes = vi.spyOn(db.outbox, 'takeProbe');
    await run(
      { orders },
      { mode: 'continuous', pollMs: 10, breaker: seconds(0), ...options },
      { signal: stop.signal },
    );
    expect(orders.arrived).toHaveLength(good);
    expect(await db.count('outbox', { state: 2, retry_count: 0 })).toBe(good);
    return { probes: probes.mock.calls.length, arrived: orders.arrived };
  }

  it.each([
    [200, 200],
    [2_000, 200],
    [200, 1],
  ])('%i of them cost %i good ones at most four probes', async (poison, good) => {
    await add(poison, () => ({ payload: 'poison' }));
    await add(good);
    expect((await deliver(good, fail, { retry: seconds(300) })).probes).toBeLessThanOrEqual(4);
  });

  it('use up their attempts while others pass, and every key stays in order', async () => {
    await add(400, (n) => ({ payload: 'poison', partitionKey: `bad ${n}`, maxRetries: 0 }));
    await add(5, (n) => ({ payload: 'behind poison', partitionKey: `bad ${n}` }));
    await add(200, (n) => ({ partitionKey: `good ${n % 20}` }));
    const { arrived } = await deliver(200, fail);
    expectInOrder(arrived);
    expect(arrived).not.toContain('"behind poison"');
    expect(await db.count('outbox', { state: 3 })).toBeGreaterThan(0);
  });

  it('let every key through in order if more of them follow the good ones', async () => {
    await add(600, (n) => (n >= 200 && n < 400 ? { partitionKey: `good ${n % 20}` } : { payload: 'poison' }));
    expectInOrder((await deliver(200, fail)).arrived);
  });

  it('cost four probes if a few good ones stand in the middle of them', async () => {
    await add(3_000, (n) => (Math.abs(n - 1_500) < 10 ? {} : { payload: 'poison' }));
    expect((await deliver(19, fail, { retry: seconds(300) })).probes).toBeLessThanOrEqual(4);
  });

  it('do not starve the good ones if they time out and are due again at once', async () => {
    await add(200, () => ({ payload: 'poison' }));
    await add(1_000);
    await deliver(1_000, never, { sendTimeoutMs: 200, retry: seconds(0) });
  });
});

describe('one destination does not hold up another', () => {
  it('while eight hang, in sends and in probes, a healthy one keeps publishing', async () => {
    const hang = Promise.withResolvers<void>();
    const hanging = Array.from({ length: 8 }, (_, n) => `hanging-${n}`);
    await add(8, (n) => ({ destination: `hanging-${n}` }));
    for (const destination of hanging.slice(4)) {
      await db.outbox.markUnavailable({ destination, reason: 'down', pauseSeconds: 0, tried: [] });
    }
    const orders = broker();
    const others = Object.fromEntries(hanging.map((name) => [name, broker(() => hang.promise)]));
    const running = run({ ...others, orders }, { sendTimeoutMs: 60_000, leaseMs: 60_000 });
    for (const total of [1, 2]) {
      await add(1);
      await until(
        () => orders.arrived.length,
        (count) => count === total,
      );
    }
    hang.resolve();
    expect(await running).toMatchObject({ settled: 10 });
  });

  it('one is reported as unknown unless a relay that knows it has run recently', async () => {
    const unknown = async () => {
      const telemetry = recorder();
      await maintain(db.maintenance, { deadline: Deadline.in(30_000), telemetry });
      const { findings } = await operatingOn(db).ask({ command: 'doctor' });
      const names = findings.flatMap(({ what }) => /^(\w+) is an unknown destination/.exec(what)?.[1] ?? []);
      expect(telemetry.counts.UnknownDestinations).toBe(names.length);
      return names.sort();
    };
    await run({ theirs: broker() });
    await add(2, (n) => ({ destination: n ? 'theirs' : 'typo' }));
    await run({ orders: broker() });
    expect(await unknown()).toEqual(['typo']);
    await db.update('lanes', { served_until_utc: secondsFromNow(-1) }, { destination: 'theirs' });
    expect(await unknown()).toEqual(['theirs', 'typo']);
    expect(await run({ theirs: broker() })).toMatchObject({ settled: 1 });
  });

  it('one with bad settings is unavailable, and says why', async () => {
    const bad = { type: 'sqs', url: 'https://sqs.eu-central-1.amazonaws.com/1/q.fifo', fifo: false } as const;
    const made = await makeDestinations({ bad }, { source: 'test' });
    await add(2, (n) => ({ destination: n ? 'bad' : 'orders' }));
    expect(await run({ ...Object.fromEntries(made), orders: broker() })).toMatchObject({ settled: 1 });
    const [lane] = await db.rows('lanes', { destination: 'bad' });
    expect(lane?.last_error).toContain('FIFO');
  });

  it('a bus of the new kind costs only its own destination, and says why', async () => {
    const bus = 'arn:aws:events:eu-central-1:111111111111:event-busv2/events/a';
    const { destinations } = readSettings({
      RELAYBOX_DATABASE_URL: 'postgres://127.0.0.1/unused',
      RELAYBOX_DESTINATIONS: JSON.stringify({ events: { type: 'eventbridge', bus } }),
    });
    const made = await makeDestinations(destinations, { source: 'test' });
    await add(2, (n) => ({ destination: n ? 'events' : 'orders' }));
    expect(await run({ ...Object.fromEntries(made), orders: broker() })).toMatchObject({ settled: 1 });
    const [lane] = await db.rows('lanes', { destination: 'events' });
    expect(lane?.last_error).toContain('Use a classic event bus');
    expect(await db.count('outbox', { destination: 'events', state: 0, retry_count: 0 })).toBe(1);
  });
});

describe('stopping', () => {
  it('on shutdown, calls in flight finish and are settled, and no new one starts', async () => {
    await add(50);
    const stop = new AbortController();
    const orders = broker(async () => {
      await sleep(1);
      stop.abort();
      await sleep(20);
    });
    const report = await run({ orders }, { parallelism: 2, buckets: 64 }, { signal: stop.signal });
    expect(report).toMatchObject({ settled: 20, workLeft: true });
    await run({ orders });
    expect(orders.arrived).toHaveLength(50);
  });

  it('the deadline ends every call to a silent broker, even one that ignores its signal', async () => {
    const destinations = {
      send: broker(never),
      verify: { ...broker(), verify: never },
      probe: { ...broker(), verify: never },
    };
    await add(3, (n) => ({ destination: Object.keys(destinations)[n] as string }));
    await db.outbox.markUnavailable({ destination: 'probe', reason: 'down', pauseSeconds: 0, tried: [] });
    const patient = { sendTimeoutMs: 3_600_000, leaseMs: 3_600_000 };
    expect(await run(destinations, patient, { deadline: Deadline.in(500) })).toMatchObject({
      settled: 0,
      workLeft: true,
    });
  });

  it('no call starts in the last two seconds of a lease', async () => {
    await add(2, () => ({ partitionKey: 'k' }));
    vi.useFakeTimers({ toFake: ['Date'] });
    const orders = broker(() => vi.advanceTimersByTime(relayDefaults.leaseMs - 1_999));
    const settle = vi.spyOn(db.outbox, 'settle');
    await run({ orders }, {}, { deadline: Deadline.in(600_000) });
    // The second message had to wait for a settle to extend the lease.
    expect(settle.mock.calls.map(([, { published }]) => published.length)).toEqual([1, 1]);
  });
});

it('messages behind a busy key, in every bucket, do not wait for its backlog', async () => {
  await add(600, (n) => ({ partitionKey: 'busy', payload: `busy ${n}` }));
  await add(640, (n) => ({ payload: `other ${n}` }));
  const orders = broker();
  await run({ orders }, { batchSize: 400, buckets: 64, afterSuccess: 'delete' });
  const busy = orders.arrived.filter((payload) => payload.includes('busy'));
  expect(busy.map((payload) => Number(/\d+/.exec(payload)))).toEqual([...Array(600).keys()]);
  expect(orders.arrived).toHaveLength(1_240);
  expect(orders.arrived.findLastIndex((payload) => payload.includes('other'))).toBeLessThan(640 + 100);
});

it('a loop is rejected and counted, and its key follows whichever onFailedKey is deployed', async () => {
  const [id] = await add(6, () => ({ partitionKey: 'k' }));
  await db.update('outbox', { headers: '{"relaybox-hops":"99999999999999999999"}' }, { id: id as string });
  const [orders, telemetry] = [broker(), recorder()];
  await run({ orders }, {}, { telemetry });
  expect([orders.arrived, telemetry.counts]).toMatchObject([[], { HopLimit: 1, Failed: 1 }]);
  expect(telemetry.lines).toEqual([expect.stringContaining('"event":"MessageFailed"')]);
  await run({ orders }, { onFailedKey: () => 'skip' });
  expect(orders.arrived).toEqual(['1', '2', '3', '4', '5']);
  await add(1, () => ({ partitionKey: 'k' }));
  expect(await run({ orders })).toMatchObject({ settled: 0 });
});

it('one message takes three statements before the send and six in all, and an empty sweep takes two', async () => {
  let log: string[] = [];
  const store = db.watchedOutbox(() => log.push('statement'));
  const orders = broker(() => log.push('send'));
  for (const _ of ['cold', 'warm']) {
    await add(1);
    log = [];
    await run({ orders }, {}, { store });
  }
  expect([log.indexOf('send'), log.length - 1]).toEqual([3, 6]);
  expect(await db.count('leases', { lock_token: not(null) })).toBe(0);
  log = [];
  await run({ orders }, {}, { store });
  expect(log).toHaveLength(2);
});
