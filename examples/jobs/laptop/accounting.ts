import { createHmac } from 'node:crypto';
import { laptop } from './settings.ts';

/** Plays the webhook's sender. The same type and invoice give the same event id, as a redelivery would have. */
export function signedEvent(type: string, invoiceId: string, card = 'good') {
  const body = JSON.stringify({ id: `${type}-${invoiceId}`, type, data: { invoiceId, cents: 500, card } });
  const signature = createHmac('sha256', laptop.webhookSecret).update(body).digest('hex');
  return { body, headers: { 'x-signature': signature } };
}
