import { inboxHandler, sql, type Tools } from '#orders-database';
import { messageId } from '../../shared/message/id.ts'; // 'relaybox'
import type { Message } from '../../shared/message/message.ts'; // 'relaybox'
import { OrderPlaced } from './events.ts';

/** Writes an invoice and announces it. Both commit together with the message's Processed mark. */
export async function writeInvoice(
  { source, id, replay, payload }: Message<OrderPlaced>,
  { tx, outbox }: Tools,
): Promise<void> {
  const { orderId, amountCents } = payload;
  await tx.query(sql.insertInvoice, [orderId, amountCents]);
  await outbox.add({
    // After a restore this runs again. With the same id, receivers drop the second copy.
    id: messageId('invoicing/invoice.created', source, id, replay ?? 0),
    destination: 'events',
    messageType: 'invoice.created',
    payload: { orderId, amountCents },
  });
}

/** Handles the `order.placed` messages that ingest has stored in the inbox. */
export const handler = inboxHandler({ messageType: 'order.placed', schema: OrderPlaced }, writeInvoice);
