import { withTransaction } from '../../../../shared/lambda/postgres/index.ts';
import type { Numbered } from '../../contenders/effects.ts';

export const handler = ({ n }: Numbered) =>
  withTransaction(async ({ tx, outbox }) => {
    await tx.query('INSERT INTO effects (n) VALUES ($1)', [n]);
    await outbox.add({ destination: 'orders', messageType: 'order.placed', payload: { n } });
  });
