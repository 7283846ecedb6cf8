/** A handler with a daily schedule for each key, in a process that dies at the statement that its event names. */
import {
  type InboxHandlerFunction,
  inboxHandlerFor,
} from '../../../shared/lambda/functions/inbox-handler.ts';
import { engine, writeEffect } from './engine.ts';
import { dieAsTold } from './statements.ts';

const DAY_MS = 86_400_000;

/** Every day from `first`. */
function schedule({ first }: { first: number }) {
  return {
    next: (after: Date) => new Date(first + Math.max(0, Math.floor((+after - first) / DAY_MS) + 1) * DAY_MS),
  };
}

const fees = inboxHandlerFor(engine)<{ first: number }>(
  { messageType: 'fee', schedule, parallelism: 1 },
  ({ jobKey, scheduledAt }, { tx }) => writeEffect(tx, `${jobKey} ${+scheduledAt}`),
);

export const handler: InboxHandlerFunction = (event, context) => {
  dieAsTold(event);
  return fees({}, context);
};
