// Types as programs for 0.10.0 make and read them.
import { defineMessages } from 'relaybox';
import type { Relaybox } from 'relaybox/cdk';
import * as z from 'zod';

const messages = defineMessages({ placed: { destination: 'orders', schema: z.object({ id: z.string() }) } });
export const destination: 'orders' = messages.placed.destination;

// A wrapper passes a migration's props on, and reads its `entry`.
export function addTables(relaybox: Relaybox, props: Parameters<Relaybox['addMigration']>[1]): string {
  relaybox.addMigration('Tables', props).addEnvironment('ENTRY', props.entry);
  return props.entry;
}
