import { inboxHandler } from 'relaybox/postgres/lambda';
import { messages } from './messages.ts';

// Webhooks arrive in any order, so an older change is skipped. A subscription that had ended starts again.
// A running one keeps its first zone, because another zone could repeat or skip a month.
const SAVE = `INSERT INTO subscriptions AS s (id, active, changed_at, started_at, zone) VALUES ($1, $2, $3, $3, $4)
  ON CONFLICT (id) DO UPDATE SET active = $2, changed_at = $3, zone = CASE WHEN s.active THEN s.zone ELSE $4 END,
    started_at = CASE WHEN s.active THEN s.started_at ELSE $3 END, declines = CASE WHEN s.active THEN s.declines ELSE 0 END
  WHERE s.changed_at < $3 RETURNING started_at, zone, started_at = changed_at AS is_new, declines`;

export const handler = inboxHandler(
  { messages, messageType: 'subscription.changed' },
  async ({ payload: { active, changedAt, ...plan } }, { tx, inbox }) => {
    const jobKey = plan.subscriptionId;
    const [row] = (await tx.query(SAVE, [jobKey, active, changedAt, plan.zone])).rows;
    if (!row) return;
    if (!active) {
      await inbox.cancel({ messageType: 'renewal.due', jobKey });
      await inbox.cancel({ messageType: 'renewal.retry', jobKey });
      return;
    }

    const payload = { ...plan, startedAt: row.started_at.toISOString(), zone: row.zone };
    // This starts the schedule, or gives its later runs the new price and card.
    await inbox.add({ messageType: 'renewal.due', jobKey, payload, repeat: true });
    // The schedule begins in a month. A job without a key runs once, now.
    if (row.is_new)
      await inbox.add({ messageType: 'renewal.due', id: `first/${jobKey}/${changedAt}`, payload });
    // This moves the retry that waits, so a new card is tried at once.
    else if (row.declines > 0) await inbox.add({ messageType: 'renewal.retry', jobKey, payload });
  },
);
