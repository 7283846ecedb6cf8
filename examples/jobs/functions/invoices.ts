import type { Tools } from 'relaybox/postgres/lambda';
import type { messages } from './messages.ts';

/** Marks an invoice as paid and cancels its reminder. Both commit, or neither does. */
export async function markPaid({ tx, inbox }: Tools<typeof messages>, invoiceId: string): Promise<void> {
  // Webhooks arrive in any order, so the invoice may not be there yet.
  await tx.query(
    "INSERT INTO invoices (id, status) VALUES ($1, 'paid') ON CONFLICT (id) DO UPDATE SET status = 'paid'",
    [invoiceId],
  );
  await inbox.cancel({ source: 'billing', id: `reminder/${invoiceId}` });
}

/** Locks an unpaid invoice, so that it stays unpaid until the transaction ends. */
export async function lockIfUnpaid({ tx }: Tools<typeof messages>, invoiceId: string): Promise<boolean> {
  const unpaid = "SELECT FROM invoices WHERE id = $1 AND status <> 'paid' FOR UPDATE";
  return (await tx.query(unpaid, [invoiceId])).rowCount === 1;
}

/** Records the bank's answer. An invoice that was paid in another way stays paid. */
export async function setStatus(
  { tx }: Tools<typeof messages>,
  invoiceId: string,
  status: 'pending' | 'declined',
): Promise<void> {
  await tx.query("UPDATE invoices SET status = $2 WHERE id = $1 AND status <> 'paid'", [invoiceId, status]);
}
