import { inboxHandler } from '../../../shared/lambda/postgres/index.ts';

/** Needs the second file's columns, and the right to use its sequence. */
export const handler = inboxHandler({ messageType: 'ticket.sold' }, async ({ id }, { tx }) => {
  await tx.query('INSERT INTO tickets.invoices (sale) VALUES ($1)', [id]);
  await tx.query("UPDATE tickets.invoices SET label = 'No. ' || number WHERE sale = $1", [id]);
});
