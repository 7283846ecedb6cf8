import { createHmac } from 'node:crypto';
import { Kysely, PostgresDialect } from 'kysely';
import pg from 'pg';
import { afterAll, beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { inboxHandler, sqsConsumer, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: `
    CREATE TABLE orders (id text PRIMARY KEY, status text);
    CREATE TABLE invoices (order_id text, total int, message_id text);
    CREATE TABLE users (email text);
    CREATE TABLE shipments (order_id text);
    CREATE TABLE audit_log (message_id text, type text);
    CREATE TABLE ledger (payment_id text, cents int);
    CREATE TABLE reservations (order_id text CHECK (order_id <> 'sold-out'));
    CREATE TABLE old_outbox (id int, type text, aggregate_id text, payload jsonb, sent_at timestamptz)`,
});
const pool = new pg.Pool({ connectionString: box.url }).on('error', () => undefined);
beforeEach(() => box.reset().then(() => box.query('DELETE FROM orders; DELETE FROM invoices')));
afterAll(() => pool.end().then(() => box.close()));

test('the examples of publishing after a commit run', async () => {
  const folder = extract('../producing');
  await (await import(`${folder}/place-order.ts`)).handler({ orderId: 'a' }, box.context());
  await (await import(`${folder}/own-transaction.ts`)).placeOrder(pool, 'b');
  await (await import(`${folder}/with-middy.ts`)).handler({ orderId: 'c' }, box.context());
  expect(await box.added()).toMatchObject(['a', 'b', 'c'].map((orderId) => ({ payload: { orderId } })));
});

const block = (guide: string, name: string | number = 1) => import(`${extract(guide)}/${name}.ts`);

test.each([
  ['../start', 'functions/write-invoice', 'order.placed', 'invoices'],
  ['handle-once', 'shipments', 'order.placed', 'shipments'],
  ['handle-once', 'batch', 'order.placed', 'invoices'],
  ['handle-once', 'audit', 'order.placed', 'audit_log'],
  ['migrate', 'ledger', 'payment.made', 'ledger'],
])('%s: example %s writes one row for a message that arrives twice', async (guide, name, type, table) => {
  const { handler } = await block(guide, name);
  const payload = { orderId: 'a', total: 5, paymentId: 'p', cents: 5 };
  await box.deliver(handler, type, payload, { id: 'same' });
  await box.deliver(handler, type, payload, { id: 'same' });
  expect(await box.query(`SELECT FROM ${table}`)).toHaveLength(1);
});

test('a signed webhook that arrives three times is handled once, and an unsigned one never', async () => {
  vi.stubEnv('WEBHOOK_SECRET', 's');
  onTestFinished(() => void vi.unstubAllEnvs());
  const { handler } = await block('receive-foreign-events', 'webhook');
  const { handler: api } = await block('receive-foreign-events', 'webhook-api');
  const post = async (id: string, secret: string) => {
    const body = JSON.stringify({ id, type: 'payment.made', data: { cents: 7 } });
    const event = {
      version: '2.0',
      rawPath: '/webhooks/payments',
      rawQueryString: '',
      headers: {
        host: 'shop.example',
        'x-signature': createHmac('sha256', secret).update(body).digest('hex'),
      },
      requestContext: { domainName: 'shop.example', http: { method: 'POST' } },
      body,
    };
    return (await api(event, box.context())).statusCode;
  };
  const posts = [post('evt', 's'), post('evt', 's'), post('evt', 's'), post('other', 'wrong')];
  expect(await Promise.all(posts)).toEqual([204, 204, 204, 401]);
  await box.runUntilIdle({ handlers: [handler] });
  expect(await box.received()).toMatchObject([{ id: 'evt', outcome: 'processed' }]);
  expect(await box.query('DELETE FROM ledger WHERE cents = 7 RETURNING payment_id')).toEqual([
    { payment_id: 'evt' },
  ]);
});

test('the onFailed example announces a refused order', async () => {
  const { handler } = await block('handle-failures', 'reserve');
  await box.deliver(handler, 'order.placed', { orderId: 'sold-out' }, { attempt: 6 });
  expect(await box.added()).toMatchObject([{ messageType: 'order.refused' }]);
});

test('the examples of moving a backlog and keeping order run', async () => {
  const client = await pool.connect();
  onTestFinished(() => client.release());
  await client.query(`INSERT INTO old_outbox VALUES (1, 'order.placed', 'a', '{}')`);
  const { moveBatch } = await block('migrate', 'move-backlog');
  expect([await moveBatch(client), await moveBatch(client)]).toEqual([1, 0]);
  const { cancelOrder } = await block('keep-order', 'cancel-order');
  await withTransaction((tools) => cancelOrder(tools, 'a'), { context: box.context() });
  expect(await box.added()).toMatchObject([
    { messageType: 'order.placed', partitionKey: 'a' },
    { messageType: 'order.cancelled', partitionKey: 'a' },
  ]);
});

test('the examples of typed messages run', async () => {
  const folder = extract('type-your-messages');
  const { handler: invoice } = await import(`${folder}/invoice.ts`);
  const { messages } = await import(`${folder}/messages.ts`);
  const payments = inboxHandler(
    { 'payment.received': { handle: (_, { logger }) => logger.info('Paid') } },
    { messages },
  );
  const audit = sqsConsumer({ messages, consumer: 'audit' }, ({ messageType }, { logger }) => {
    if (messageType === 'invoice.created') logger.info('Invoiced');
  });
  await (await import(`${folder}/place-order.ts`)).handler({ orderId: 'a' }, box.context());
  await box.runUntilIdle({ handlers: [invoice], consumers: [audit] });
  await box.deliver(payments, 'payment.received', { cents: 1 });
  expect(box.logs.map(({ message }) => message)).toEqual(expect.arrayContaining(['Invoiced', 'Paid']));
});

test("the example of an ORM's own transaction runs", async () => {
  const { placeOrder } = await import(`${extract('use-an-orm')}/place-order.ts`);
  await placeOrder(new Kysely({ dialect: new PostgresDialect({ pool }) }), 'own');
  expect(await box.added()).toMatchObject([{ payload: { id: 'own' } }]);
  expect(await box.query('SELECT id FROM orders')).toEqual([{ id: 'own' }]);
});
