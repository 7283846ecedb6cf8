import type { Context } from 'aws-lambda';
import { withTransaction } from '../../../shared/lambda/postgres/index.ts';

export const handler = ({ id }: { id: string }, context: Context) =>
  withTransaction(
    async ({ tx, inbox }) => {
      await tx.query('INSERT INTO tickets.sales (id) VALUES ($1)', [id]);
      return await inbox.add({ source: 'tickets', id, messageType: 'ticket.sold', payload: {} });
    },
    { context },
  );
