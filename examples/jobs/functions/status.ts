import type { Message } from 'relaybox';
import type { PostgresTx } from 'relaybox/postgres/lambda';
import { InvoiceId } from './messages.ts';

type Status = 'pending' | 'declined' | 'failed';

/** Records how the charge went. An invoice that was paid in another way stays paid. */
export async function setStatus(tx: PostgresTx, invoiceId: string, status: Status): Promise<void> {
  await tx.query("UPDATE invoices SET status = $2 WHERE id = $1 AND status <> 'paid'", [invoiceId, status]);
}

/** Runs when a job has failed for good. That can be because its payload is invalid. */
export async function onFailed({ payload }: Message<unknown>, { tx }: { tx: PostgresTx }): Promise<void> {
  const { data } = InvoiceId.safeParse(payload);
  if (data) await setStatus(tx, data.invoiceId, 'failed');
}
