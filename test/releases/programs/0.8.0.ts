// Types as programs for 0.8.0 make and read them.
import { defineMessages, NotYet } from 'relaybox';
import { type FullBoundInbox, withTransaction } from 'relaybox/postgres/lambda';
import * as z from 'zod';

const messages = defineMessages({ placed: { destination: 'orders', schema: z.object({ id: z.string() }) } });
export const destination: 'orders' = messages.placed.destination;

export const added: Promise<{ readonly added: boolean }> = withTransaction(
  ({ outbox }) => outbox.add({ messageType: 'placed', payload: { id: '1' } }),
  { messages },
);

// A transaction's inbox can cancel a job, and a job can ask to run again.
declare function cancelReminder(inbox: FullBoundInbox): Promise<void>;
export const cancelled: Promise<void> = withTransaction(({ inbox }) => cancelReminder(inbox));
export const seconds: number = new NotYet(30, { maxTimes: 10 }).seconds;
