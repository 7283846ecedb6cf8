import * as z from 'zod';

/** The payload of `order.placed`. You can use any Standard Schema library instead of zod. */
export const OrderPlaced = z.object({
  orderId: z.uuid(),
  customer: z.string(),
  item: z.string(),
  amountCents: z.int().positive(),
});

export type OrderPlaced = z.infer<typeof OrderPlaced>;
