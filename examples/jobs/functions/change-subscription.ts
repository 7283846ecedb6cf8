import { inboxHandler } from 'relaybox/postgres/lambda';
import { messages } from './messages.ts';
import { type SubscriptionRow, scheduleRenewal } from './subscriptions.ts';

export const handler = inboxHandler(
  { messages, messageType: 'subscription.changed' },
  async ({ payload }, tools) => {
    const { subscriptionId, card, cents, periodDays, changedAt } = payload;
    // Webhooks arrive in any order, so an older change is skipped.
    const { rows } = await tools.tx.query<SubscriptionRow>(
      `INSERT INTO subscriptions AS s (id, card, cents, period_days, changed_at) VALUES ($1, $2, $3, $4, $5)
     ON CONFLICT (id) DO UPDATE SET card = $2, cents = $3, period_days = $4, changed_at = $5, declines = 0
     WHERE s.changed_at < $5 RETURNING *`,
      [subscriptionId, card, cents, periodDays, changedAt],
    );
    if (rows[0]) await scheduleRenewal(tools, rows[0]);
  },
);
