import { afterAll, expect, test } from 'vitest';
import type { FullOutboxStore } from '../../../shared/outbox/store/store.ts';
import { createRelayWorld } from '../../support/engine/relay-world.ts';

const world = await createRelayWorld();
afterAll(() => world.stop());

test('a relay that another’s lease kept out asks for a wake, even if that lease has ended by its last look', async () => {
  await world.queue('orders');
  await world.db.add([{ destination: 'orders', messageType: 'order.placed', payload: {} }]);
  const buckets = Array.from({ length: 64 }, (_, bucket) => bucket);
  const besideAnOperator = (store: FullOutboxStore): FullOutboxStore => ({
    ...store,
    async lease(request) {
      const theirs = await world.db.outbox.lease({ ...request, limit: 64, buckets });
      const ours = await store.lease(request);
      if (theirs) await world.db.outbox.release(theirs);
      return ours;
    },
  });

  const report = await world.relay({ leaseMs: 30_000 }, undefined, besideAnOperator).run();

  expect(report).toEqual({ settled: 0, workLeft: false, nextDueSeconds: 30 });
});
