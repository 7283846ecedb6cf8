import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import { type Message, Rejected } from '../../../shared/index.ts';
import { inboxHandler, sqsConsumer, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => box.close());

const seen: unknown[] = [];
async function handle({ tenant, payload }: Message, { outbox }) {
  seen.push(tenant);
  if (payload === 'bad') throw new Rejected('a bad payload');
  await outbox.add({ destination: 'erp', messageType: 'billed', payload: {} });
}
const handler = inboxHandler({ messageType: 'placed' }, handle);
const consumer = sqsConsumer({ consumer: 'email', messageTypes: ['placed'] }, handle);

beforeEach(async () => {
  seen.length = 0;
  await box.reset();
});

test('a tenant reaches a handler and a consumer, and what they add does not inherit it', async () => {
  const placed = { destination: 'erp', messageType: 'placed', tenant: 'a', payload: {} };
  await withTransaction(({ outbox }) => outbox.add(placed), { context: box.context() });
  await box.runUntilIdle({ handlers: [handler], consumers: [consumer] });
  expect(seen).toEqual(['a', 'a']);
  expect((await box.added()).map(({ tenant }) => tenant)).toEqual(['a', undefined, undefined]);
  expect(await box.received()).toMatchObject([{ tenant: 'a' }]);
});

test('deliver takes a tenant, and its result and failed show it', async () => {
  for (const target of [handler, consumer])
    expect(await box.deliver(target, 'placed', 'bad', { tenant: 'a' })).toMatchObject({ tenant: 'a' });
  expect(seen).toEqual(['a', 'a']);
  expect(await box.failed()).toMatchObject([{ tenant: 'a' }]);
});

test("deliver shows that another tenant's id is Failed, and no duplicate", async () => {
  const outcomes: string[] = [];
  for (const tenant of ['a', 'a', 'b'])
    outcomes.push((await box.deliver(handler, 'placed', {}, { id: '1', tenant })).outcome);
  expect(outcomes).toEqual(['processed', 'duplicate', 'failed']);
});
