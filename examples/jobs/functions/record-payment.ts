import { inboxHandler } from 'relaybox/postgres/lambda';
import { markPaid } from './invoices.ts';
import { messages } from './messages.ts';

/** The customer has paid in another way, such as by bank transfer. */
export const handler = inboxHandler({ messages, messageType: 'invoice.paid' }, ({ payload }, tools) =>
  markPaid(tools, payload.invoiceId),
);
