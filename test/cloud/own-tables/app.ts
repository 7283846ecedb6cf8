/** A user's stack with `addMigration` and logins. Its arguments are the folder of migrations, the handler's file, and any folder with a repair. */
import { fileURLToPath } from 'node:url';
import { App, CfnOutput, Stack } from 'aws-cdk-lib';
import { readSettings } from '../../../infra/context.ts';
import { Relaybox } from '../../../infra/index.ts';
import { appDatabase } from '../../../infra/stacks/database.ts';

const [folder = '', handler = '', repair] = process.argv.slice(2);
const entry = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const stack = new Stack(new App(), 'Tickets');

const relaybox = new Relaybox(stack, 'Relaybox', {
  source: 'tickets',
  database: appDatabase(stack, readSettings(stack.node), undefined),
  // The first file creates both.
  logins: { tables: ['tickets.invoices'], roles: ['ticket_sellers'] },
  tables: { schema: 'tickets_relaybox' },
  monitoring: { expressions: false },
});
relaybox.addHandler('Invoice', { messageType: 'ticket.sold', entry: entry(handler) });
if (repair) relaybox.addMigration('Repair1', { folder: repair, baseline: 'none' });
relaybox.addMigration('Tables', { folder });

const sell = relaybox.addProducer('Sell', { entry: entry('sell.ts'), expectedConcurrency: 1 });
new CfnOutput(stack, 'SellFunction', { value: sell.functionName });
