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

const box = await testRelaybox({ messages, migrations: 'migrations', tables: { schema: 'relaybox' } });
const payments = new Payments();
process.env.PAYMENTS_URL = await payments.start();
process.env.WEBHOOK_SECRET = laptop.webhookSecret;
// The renewal stores dates, so `Date` must move with the box.
mock.timers.enable({ apis: ['Date'], now: Date.now() });

after(() => Promise.all([box.close(), payments.stop()]));
beforeEach(async () => {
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

async function changePlan(periodDays: number, card?: string): Promise<void> {
  await webhook({ ...signedChange('S1', periodDays, card), isBase64Encoded: false }, box.context());
  await wait(1);
}

const waiting = async () =>
  (await box.received('renewal.due')).filter(({ outcome }) => outcome === 'waiting');

test('a renewal moves with the plan, and repeats', async () => {
  for (const days of [30, 365, 20]) await changePlan(days);
  assert.equal((await waiting()).length, 1);
  assert.deepEqual(
    [await wait(19 * DAY), await wait(DAY), await wait(19 * DAY), await wait(DAY)],
    [1, 2, 2, 3],
  );
});

test('a declined card is tried again after 1, 3 and 5 days, and then the subscription lapses', async () => {
  await changePlan(30, 'expired');
  for (const [tried, days] of [1, 3, 5].entries()) {
    await wait(days * DAY - 3600);
    assert.deepEqual(await box.query('SELECT declines FROM subscriptions'), [{ declines: tried + 1 }]);
    await wait(3600);
  }
  assert.deepEqual(await box.query('SELECT declines FROM subscriptions'), [{ declines: 4 }]);
  assert.deepEqual([await waiting(), await box.failed()], [[], []]);
});

test('a new card is charged at once, in place of the retry that waits', async () => {
  await changePlan(30, 'expired');
  await changePlan(30, 'good');
  assert.deepEqual([await wait(0), await wait(10 * DAY)], [1, 1]);
});

test('a renewal whose answer is lost takes the money once, even if the plan changes before its retry', async () => {
  await changePlan(30, 'flaky');
  await changePlan(365);
  await changePlan(30);
  assert.deepEqual([await wait(60), await wait(29 * DAY), await wait(DAY)], [1, 1, 2]);
});
