/** A handler whose process dies or fails at the point that a message names. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { commitAsTold, fatefulEngine } from './commits.ts';
import { writeEffect } from './engine.ts';
import { type Fate, isFirst, meet } from './points.ts';

export const handler = inboxHandlerFor(fatefulEngine)<Fate>(
  {
    messageType: process.env['MESSAGE_TYPE'] ?? '',
    // A killed process keeps its claims until their lease expires.
    batchSize: 4,
    // A message also loses attempts when a neighbour kills the process, or when the machine is busy.
    maxRetries: 1_000,
    retry: { firstSeconds: 0.1, factor: 1, maxSeconds: 0.1 },
  },
  async ({ payload }, { tx, outbox }) => {
    await commitAsTold(tx, payload);
    await writeEffect(tx, String(payload.n));
    await outbox.add({ destination: 'after', messageType: 'order.handled', payload: payload.n });
    meet('written', payload);
    if (payload.at === 'throws' && isFirst(`throws-${payload.n}`)) throw new Error('told to');
    await sleep(payload.takesMs ?? 0);
  },
);
