import { createHmac, randomUUID } from 'node:crypto';
import { laptop } from './settings.ts';

/** Plays the webhook's sender. The same type and invoice give the same event id, as a redelivery would have. */
export function signedEvent(type: string, invoiceId: string, card = 'good') {
  return signed({ id: `${type}-${invoiceId}`, type, data: { invoiceId, cents: 500, card } });
}

export function signedChange(subscriptionId: string, active: boolean, card = 'good', zone = 'Europe/Berlin') {
  const data = { subscriptionId, cents: 900, card, zone, active, changedAt: new Date() };
  return signed({ id: randomUUID(), type: 'subscription.changed', data });
}

function signed(event: object) {
  const body = JSON.stringify(event);
  const signature = createHmac('sha256', laptop.webhookSecret).update(body).digest('hex');
  return { body, headers: { 'x-signature': signature } };
}
