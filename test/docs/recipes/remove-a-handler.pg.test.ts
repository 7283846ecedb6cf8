import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import { Rejected } from '../../../shared/index.ts';
import { inboxHandler, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { runCommands } from '../../support/recipes.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: 'CREATE TABLE shipments (order_id text)',
});
afterAll(() => box.close());

const onlyShipped = inboxHandler({ messageType: 'order.shipped' }, () => {});
const outcomes = async (type?: string) => (await box.received(type)).map(({ outcome }) => outcome);

beforeEach(async () => {
  await box.reset();
  const rated = { source: 'test', id: 'rated', messageType: 'order.rated', payload: 5, partitionKey: 'a' };
  await withTransaction(({ inbox }) => inbox.add(rated), { context: box.context() });
  await box.deliver(onlyShipped, 'order.shipped', { orderId: 'a' }, { source: 'test', partitionKey: 'a' });
});

test('a type without a handler holds up its key, until the empty handler takes it', async () => {
  expect(await outcomes()).toEqual(['waiting', 'waiting']);
  const handler = inboxHandler({
    'order.shipped': { handle: (_, { tx }) => tx.query("INSERT INTO shipments VALUES ('a')") },
    'order.rated': { raw: true, handle: () => {} },
  });
  await box.runUntilIdle({ handlers: [handler] });
  expect(await outcomes()).toEqual(['processed', 'processed']);
  expect(await box.query('SELECT order_id FROM shipments')).toEqual([{ order_id: 'a' }]);
});

test('discarding its pending and Failed messages frees their keys', async () => {
  const rejecting = inboxHandler({ messageType: 'order.rated' }, () => Promise.reject(new Rejected('no')));
  const key = { source: 'test', partitionKey: 'b' };
  await box.runUntilIdle({ handlers: [rejecting] });
  await withTransaction(
    ({ inbox }) => inbox.add({ ...key, id: 'b', messageType: 'order.rated', payload: 5 }),
    {
      context: box.context(),
    },
  );
  await box.deliver(onlyShipped, 'order.shipped', {}, key);
  expect(await outcomes()).toEqual(['failed', 'waiting', 'waiting', 'waiting']);

  const runs = await runCommands('change-a-message#If the messages keep coming', '--yes', '--url', box.url);
  expect(runs).toMatchObject([{ code: 0, stdout: expect.stringMatching(/^2 discarded\n/) }]);
  await box.runUntilIdle({ handlers: [onlyShipped] });
  expect(await outcomes('order.shipped')).toEqual(['processed', 'processed']);
});
