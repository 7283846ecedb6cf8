import { inboxHandler } from 'relaybox/postgres/lambda';
import { messages } from './messages.ts';

const THREE_DAYS = 3 * 24 * 60 * 60;

export const handler = inboxHandler(
  { messages, messageType: 'invoice.issued' },
  async ({ payload }, { tx, inbox }) => {
    const { invoiceId } = payload;
    const opened = await tx.query('INSERT INTO invoices (id) VALUES ($1) ON CONFLICT DO NOTHING', [
      invoiceId,
    ]);
    // The invoice has its jobs already, or its payment was reported first.
    if (opened.rowCount === 0) return;

    await inbox.add({ source: 'billing', id: `charge/${invoiceId}`, messageType: 'charge.due', payload });
    await inbox.add({
      source: 'billing',
      id: `reminder/${invoiceId}`,
      messageType: 'reminder.due',
      payload: { invoiceId },
      delaySeconds: Number(process.env.REMIND_AFTER_SECONDS ?? THREE_DAYS),
    });
  },
);
