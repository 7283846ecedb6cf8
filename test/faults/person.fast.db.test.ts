import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { operate } from '../../shared/operations/operate.ts';
import { createRelayWorld, type RelayWorld } from '../support/engine/relay-world.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { LONG_MS } from '../support/patience.ts';

let world: RelayWorld;
beforeEach(async () => {
  world = await createRelayWorld();
});
afterEach(() => world.stop());

const message = (n: number) => ({ destination: 'orders', messageType: 'order.placed', payload: { n } });

/** Lets the first call to the broker hang until told. */
function holdFirstCall() {
  let letGo: () => void = () => undefined;
  let hit: () => void = () => undefined;
  const until = new Promise<'go on'>((resolve) => {
    letGo = () => resolve('go on');
  });
  const held = new Promise<void>((resolve) => {
    hit = resolve;
  });
  world.gate.inject({
    fault: { kind: 'hold', when: 'before', until: () => until },
    times: 1,
    onHit: () => hit(),
  });
  return { held, letGo };
}

describe("an operator's decision", () => {
  it("a pause set while a batch is in flight survives that batch's success", async () => {
    const queue = await world.queue('orders');
    await world.db.add(Array.from({ length: 30 }, (_, n) => message(n)));
    const wire = holdFirstCall();
    const relay = world.relay({ batchSize: 10, parallelism: 1 });
    const running = relay.run();
    await wire.held;
    await operate(world.db.operations, {
      command: 'pause',
      destination: 'orders',
      by: 'ann',
      reason: 'deploy',
    });
    wire.letGo();
    await running;
    // What had been read by then may still go; nothing new is read.
    const afterPause = (await world.states())[2] ?? 0;
    expect(afterPause).toBeGreaterThanOrEqual(10);
    expect(afterPause).toBeLessThanOrEqual(20);
    expect(await relay.run()).toMatchObject({ settled: 0 });
    const columns = ['paused_by', 'paused_reason'] as const;
    expect(await world.db.rows('lanes', {}, { columns })).toEqual([
      { paused_by: 'ann', paused_reason: 'deploy' },
    ]);
    expect((await world.sqs.depth(queue)).ready).toBe(afterPause);
  });

  it('discarding a message in flight is not undone by its settle', async () => {
    await world.queue('orders');
    const [id] = await world.db.add([message(1)]);
    const wire = holdFirstCall();
    const relay = world.relay();
    const running = relay.run();
    await wire.held;
    // The operator takes over the expired lease, because every write to an unfinished row needs it.
    const [place] = await world.db.rows('outbox', { id: id as string }, { columns: ['bucket'] });
    const bucket = Number(place?.bucket);
    await world.db.update('leases', { locked_until_utc: secondsFromNow(-1) }, { bucket });
    const lease = await relay.store.lease({
      destination: 'orders',
      limit: 1,
      leaseMs: LONG_MS,
      buckets: [bucket],
    });
    expect(lease).toBeDefined();
    const discarded = { state: 4, processed_at_utc: secondsFromNow(0), last_error: 'by ann' };
    await world.db.update('outbox', discarded, { id: id as string, state: 0 });
    wire.letGo();
    await running;
    const columns = ['state', 'last_error'] as const;
    expect(await world.db.rows('outbox', {}, { columns })).toEqual([{ state: 4, last_error: 'by ann' }]);
  });
});
