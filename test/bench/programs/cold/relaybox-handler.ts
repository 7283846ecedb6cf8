import { inboxHandler } from '../../../../shared/lambda/postgres/index.ts';
import type { Numbered } from '../../contenders/effects.ts';

export const handler = inboxHandler({ messageType: 'order.placed' }, async ({ payload }, { tx }) => {
  await tx.query('INSERT INTO effects (n) VALUES ($1)', [(payload as Numbered).n]);
});
