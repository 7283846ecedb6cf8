// The code that is deployed. Each instance of a function gets its own copy, with its own connections and wake throttle.
import { postgresAdmin } from '../../../shared/engines/postgres/admin.ts';
import { maintainFor } from '../../../shared/lambda/functions/maintain.ts';
import {
  createIngest,
  createRelay,
  inboxHandler,
  sqsConsumer,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { messageId } from '../../../shared/message/id.ts';
import { CONSUMER_SLOTS } from '../lambda.ts';
import { consumerByHand, producerByHand } from './by-hand.ts';
import type { FunctionName, Invoke, Order, Shop, Transaction } from './shop.ts';

export const functions: Record<FunctionName, (shop: Shop) => Invoke> = {
  producer: (shop) => (shop.route === 'by hand' ? producerByHand(shop) : producer(shop)),
  importer,
  relay: () => createRelay(),
  ingest: () => createIngest(),
  maintain: () => maintainFor(postgresAdmin)(),
  consumer: (shop) =>
    shop.route === 'by hand'
      ? consumerByHand(shop)
      : sqsConsumer({ consumer: 'invoices', parallelism: CONSUMER_SLOTS }, ({ payload }, { tx }) =>
          shop.handle(tx, payload),
        ),
  handler(shop) {
    const handle = ({ payload }: { payload: unknown }, { tx }: { tx: Transaction }) =>
      shop.handle(tx, payload);
    return inboxHandler(Object.fromEntries(shop.messageTypes.map((type) => [type, { handle }])));
  },
};

function importer(shop: Shop): Invoke {
  return (event, context) =>
    withTransaction(
      async ({ inbox }) => {
        const { orders } = event as { orders: readonly Order[] };
        await inbox.add(
          orders.map((order) => ({ source: 'shop', id: `order-${order.payload.n}`, ...order })),
        );
        for (const order of orders) shop.committing(order);
      },
      { context },
    );
}

function producer(shop: Shop): Invoke {
  return (event, context) =>
    withTransaction(
      async ({ tx, outbox, inbox }) => {
        const order = event as Order;
        // An id decides its message's bucket, so random ones would change the counts from run to run.
        const id = messageId('order', order.payload.n);
        await shop.placeOrder(tx, order);
        if (shop.route === 'inbox.add') await inbox.add({ source: 'shop', id, ...order });
        else await outbox.add({ destination: 'orders', id, ...order });
        shop.committing(order);
      },
      { context },
    );
}
