/** A handler with a rate, whose process is killed by a message that says so. */
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { engine, writeEffect } from './engine.ts';

export const handler = inboxHandlerFor(engine)<{ kills?: true }>(
  { messageType: 'order.placed', rate: { max: 3, perSeconds: 3_600 }, parallelism: 1 },
  async ({ id, payload, attempt }, { tx }) => {
    if (payload.kills && attempt === 1) process.kill(process.pid, 'SIGKILL');
    await writeEffect(tx, id);
  },
);
