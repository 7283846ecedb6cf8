import type { FullHandlerContext } from 'relaybox/postgres/lambda';
import type { messages } from './messages.ts';

type Tools = FullHandlerContext<typeof messages>;

/** Marks an invoice as paid and cancels its reminder. Both commit, or neither does. */
export async function markPaid({ tx, outbox }: Tools, invoiceId: string): Promise<void> {
  // Webhooks arrive in any order, so the invoice may not be there yet.
  const { rows } = await tx.query(
    `INSERT INTO invoices (id, paid) VALUES ($1, true)
     ON CONFLICT (id) DO UPDATE SET paid = true RETURNING reminder_id`,
    [invoiceId],
  );
  if (rows[0].reminder_id) await outbox.cancel(rows[0].reminder_id);
}

/** Locks an open invoice, so that it stays open until the transaction ends. */
export async function lockIfOpen({ tx }: Tools, invoiceId: string): Promise<boolean> {
  const open = await tx.query('SELECT FROM invoices WHERE id = $1 AND NOT paid FOR UPDATE', [invoiceId]);
  return open.rowCount === 1;
}
