import { withTransaction } from '../../../../shared/lambda/postgres/index.ts';
import type { InvocationContext } from '../../../../shared/lambda/runtime/invocation.ts';
import { type Numbered, statementPerMessage } from '../../contenders/effects.ts';

export const handler = (payload: Numbered, context: InvocationContext) =>
  withTransaction(
    async ({ tx, outbox }) => {
      await statementPerMessage((text, values) => tx.query(text, values), [payload.n]);
      await outbox.add({ destination: 'orders', messageType: 'order.placed', payload });
    },
    { context },
  );
