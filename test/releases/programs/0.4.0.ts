// Types as programs for 0.4.0 make and read them.
import { defineMessages } from 'relaybox';
import { withTransaction } from 'relaybox/postgres/lambda';
import { z } from 'zod';

const messages = defineMessages({ placed: { destination: 'orders', schema: z.object({ id: z.string() }) } });
export const destination: 'orders' = messages.placed.destination;

export const joined: Promise<number> = withTransaction(async () => 1, { nested: 'join' });
