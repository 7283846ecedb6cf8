import { integer, pgTable, text } from 'drizzle-orm/pg-core';

// This table has no unique key, to show that the inbox alone prevents a second invoice.
export const invoices = pgTable('invoices', {
  orderId: text('order_id').notNull(),
  cents: integer().notNull(),
});
