import { inboxHandler, withTransaction } from 'relaybox/postgres/lambda';

export const placeOrder = (payload, context) =>
  withTransaction(
    ({ outbox }) => outbox.add({ destination: 'orders', messageType: 'order.placed', payload }),
    { context },
  );

export const handler = inboxHandler({ messageType: 'order.placed' }, async ({ payload }, { tx }) => {
  await tx.query('INSERT INTO invoices VALUES ($1)', [payload.orderId]);
});
