import { inboxHandler } from '../../../shared/lambda/postgres/index.ts';

export const handler = inboxHandler({ messageType: 'ticket.sold' }, async ({ id }, { tx }) => {
  await tx.query('INSERT INTO tickets.invoices (sale) VALUES ($1)', [id]);
});
