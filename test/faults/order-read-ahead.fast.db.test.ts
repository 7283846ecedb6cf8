import { afterEach, beforeEach, expect, it } from 'vitest';
import { silent } from '../../shared/core/telemetry.ts';
import type { OutgoingMessage } from '../../shared/message/message.ts';
import type { FullOutboxStore } from '../../shared/outbox/store/store.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { keysByBucket } from '../support/engine/outbox-harness.ts';
import { createRelayWorld, quick, type RelayWorld } from '../support/engine/relay-world.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { until } from '../support/until.ts';

let world: RelayWorld;
beforeEach(async () => {
  world = await createRelayWorld();
});
afterEach(() => world.stop());

it('a slow read does not let a new message overtake an unparked one of its key', async () => {
  const [key, other] = await twoKeysOfOneBucket();
  const message = (partitionKey: string, n: number) => ({
    destination: 'orders',
    messageType: 'order.changed',
    payload: n,
    partitionKey,
  });
  await world.db.add([message(key, 1), message(key, 2)]);

  const sent: string[] = [];
  let failing = true;
  let onFirst = async (): Promise<void> => undefined;
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1e6, ordered: true },
    prepare: (entry) => ({ entry, bytes: 100 }),
    async send(entries) {
      if (failing) return entries.map(() => ({ kind: 'failed', reason: 'not yet' }));
      if (entries.some((entry) => entry.payload === '1')) await onFirst();
      sent.push(...entries.filter((entry) => entry.partitionKey === key).map((entry) => entry.payload));
      return entries.map(() => ({ kind: 'published' }));
    },
    classify: (error) => ({ kind: 'failed', reason: String(error) }),
  };
  world.destination('orders', publisher as Publisher);
  const retry = { firstSeconds: 600, factor: 1, maxSeconds: 600 };
  const scheduled = { ...quick, retry, mode: 'scheduled' } as const;

  // The head fails and waits. The next read parks its follower.
  await world.relay(scheduled).run();
  await until(
    () => world.db.count('outbox', { payload: '2', parked: true }),
    (parked) => parked === 1,
  );
  failing = false;
  // A message of the other key moves the bucket's cursor past the follower…
  await world.db.add([message(other, 1)]);
  // …and while the head is on the wire, the key's third message is committed.
  onFirst = async () => {
    onFirst = async () => undefined;
    await world.db.add([message(key, 3)]);
  };
  await world.db.update('outbox', { next_attempt_at_utc: secondsFromNow(0) }, { retry_count: 1 });
  await world.relay(scheduled, silent, withSlowReadAhead).run();
  await world.relay(scheduled).run();
  expect(sent).toEqual(['1', '2', '3']);
});

it('a message that commits late is not overtaken by the next of its key, though its bucket has moved on', async () => {
  const [key, other] = await twoKeysOfOneBucket();
  const message = (partitionKey: string, n: number) => ({
    destination: 'orders',
    messageType: 'order.changed',
    payload: n,
    partitionKey,
  });
  const sent: string[] = [];
  const late = await world.db.begin();
  await late.add([message(key, 1)]);
  await world.db.add([1, 2, 3].map((n) => message(other, n)));
  world.destination('orders', {
    limits: { entries: 10, callBytes: 1e6, ordered: true },
    prepare: (entry) => ({ entry, bytes: 100 }),
    async send(entries) {
      for (const entry of entries as OutgoingMessage[]) {
        if (entry.partitionKey === key) sent.push(entry.payload);
        else if (entry.payload === '1') {
          // The key's writers serialise: its second message is added once the first has committed.
          await late.commit();
          await world.db.add([message(key, 2)]);
        }
      }
      return entries.map(() => ({ kind: 'published' }));
    },
    classify: (error) => ({ kind: 'failed', reason: String(error) }),
  });
  await world.relay({ ...quick, mode: 'scheduled', batchSize: 1 }).run();
  expect(sent).toEqual(['1', '2']);
});

/** As on a busy server, each later read starts only after the concurrent settle. */
function withSlowReadAhead(store: FullOutboxStore): FullOutboxStore {
  let reads = 0;
  let settled = (): void => undefined;
  const afterSettle = new Promise<void>((resolve) => {
    settled = resolve;
  });
  return new Proxy(store, {
    get(target, name) {
      if (name === 'read') {
        return async (...args: Parameters<FullOutboxStore['read']>) => {
          if (++reads === 2) {
            await Promise.race([afterSettle, new Promise((resolve) => setTimeout(resolve, 500))]);
          }
          return await target.read(...args);
        };
      }
      if (name === 'settle') {
        return async (...args: Parameters<FullOutboxStore['settle']>) => {
          const result = await target.settle(...args);
          settled();
          return result;
        };
      }
      const value = Reflect.get(target, name) as unknown;
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

async function twoKeysOfOneBucket(): Promise<[string, string]> {
  for (const [key, other] of (await keysByBucket(world.db, 'k', 200)).values()) {
    if (key !== undefined && other !== undefined) return [key, other];
  }
  throw new Error('of 200 keys no two are in one of 64 buckets');
}
