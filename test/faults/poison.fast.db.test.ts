import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { OutgoingMessage } from '../../shared/message/message.ts';
import { classifyEntry, classifyError } from '../../shared/publish/classify.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { createRelayWorld, quick, type RelayWorld } from '../support/engine/relay-world.ts';
import { not } from '../support/engine/values.ts';
import { recorder } from '../support/recorder.ts';
import { until } from '../support/until.ts';

let world: RelayWorld;
beforeEach(async () => {
  world = await createRelayWorld();
});
afterEach(() => world.stop());

/** A broker that fails the entries with one payload as its own fault, and accepts the rest. */
function entriesFail(payload: string, arrived: unknown[]): Publisher {
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1_000_000, ordered: false },
    prepare: (entry) => ({ entry, bytes: 100 }),
    send: async (entries) =>
      entries.map((entry) => {
        if (entry.payload === payload) return classifyEntry('InternalError', 'unknown', false, 'queue');
        arrived.push(entry.payload);
        return { kind: 'published' };
      }),
    classify: (error) => classifyError(error, 'queue'),
  };
  return publisher as Publisher;
}

const message = (payload: unknown, more: { maxRetries?: number; partitionKey?: string } = {}) => ({
  destination: 'orders',
  messageType: 'order.placed',
  payload,
  ...more,
});

describe('a message that makes the broker answer 500 each time', () => {
  it('among good ones: the lane reopens, the good ones arrive, the message ends Failed', async () => {
    const queue = await world.queue('orders');
    world.gate.inject({
      fault: { kind: 'status', status: 500 },
      match: (request) => request.body.includes('poison'),
    });
    const good = Array.from({ length: 25 }, (_, n) => message({ n }));
    const [poison] = await world.db.add([message('poison', { maxRetries: 2 }), ...good]);
    const relay = world.relay(quick);
    const running = relay.run();
    await until(
      () => world.states(),
      (states) => states[2] === 25,
    );
    // Each attempt counts only if other messages pass, so keep them coming.
    const more = setInterval(() => void world.db.add([message('more')]).catch(() => undefined), 100);
    try {
      await until(
        () => world.db.count('outbox', { id: poison as string, state: 3 }),
        (failed) => failed === 1,
        20_000,
      );
    } finally {
      clearInterval(more);
    }
    await until(
      () => world.states(),
      (states) => states[0] === undefined && states[3] === 1,
    );
    relay.abort();
    await running;
    const [lane] = await world.db.rows('lanes');
    expect(lane?.failures ?? 0).toBe(0);
    expect(lane?.unavailable_until_utc ?? null).toBeNull();
    const bodies = await world.sqs.bodies(queue);
    expect(bodies).not.toContain('"poison"');
    expect(bodies.filter((body) => body.includes('"n"'))).toHaveLength(25);
  });

  it('the same holds if the broker fails only that entry of the batch', async () => {
    const arrived: unknown[] = [];
    world.destination('orders', entriesFail('"poison"', arrived));
    const good = Array.from({ length: 25 }, (_, n) => message({ n }));
    const [poison] = await world.db.add([message('poison', { maxRetries: 2 }), ...good]);
    const relay = world.relay(quick);
    const running = relay.run();
    const more = setInterval(() => void world.db.add([message('more')]).catch(() => undefined), 100);
    try {
      await until(
        () => world.db.count('outbox', { id: poison as string, state: 3 }),
        (failed) => failed === 1,
        20_000,
      );
    } finally {
      clearInterval(more);
    }
    await until(
      () => world.states(),
      (states) => states[0] === undefined && states[3] === 1,
    );
    relay.abort();
    await running;
    expect(arrived.filter((payload) => String(payload).includes('"n"'))).toHaveLength(25);
    expect(await world.db.count('outbox', { retry_count: not(0), state: 2 })).toBe(0);
  });

  it('more of them than a lane remembers do not hold up later messages', async () => {
    const arrived: unknown[] = [];
    world.destination('orders', entriesFail('"poison"', arrived));
    await world.db.add(Array.from({ length: 40 }, () => message('poison')));
    await world.db.add(Array.from({ length: 40 }, (_, n) => message({ n })));
    const relay = world.relay({
      ...quick,
      retry: { firstSeconds: 60, factor: 1, maxSeconds: 60 },
      breaker: { firstSeconds: 0.05, factor: 2, maxSeconds: 0.2 },
    });
    const running = relay.run();
    await until(
      () => arrived.length,
      (count) => count === 40,
      40_000,
    );
    relay.abort();
    await running;
  });

  it('uses no attempt if it is alone in its lane, because the broker may be at fault', async () => {
    await world.queue('orders');
    world.gate.inject({ fault: { kind: 'status', status: 500 } });
    const [id] = await world.db.add([message('poison', { maxRetries: 0 })]);
    const relay = world.relay(quick);
    const running = relay.run();
    await until(
      () => world.db.rows('lanes'),
      ([lane]) => Number(lane?.failures) >= 3,
    );
    relay.abort();
    await running;
    const columns = ['state', 'retry_count'] as const;
    const rows = await world.db.rows('outbox', { id: id as string }, { columns });
    expect(rows).toEqual([{ state: 0, retry_count: 0 }]);
  });
});

describe('no head-of-line blocking', () => {
  it('a destination that nothing maps waits, visibly, and costs the others nothing', async () => {
    await world.queue('orders');
    await world.db.add([{ ...message(1), destination: 'nowhere' }, message(2)]);
    const telemetry = recorder();
    const report = await world.relay({ ...quick, mode: 'scheduled' }, telemetry).run();
    expect(report).toEqual({ settled: 1, workLeft: false, nextDueSeconds: undefined });
    expect(await world.states()).toEqual({ 0: 1, 2: 1 });
    expect([telemetry.counts.SkippedDestinations, telemetry.lines]).toEqual([
      1,
      [expect.stringContaining('nowhere')],
    ]);
    // The lane is untouched, so a relay that knows the destination can start at once.
    expect(await world.db.count('lanes', { destination: 'nowhere' })).toBe(0);
    const queue = await world.queue('nowhere');
    const relay = world.relay(quick);
    const running = relay.run();
    await until(
      () => world.sqs.depth(queue),
      (depth) => depth.ready === 1,
    );
    relay.abort();
    await running;
  });

  it('an oversized row from another program ends Failed, and the rest of its batch is sent', async () => {
    await world.queue('orders');
    const ids = await world.db.add([message(1), message(2), message(3)]);
    await world.db.update('outbox', { payload: 'x'.repeat(1_100_000) }, { id: ids[1] as string });
    await world.relay({ ...quick, mode: 'scheduled' }).run();
    expect(await world.states()).toEqual({ 2: 2, 3: 1 });
    const [failed] = await world.db.rows('outbox', { state: 3 });
    expect(failed?.last_error).toMatch(/1,?048,?576/);
  });

  it('a dead destination does not hold up a living one', async () => {
    const alive = await world.queue('alive');
    await world.queue('dead');
    world.gate.inject({ fault: { kind: 'reset' }, match: (request) => request.body.includes('/dead') });
    await world.db.add([
      ...Array.from({ length: 500 }, (_, n) => ({ ...message(n), destination: 'dead' })),
      ...Array.from({ length: 20 }, (_, n) => ({ ...message(n), destination: 'alive' })),
    ]);
    await world.relay({ ...quick, mode: 'scheduled' }).run();
    expect((await world.sqs.depth(alive)).ready).toBe(20);
    expect(await world.states()).toEqual({ 0: 500, 2: 20 });
  });
});
