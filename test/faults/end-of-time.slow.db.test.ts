import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { seeded } from '../../local/demo/random.ts';
import type { OutgoingMessage } from '../../shared/message/message.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { stopClock } from '../support/clock.ts';
import { createRelayWorld, quick, type RelayWorld } from '../support/engine/relay-world.ts';
import { not } from '../support/engine/values.ts';

let skip: (ms: number) => void;
beforeEach(() => {
  skip = stopClock();
});

/** A healthy but slow broker that records what it was sent. Time passes only during its calls. */
function slowBroker(ms: () => number): { publisher: Publisher; sent: string[] } {
  const sent: string[] = [];
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1_000_000, ordered: true },
    prepare: (message) => ({ entry: message, bytes: message.payload.length }),
    async send(entries, { signal }) {
      skip(ms());
      signal.throwIfAborted();
      sent.push(...entries.map(({ id }) => id));
      return entries.map(() => ({ kind: 'published' }));
    },
    classify: () => ({ kind: 'unavailable', reason: 'never' }),
  };
  return { publisher: publisher as Publisher, sent };
}

describe('an invocation that ends during a call to a healthy broker', () => {
  let world: RelayWorld;
  beforeAll(async () => {
    world = await createRelayWorld();
  });
  afterAll(() => world.stop());

  const add = (count: number, maxRetries: number) =>
    world.db.add(
      Array.from({ length: count }, (_, n) => ({
        destination: 'orders',
        messageType: 'order.placed',
        payload: { n },
        maxRetries,
      })),
    );
  const options = { ...quick, mode: 'scheduled' as const, batchSize: 40, parallelism: 1 };
  const opened = () => world.db.count('lanes', { failures: not(0) });

  it('trips no breaker, uses no attempt, and reports work left until all is done', async () => {
    const random = seeded(1);
    const { publisher, sent } = slowBroker(() => 60 + random() * 60);
    world.destination('orders', publisher);
    await add(800, 0);
    const relay = world.relay(options);
    for (let invocations = 1; ; invocations++) {
      const { workLeft } = await relay.run(1_500);
      expect(await opened()).toBe(0);
      const states = await world.states();
      if (!workLeft && states[0] === undefined) break;
      expect({ workLeft, states }).toMatchObject({ workLeft: true });
      expect(invocations).toBeLessThan(60);
    }
    expect(await world.states()).toEqual({ 2: 800 });
    expect(new Set(sent).size).toBe(800);
  });

  it('keeps working if a batch takes most of a lease', async () => {
    const { publisher } = slowBroker(() => 7_000);
    world.destination('orders', publisher);
    await world.db.clear('outbox');
    await add(80, 0);
    const relay = world.relay({ ...options, leaseMs: 20_000, batchSize: 20 });
    expect(await relay.run(250_000)).toMatchObject({ settled: 80, workLeft: false });
  });

  it('does not blame the broker, even if every call is cut off', async () => {
    const { publisher } = slowBroker(() => 5_000);
    world.destination('orders', publisher);
    await world.db.clear('outbox');
    await add(1, 0);
    const relay = world.relay(options);
    for (let invocation = 0; invocation < 3; invocation++) {
      expect(await relay.run(700)).toMatchObject({ settled: 0, workLeft: true });
      expect([await opened(), await world.states()]).toEqual([0, { 0: 1 }]);
    }
    const { publisher: quicker } = slowBroker(() => 1);
    world.destination('orders', quicker);
    expect(await relay.run(5_000)).toMatchObject({ settled: 1 });
  });
});
