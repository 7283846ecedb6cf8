import { inboxHandler } from 'relaybox/postgres/lambda';
import { lockIfUnpaid } from './invoices.ts';
import { messages } from './messages.ts';

export const handler = inboxHandler({ messages, messageType: 'reminder.due' }, async ({ payload }, tools) => {
  // A reminder whose time had come could not be cancelled any more.
  if (!(await lockIfUnpaid(tools, payload.invoiceId))) return;
  await tools.tx.query('INSERT INTO reminders (invoice_id) VALUES ($1)', [payload.invoiceId]);
});
