/** A message keeps its tenant on its way through the outbox. */
import { afterAll, beforeEach, expect, test } from 'vitest';
import { Rejected } from '../../../shared/index.ts';
import type { OutgoingMessage } from '../../../shared/message/message.ts';
import type { Publisher } from '../../../shared/publish/publisher.ts';
import { operatingOn } from '../../support/engine/operations.ts';
import { createRelayWorld } from '../../support/engine/relay-world.ts';

const world = await createRelayWorld();
const { db } = world;
const { ask } = operatingOn(db);
const why = { by: 'test', reason: 'a test' };
const usual = { destination: 'own', messageType: 'order.placed', payload: {} };
const calls: OutgoingMessage[][] = [];
const publisher: Publisher<OutgoingMessage> = {
  limits: { entries: 10, callBytes: 1_000_000, ordered: false },
  prepare(entry) {
    if (entry.payload === '"bad"') throw new Rejected('a bad payload');
    return { entry, bytes: 1 };
  },
  async send(entries) {
    calls.push([...entries]);
    return entries.map(() => ({ kind: 'published' }));
  },
  classify: () => ({ kind: 'failed', reason: 'unknown' }),
};
world.destination('own', publisher as Publisher);
const relay = (options = {}) => world.relay({ mode: 'scheduled', ...options }).run();

beforeEach(async () => {
  calls.length = 0;
  await db.clear();
});
afterAll(() => world.stop());

test("a publisher gets a tenant's messages in one call, and no field for a message without one", async () => {
  await db.add([{ ...usual, tenant: 'a' }]);
  await db.add([{ ...usual, tenant: 'a' }, usual]);
  await relay();
  expect(calls).toMatchObject([[{ tenant: 'a' }, { tenant: 'a' }, {}]]);
  expect(calls[0]?.[2]).not.toHaveProperty('tenant');
});

test('a standard queue takes the tenant as its group', async () => {
  const queue = await world.queue('standard');
  await db.add([{ ...usual, destination: 'standard', tenant: 'Müller & Söhne' }]);
  await relay();
  expect(await world.sqs.records(queue)).toMatchObject([
    { messageAttributes: { 'relaybox-tenant': { stringValue: 'Müller & Söhne' } } },
  ]);
});

test('a requeue with another payload, a replay, the archive and an erasure keep it', async () => {
  const ids = await db.add([{ ...usual, payload: 'bad', tenant: 'a' }]);
  await relay();
  await ask({ command: 'requeue', ids, payload: '"good"', ...why });
  await relay();
  const copies = (await db.rows('outbox', { state: 2 })).map(({ id }) => id);
  await ask({ command: 'replay', ids: copies, ...why });
  await relay({ afterSuccess: 'archive' });
  await ask({ command: 'erase', ids: [...ids, ...copies], ...why });

  expect(calls.flat()).toMatchObject([{ tenant: 'a' }, { tenant: 'a', replay: 1 }]);
  const erased = [{ tenant: 'a', payload: '{}' }];
  expect([await db.rows('outbox'), await db.rows('archive')]).toMatchObject([erased, erased]);
});
