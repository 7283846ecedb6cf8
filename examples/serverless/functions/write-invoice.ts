import { sqsConsumer } from 'relaybox/postgres/lambda';

/** Writes one invoice per order, however often its message arrives. */
export const handler = sqsConsumer<{ orderId: string; cents: number }>(
  { consumer: 'invoices', source: 'orders' },
  async ({ payload }, { tx }) => {
    await tx.query('INSERT INTO shop.invoices (order_id, cents) VALUES ($1, $2)', [
      payload.orderId,
      payload.cents,
    ]);
  },
);
