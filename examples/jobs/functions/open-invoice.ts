import { messageId } from 'relaybox';
import { inboxHandler } from 'relaybox/postgres/lambda';
import { messages } from './messages.ts';

const THREE_DAYS = 3 * 24 * 60 * 60;
const delaySeconds = Number(process.env.REMIND_AFTER_SECONDS ?? THREE_DAYS);

export const handler = inboxHandler(
  { messages, messageType: 'invoice.issued' },
  async (message, { tx, inbox, outbox }) => {
    const { invoiceId } = message.payload;
    // If this message runs again after a restore, its jobs get the same ids.
    const chargeId = messageId('charge.due', message.source, message.id);
    const reminderId = messageId('reminder.due', message.source, message.id);

    const { rowCount } = await tx.query(
      'INSERT INTO invoices (id, reminder_id) VALUES ($1, $2) ON CONFLICT DO NOTHING',
      [invoiceId, reminderId],
    );
    // The invoice has its jobs already, or its payment was reported first.
    if (rowCount === 0) return;

    await inbox.add({ source: 'billing', id: chargeId, messageType: 'charge.due', payload: message.payload });
    await outbox.add({ id: reminderId, messageType: 'reminder.due', payload: { invoiceId }, delaySeconds });
  },
);
