import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { testRelaybox } from 'relaybox/testing';
import { handler as charge } from '../functions/charge.ts';
import { handler as checkCharge } from '../functions/check-charge.ts';
import { handler as cleanUp } from '../functions/clean-up.ts';
import { messages } from '../functions/messages.ts';
import { handler as openInvoice } from '../functions/open-invoice.ts';
import { handler as recordPayment } from '../functions/record-payment.ts';
import { handler as remind } from '../functions/remind.ts';
import { handler as showInvoice } from '../functions/show-invoice.ts';
import { handler as webhook } from '../functions/webhook.ts';
import { signedEvent } from '../laptop/accounting.ts';
import { Payments } from '../laptop/payments.ts';
import { laptop } from '../laptop/settings.ts';

const box = await testRelaybox({
  messages,
  migrations: 'migrations',
  tables: { schema: 'relaybox' },
  logins: true,
});
const payments = new Payments();
process.env.PAYMENTS_URL = await payments.start();
process.env.WEBHOOK_SECRET = laptop.webhookSecret;

after(() => Promise.all([box.close(), payments.stop()]));
beforeEach(async () => {
  await emptyDatabase();
  payments.charges.clear();
  payments.isDown = false;
});

async function emptyDatabase(): Promise<void> {
  await box.reset();
  await box.query('TRUNCATE invoices, reminders');
}

/** Calls the webhook, runs what is due, and returns the webhook's status. */
async function post(event: ReturnType<typeof signedEvent>): Promise<number> {
  const { statusCode } = await webhook({ ...event, isBase64Encoded: false }, box.context());
  await wait('0s');
  return statusCode;
}

async function wait(duration: Parameters<typeof box.advance>[0]): Promise<void> {
  await box.advance(duration);
  await box.runUntilIdle({ handlers: [openInvoice, charge, checkCharge, recordPayment, remind] });
}

async function shown(id: string) {
  const { statusCode, body } = await showInvoice({ queryStringParameters: { id } }, box.context());
  return body ? JSON.parse(body) : { status: statusCode };
}

const statusOf = async (id: string) => (await shown(id)).status;

const charged = () => [...payments.charges.values()];
const paid = () => box.query("SELECT id FROM invoices WHERE status = 'paid'");
const reminders = () => box.query('SELECT invoice_id FROM reminders');

test('a webhook that arrives twice is stored once, and charged once', async () => {
  assert.equal(await post(signedEvent('invoice.issued', 'A1')), 202);
  assert.equal(await post(signedEvent('invoice.issued', 'A1')), 202);
  assert.equal((await box.received('invoice.issued')).length, 1);
  assert.deepEqual(charged(), ['A1']);
});

test('a webhook with a wrong signature or an invalid event is refused', async () => {
  assert.equal(await post({ ...signedEvent('invoice.issued', 'A1'), body: '{}' }), 401);
  assert.equal(await post(signedEvent('invoice.issued', '')), 400);
  assert.deepEqual(await box.received(), []);
});

test('a charge whose answer is lost is retried, and takes the money once', async () => {
  await post(signedEvent('invoice.issued', 'A1', 'flaky'));
  await wait('1m');
  assert.match(JSON.stringify(box.logs), /Payments answered 504/);
  assert.deepEqual(await paid(), [{ id: 'A1' }]);
  assert.deepEqual(charged(), ['A1']);
});

test('a charge waits out an outage that is longer than its retries', async () => {
  payments.isDown = true;
  await post(signedEvent('invoice.issued', 'A1'));
  for (let hour = 0; hour < 8; hour++) await wait('1h');
  assert.equal((await shown('A1')).jobs.charge.obstacle, 'unavailable');
  payments.isDown = false;
  await wait('1h');
  assert.deepEqual(await paid(), [{ id: 'A1' }]);
});

test('a slow charge is polled until it is paid, and the route shows its status', async () => {
  assert.equal(await statusOf('A1'), 404);
  await post(signedEvent('invoice.issued', 'A1', 'slow'));
  assert.equal(await statusOf('A1'), 'pending');
  await wait('5s');
  await wait('5s');
  assert.equal(await statusOf('A1'), 'paid');
  assert.deepEqual(await box.received('reminder.due'), []);
});

test('a charge that stays pending ends as failed', async () => {
  await post(signedEvent('invoice.issued', 'A1', 'stuck'));
  for (let check = 0; check < 120; check++) await wait('5s');
  assert.equal((await shown('A1')).jobs.check.state, 'failed');
  assert.equal((await box.failed()).length, 1);
});

test('an unpaid invoice gets a reminder after three days', async () => {
  await post(signedEvent('invoice.issued', 'A1', 'expired'));
  await wait('71h');
  assert.deepEqual(await reminders(), []);
  await wait('1h');
  assert.deepEqual(await reminders(), [{ invoice_id: 'A1' }]);
});

test("the nightly job deletes a paid invoice's reminders", async () => {
  await post(signedEvent('invoice.issued', 'A1', 'expired'));
  await wait('3d');
  await post(signedEvent('invoice.paid', 'A1'));
  // The first invocation starts the schedule.
  await box.runUntilIdle({ handlers: [cleanUp] });
  await box.advance('1d');
  await box.runUntilIdle({ handlers: [cleanUp] });
  assert.deepEqual(await reminders(), []);
});

test('a payment cancels the reminder', async () => {
  await post(signedEvent('invoice.issued', 'A1', 'expired'));
  assert.equal((await box.received('reminder.due')).length, 1);
  await post(signedEvent('invoice.paid', 'A1'));
  await wait('3d');
  assert.deepEqual(await box.received('reminder.due'), []);
});

test('a reminder that was too late to cancel does nothing', async () => {
  await post(signedEvent('invoice.issued', 'A1', 'expired'));
  await box.advance('3d');
  await box.deliver(recordPayment, 'invoice.paid', { invoiceId: 'A1' });
  await wait('0s');
  assert.equal((await box.received('reminder.due'))[0]?.outcome, 'processed');
  assert.deepEqual(await reminders(), []);
});

test('an invoice whose payment is reported first gets no charge and no reminder', async () => {
  await post(signedEvent('invoice.paid', 'A1'));
  await post(signedEvent('invoice.issued', 'A1'));
  assert.deepEqual(await paid(), [{ id: 'A1' }]);
  assert.deepEqual(charged(), []);
  assert.deepEqual(await box.received('reminder.due'), []);
});

test('a webhook that is sent again after a restore does not charge again', async () => {
  await post(signedEvent('invoice.issued', 'A1'));
  await emptyDatabase();
  await post(signedEvent('invoice.issued', 'A1'));
  assert.deepEqual(await paid(), [{ id: 'A1' }]);
  assert.deepEqual(charged(), ['A1']);
});
