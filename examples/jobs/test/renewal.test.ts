import assert from 'node:assert/strict';
import { after, beforeEach, mock, test } from 'node:test';
import { testRelaybox } from 'relaybox/testing';
import { handler as changeSubscription } from '../functions/change-subscription.ts';
import { messages } from '../functions/messages.ts';
import { handler as renew } from '../functions/renew.ts';
import { handler as webhook } from '../functions/webhook.ts';
import { signedChange } from '../laptop/accounting.ts';
import { Payments } from '../laptop/payments.ts';
import { laptop } from '../laptop/settings.ts';

const DAY = 24 * 60 * 60;

const box = await testRelaybox({
  messages,
  migrations: 'migrations',
  tables: { schema: 'relaybox' },
  logins: true,
});
const payments = new Payments();
process.env.PAYMENTS_URL = await payments.start();
process.env.WEBHOOK_SECRET = laptop.webhookSecret;
// The sender stamps each change with its time, so `Date` must move with the box.
mock.timers.enable({ apis: ['Date'] });

after(() => Promise.all([box.close(), payments.stop()]));
beforeEach(async () => {
  mock.timers.setTime(Date.parse('2030-01-31T12:00:00Z'));
  await box.reset();
  await box.query('TRUNCATE subscriptions');
  payments.charges.clear();
});

/** Lets time pass, runs what is due, and returns the number of charges so far. */
async function wait(seconds: number): Promise<number> {
  mock.timers.tick(seconds * 1000);
  await box.advance(`${seconds}s`);
  await box.runUntilIdle({ handlers: [changeSubscription, renew] });
  return payments.charges.size;
}

async function change(active: boolean, card?: string, zone?: string): Promise<void> {
  await webhook({ ...signedChange('S1', active, card, zone), isBase64Encoded: false }, box.context());
  await wait(1);
}

test('a subscription is charged at once, and then every month until it ends', async () => {
  await change(true);
  await change(true);
  // From 31 January, the next times are 28 February and 31 March.
  assert.deepEqual(
    [await wait(27 * DAY), await wait(DAY), await wait(30 * DAY), await wait(DAY)],
    [1, 2, 2, 3],
  );
  await change(false);
  assert.equal(await wait(90 * DAY), 3);
});

test("a subscription renews on its day in the member's zone", async () => {
  // It is 01:00 on 1 February in Auckland. The clocks there go back in April, so 1 May comes an hour later.
  await change(true, 'good', 'Pacific/Auckland');
  assert.deepEqual(
    [await wait(28 * DAY), await wait(31 * DAY), await wait(30 * DAY), await wait(3600)],
    [2, 3, 3, 4],
  );
});

test('a declined card is tried again after 1, 3 and 5 days, and then the subscription lapses', async () => {
  await change(true, 'expired');
  for (const [tried, days] of [1, 3, 5].entries()) {
    await wait(days * DAY - 3600);
    assert.deepEqual(await box.query('SELECT declines FROM subscriptions'), [{ declines: tried + 1 }]);
    await wait(3600);
  }
  await wait(90 * DAY);
  assert.deepEqual(await box.query('SELECT declines, active FROM subscriptions'), [
    { declines: 4, active: false },
  ]);
  assert.deepEqual([(await box.received('renewal.due')).length, await box.failed()], [1, []]);
});

test('a new card is charged at once, in place of the retry that waits', async () => {
  await change(true, 'expired');
  await change(true, 'good');
  assert.deepEqual([await wait(0), await wait(10 * DAY)], [1, 1]);
});

test('a renewal whose answer is lost takes the money once, even if the card changes before its retry', async () => {
  await change(true, 'flaky');
  await change(true, 'good');
  assert.deepEqual([await wait(60), await wait(27 * DAY), await wait(DAY)], [1, 1, 2]);
});
