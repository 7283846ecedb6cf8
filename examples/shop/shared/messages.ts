import { defineMessages } from 'relaybox';
import { z } from 'zod';

export const Order = z.object({ orderId: z.string(), sku: z.string(), cents: z.number().int() });

export const messages = defineMessages({
  'order.placed': { destination: 'orders', schema: Order, partitionKey: ({ orderId }) => orderId },
  'stock.reserved': { destination: 'orders', schema: Order },
  'invoice.created': { destination: 'orders', schema: Order },
  'order.shipped': { destination: 'events', schema: Order },
  'order.refused': { destination: 'events', schema: Order.extend({ reason: z.string() }) },
});
