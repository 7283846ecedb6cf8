import { inboxHandler, Unavailable } from 'relaybox/postgres/lambda';
import { lockIfOpen, markPaid } from './invoices.ts';
import { messages } from './messages.ts';

export const handler = inboxHandler({ messages, messageType: 'charge.due' }, async (message, tools) => {
  const { invoiceId } = message.payload;
  if (!(await lockIfOpen(tools, invoiceId))) return;

  const response = await fetch(`${process.env.PAYMENTS_URL}/charges`, {
    method: 'POST',
    // A retry sends the same key, so the service charges the card only once.
    headers: { 'Idempotency-Key': message.id, 'Content-Type': 'application/json' },
    body: JSON.stringify(message.payload),
    signal: tools.signal,
  }).catch((cause) => {
    throw new Unavailable('payments', { cause });
  });

  if (response.ok) await markPaid(tools, invoiceId);
  else if (response.status === 402) tools.logger.info('The card was declined', { invoiceId });
  else if (response.status === 503) throw new Unavailable('payments');
  else throw new Error(`Payments answered ${response.status}`);
});
