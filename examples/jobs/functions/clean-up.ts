import { inboxHandler } from 'relaybox/postgres/lambda';
import { cron } from 'relaybox/schedule';
import { messages } from './messages.ts';

/** Runs every night. Nothing has to add it. */
export const handler = inboxHandler(
  { messages, messageType: 'cleanup.due', schedule: cron('0 3 * * *', 'UTC') },
  async (_, { tx }) => {
    await tx.query(
      "DELETE FROM reminders WHERE invoice_id IN (SELECT id FROM invoices WHERE status = 'paid')",
    );
  },
);
