import { inboxHandler } from 'relaybox/postgres/lambda';
import { lockIfUnpaid, markPaid, setStatus } from './invoices.ts';
import { messages } from './messages.ts';
import { callPayments } from './payments.ts';

export const handler = inboxHandler(
  { messages, messageType: 'charge.due' },
  async ({ id, payload }, tools) => {
    const { invoiceId } = payload;
    if (!(await lockIfUnpaid(tools, invoiceId))) return;

    const result = await callPayments('/charges', {
      method: 'POST',
      // A retry sends the same key, so the service charges the card only once.
      headers: { 'Idempotency-Key': encodeURI(id), 'Content-Type': 'application/json' },
      body: JSON.stringify(payload),
      signal: tools.signal,
    });
    if (result === 'paid') await markPaid(tools, invoiceId);
    else await setStatus(tools, invoiceId, result);

    if (result === 'pending') {
      const check = { source: 'billing', id: `check/${invoiceId}`, payload: { invoiceId } };
      await tools.inbox.add({ ...check, messageType: 'charge.check' });
    }
  },
);
