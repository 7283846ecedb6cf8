import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { testRelaybox } from 'relaybox/testing';
import { handler as charge } from '../billing/charge.ts';
import { handler as placeOrder } from '../orders/place-order.ts';
import { handler as recordPayment } from '../orders/record-payment.ts';
import { messages } from '../shared/messages.ts';

const tables = { schema: 'relaybox' };
const orders = await testRelaybox({ messages, tables, migrations: 'orders/drizzle', logins: true });
const billing = await testRelaybox({ messages, tables, migrations: 'billing/drizzle', logins: true });

after(() => Promise.all([orders.close(), billing.close()]));

test('an order is announced, and is paid once billing answers', async () => {
  const order = { orderId: 'A1', cents: 500, card: 'good' };
  await placeOrder({ body: JSON.stringify(order) }, orders.context());
  assert.deepEqual((await orders.added('order.placed'))[0]?.payload, order);
  await orders.deliver(recordPayment, 'invoice.created', { orderId: 'A1' });
  assert.deepEqual(await orders.query('SELECT status FROM orders'), [{ status: 'paid' }]);
});

test('an order that fails once and arrives twice gets one invoice', async () => {
  const order = { orderId: 'A2', cents: 500, card: 'flaky' };
  assert.equal((await billing.deliver(charge, 'order.placed', order, { id: 'm1' })).outcome, 'retrying');
  await billing.advance('1m');
  await billing.runUntilIdle({ handlers: [charge] });
  assert.equal((await billing.deliver(charge, 'order.placed', order, { id: 'm1' })).outcome, 'duplicate');
  assert.deepEqual(await billing.query('SELECT order_id FROM invoices'), [{ order_id: 'A2' }]);
});

test('an expired card is refused', async () => {
  await billing.deliver(charge, 'order.placed', { orderId: 'A3', cents: 500, card: 'expired' });
  await billing.runUntilIdle({ handlers: [charge] });
  assert.deepEqual((await billing.added('payment.refused'))[0]?.payload, { orderId: 'A3' });
});
