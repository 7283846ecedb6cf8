import { inboxHandler, NotYet } from 'relaybox/postgres/lambda';
import { messages } from './messages.ts';
import { callPayments } from './payments.ts';
import { type SubscriptionRow, scheduleRenewal } from './subscriptions.ts';

const PAID = 'UPDATE subscriptions SET paid_at = $2, declines = 0 WHERE id = $1 RETURNING *';
const DECLINED = 'UPDATE subscriptions SET declines = declines + 1 WHERE id = $1 RETURNING *';

export const handler = inboxHandler(
  { messages, messageType: 'renewal.due' },
  async ({ id, payload }, tools) => {
    const { subscriptionId, cents, card } = payload;
    // A claimed job keeps its id and its payload. So a retry makes the same call, even if the plan has changed since.
    const result = await callPayments('/charges', {
      method: 'POST',
      headers: { 'Idempotency-Key': id, 'Content-Type': 'application/json' },
      body: JSON.stringify({ invoiceId: id, cents, card }),
      signal: tools.signal,
    });
    if (result === 'pending') throw new NotYet(5, { maxTimes: 120, reason: 'The bank has not answered' });

    // A declined card is a result, so it is written. The next try is a new job, with a new idempotency key.
    const { rows } = await (result === 'paid'
      ? tools.tx.query<SubscriptionRow>(PAID, [subscriptionId, new Date()])
      : tools.tx.query<SubscriptionRow>(DECLINED, [subscriptionId]));
    // This replaces a job that a change has added meanwhile. The row has that change too.
    if (rows[0]) await scheduleRenewal(tools, rows[0]);
  },
);
