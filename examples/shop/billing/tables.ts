import { integer, pgTable, text } from 'drizzle-orm/pg-core';

// No key prevents a second invoice for an order. The inbox alone does.
export const invoices = pgTable('invoices', {
  orderId: text('order_id').notNull(),
  cents: integer().notNull(),
});
