// Types as programs for 0.16.0 make and read them.
import { defineMessages } from 'relaybox';
import * as z from 'zod';

const messages = defineMessages({ placed: { destination: 'orders', schema: z.object({ id: z.string() }) } });
export const destination: 'orders' = messages.placed.destination;
