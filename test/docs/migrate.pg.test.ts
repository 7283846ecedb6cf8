/** The recipes of "Migrate to Relaybox". test/localstack/adoption.test.ts follows its steps in a running system. */
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { afterAll, beforeEach, expect, inject, onTestFinished, test } from 'vitest';
import { eventBridgeEvent, snsEvent, testMessage, testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: `
    CREATE TABLE invoices (order_id text);
    CREATE TABLE old_outbox (id int, type text, aggregate_id int, payload jsonb, sent_at timestamptz)`,
});
beforeEach(() => box.reset());
afterAll(() => box.close());

const block = (name: string) => import(`${extract('migrate')}/${name}.ts`);

test('moving a backlog takes only the unsent rows, and keeps the history', async () => {
  await box.query(`INSERT INTO old_outbox
    SELECT n, 'x', n, '{}', CASE WHEN n < 4 THEN now() END FROM generate_series(1, 4) n`);
  const client = new pg.Client(box.url);
  await client.connect();
  onTestFinished(() => client.end());
  const { moveBatch } = await block('move-backlog');

  expect([await moveBatch(client), await moveBatch(client)]).toEqual([1, 0]);
  expect(await box.added()).toMatchObject([{ partitionKey: '4' }]);
  expect(await box.query('SELECT FROM old_outbox')).toHaveLength(4);
});

test('the consumer writes one invoice for an order, whichever version and broker sent its messages', async () => {
  const { handler } = await block('invoicing');
  const order = { orderId: 'a', region: 'eu' };
  const direct = (body: unknown) => ({ Records: [{ messageId: randomUUID(), body: JSON.stringify(body) }] });
  const event = {
    version: '0',
    id: randomUUID(),
    source: 'shop',
    'detail-type': 'OrderPlaced',
    detail: order,
  };
  const relayed = testMessage({ messageType: 'OrderPlaced', payload: order });
  const plain = { format: 'plain' } as const;

  for (const delivery of [
    direct(order),
    direct(event),
    snsEvent(relayed, plain),
    eventBridgeEvent(relayed, plain),
  ])
    expect(await handler(delivery, box.context())).toEqual({ batchItemFailures: [] });
  expect(await box.query('SELECT order_id FROM invoices')).toEqual([{ order_id: 'a' }]);
});
