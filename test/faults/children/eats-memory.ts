/** A handler that writes its effect and then runs out of memory on one message. */
import { inboxBatchHandlerFor } from '../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { engine, writeEffect } from './engine.ts';

const eaten: number[][] = [];

const options = { messageType: 'order.placed', parallelism: 4, maxRetries: 1 };

async function handle({ payload }, { tx }) {
  await writeEffect(tx, String(payload.n));
  while (payload.killer) eaten.push(Array.from({ length: 100_000 }, Math.random));
}

export const handler = process.env['BATCHED']
  ? inboxBatchHandlerFor(engine)(options, async (messages, context) => {
      for (const message of messages) await handle(message, context);
    })
  : inboxHandlerFor(engine)(options, handle);
