import * as v from 'valibot';
import { messageId, Rejected } from '../../shared/index.ts'; // 'relaybox'
import { inboxHandler } from '../../shared/lambda/postgres/index.ts'; // 'relaybox/postgres/lambda'

const schema = v.object({ customer: v.string(), orderId: v.string() });
const RECORD = 'INSERT INTO order_history (customer, order_id, step) VALUES ($1, $2, $3)';

export const placed = inboxHandler(
  { messageType: 'order.placed', schema },
  async ({ source, id, replay, payload }, { tx, outbox }) => {
    await tx.query(RECORD, [payload.customer, payload.orderId, 'placed']);
    await outbox.add({
      id: messageId('billing/order.invoiced', source, id, replay ?? 0),
      destination: 'orders',
      messageType: 'order.invoiced',
      partitionKey: payload.customer,
      payload,
    });
  },
);

export const invoiced = inboxHandler(
  { messageType: 'order.invoiced', schema },
  async ({ payload }, { tx }) => {
    await tx.query(RECORD, [payload.customer, payload.orderId, 'invoiced']);
  },
);

/** Marks what store.ts could not read as Failed, so that `relaybox failed` and the alarms report it. */
export const unreadable = inboxHandler(
  { messageType: 'rabbitmq.unreadable', schema: v.object({ reason: v.string() }) },
  ({ payload }) => {
    throw new Rejected(payload.reason);
  },
);
