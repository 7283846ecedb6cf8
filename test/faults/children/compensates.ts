/** A handler that never succeeds. The payload says where its process is killed. */
import { Rejected } from '../../../shared/core/errors.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { commitAsTold, fatefulEngine } from './commits.ts';
import { writeEffect } from './engine.ts';
import { type Fate, meet } from './points.ts';

type Payload = Fate & { readonly always?: 'handler' | 'onFailed' };

export const handler = inboxHandlerFor(fatefulEngine)<Payload>(
  {
    messageType: 'order.placed',
    maxRetries: 0,
    async onFailed(message, { tx, outbox }) {
      const payload = message.payload as Payload;
      await commitAsTold(tx, payload);
      await writeEffect(tx, 'refund');
      await outbox.add({ destination: 'events', messageType: 'order.refused', payload: {} });
      meet('written', payload);
      if (payload.always === 'onFailed') process.kill(process.pid, 'SIGKILL');
    },
  },
  async ({ payload }, { tx }) => {
    await writeEffect(tx, 'invoice');
    if (payload.always === 'handler') process.kill(process.pid, 'SIGKILL');
    throw new Rejected('Out of stock');
  },
);
