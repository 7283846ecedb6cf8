import { inboxHandler, NotYet } from 'relaybox/postgres/lambda';
import { markPaid, setStatus } from './invoices.ts';
import { messages } from './messages.ts';
import { callPayments } from './payments.ts';

export const handler = inboxHandler(
  { messages, messageType: 'charge.check' },
  async ({ payload: { invoiceId } }, tools) => {
    const result = await callPayments(`/charges/${encodeURIComponent(invoiceId)}`, { signal: tools.signal });
    // Asks every 5 seconds, for about 10 minutes.
    if (result === 'pending') throw new NotYet(5, { maxTimes: 120, reason: 'The bank has not answered' });

    if (result === 'paid') await markPaid(tools, invoiceId);
    else await setStatus(tools, invoiceId, result);
  },
);
