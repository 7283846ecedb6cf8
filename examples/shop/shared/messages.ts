import { defineMessages } from 'relaybox';
import * as z from 'zod';

export const Order = z.object({ orderId: z.string(), cents: z.number().int().positive(), card: z.string() });

/** The contract between the services. */
export const messages = defineMessages({
  'order.placed': { destination: 'events', schema: Order },
  'invoice.created': { destination: 'events', schema: Order.pick({ orderId: true }) },
  'payment.refused': { destination: 'events', schema: Order.pick({ orderId: true }) },
});
