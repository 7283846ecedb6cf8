import { randomUUID } from 'node:crypto';
import { withTransaction } from 'relaybox/postgres/lambda';

/** Writes the order and its message in one transaction. */
export async function handler({ cents }: { cents: number }): Promise<{ orderId: string; messageId: string }> {
  const orderId = randomUUID();
  return await withTransaction(async ({ tx, outbox }) => {
    await tx.query('INSERT INTO shop.orders (id, cents) VALUES ($1, $2)', [orderId, cents]);
    const payload = { orderId, cents };
    const { id } = await outbox.add({ destination: 'orders', messageType: 'order.placed', payload });
    return { orderId, messageId: id };
  });
}
