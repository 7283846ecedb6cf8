import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { testRelaybox } from 'relaybox/testing';
import { handler as email } from '../functions/email.ts';
import { handler as invoice } from '../functions/invoice.ts';
import { handler as placeOrder } from '../functions/place-order.ts';
import { handler as reserve } from '../functions/reserve.ts';
import { handler as ship } from '../functions/ship.ts';
import { messages } from '../messages.ts';

const box = await testRelaybox({ messages, migrations: 'db', tables: { schema: 'relaybox' } });
const order = { orderId: 'A1', sku: 'tea', cents: 500 };
const routes = {
  handlers: [reserve, invoice, ship],
  consumers: [{ handler: email, destinations: ['events'] }],
};

after(() => box.close());
beforeEach(async () => {
  await box.reset();
  await box.query('TRUNCATE orders, invoices, emails');
});

test('an order is invoiced and shipped', async () => {
  await placeOrder({ body: JSON.stringify(order) }, box.context());
  await box.runUntilIdle(routes);
  assert.deepEqual(await box.query('SELECT status FROM orders'), [{ status: 'shipped' }]);
  assert.deepEqual(await box.query('SELECT subject FROM emails'), [{ subject: 'On its way' }]);
});

test('a refused order gets an email with the reason', async () => {
  await placeOrder({ body: JSON.stringify({ ...order, sku: 'coffee' }) }, box.context());
  await box.runUntilIdle(routes);
  assert.deepEqual(await box.query('SELECT status FROM orders'), [{ status: 'refused' }]);
  assert.deepEqual(await box.query('SELECT subject FROM emails'), [{ subject: 'We only sell tea' }]);
});

test('a repeated message writes one invoice', async () => {
  await box.deliver(invoice, 'stock.reserved', order, { id: 'm1' });
  const { outcome } = await box.deliver(invoice, 'stock.reserved', order, { id: 'm1' });
  assert.equal(outcome, 'duplicate');
  assert.deepEqual(await box.query('SELECT cents FROM invoices'), [{ cents: 500 }]);
});
