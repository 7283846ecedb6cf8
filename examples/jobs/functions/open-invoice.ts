import { messageId } from 'relaybox';
import { inboxHandler } from 'relaybox/postgres/lambda';
import { messages } from './messages.ts';

const THREE_DAYS = 3 * 24 * 60 * 60;
const delaySeconds = Number(process.env.REMIND_AFTER_SECONDS ?? THREE_DAYS);

export const handler = inboxHandler(
  { messages, messageType: 'invoice.issued' },
  async ({ source, id, replay, payload }, { tx, inbox, outbox }) => {
    const { invoiceId } = payload;
    // If this message runs again after a restore, its jobs get the same ids.
    const chargeId = messageId('billing/charge.due', source, id, replay ?? 0);
    const reminderId = messageId('billing/reminder.due', source, id, replay ?? 0);

    const { rowCount } = await tx.query(
      'INSERT INTO invoices (id, reminder_id) VALUES ($1, $2) ON CONFLICT DO NOTHING',
      [invoiceId, reminderId],
    );
    // The invoice has its jobs already, as in a replay, or its payment was reported first.
    if (rowCount === 0) return;

    await inbox.add({ source: 'billing', id: chargeId, messageType: 'charge.due', payload });
    await outbox.add({ id: reminderId, messageType: 'reminder.due', payload: { invoiceId }, delaySeconds });
  },
);
