/** The options of Lambda functions have their own test, beside their rules. */
import { expect, test } from 'vitest';
import { z } from 'zod';
import * as postgres from '../../../shared/engines/postgres/index.ts';
import * as sqlServer from '../../../shared/engines/sqlserver/index.ts';
import { inboxStoreContract, memoryInbox } from '../../../shared/store-suite/index.ts';
import { lambdaContext, sqsEvent, testMessage, testTools } from '../../../shared/testing/index.ts';
import { errorWith } from '../../support/errors.ts';

const unused = {} as never;

const takers: Record<string, (options: object) => unknown> = {
  postgresOutbox: postgres.postgresOutbox,
  postgresInbox: postgres.postgresInbox,
  postgresNames: postgres.postgresNames,
  postgresOutboxStore: (options) => postgres.postgresOutboxStore(unused, options),
  postgresInboxStore: (options) => postgres.postgresInboxStore(unused, options),
  "PostgreSQL's connect": (options) => postgres.connect({ url: 'postgres://u:p@localhost/d' }, options),
  "PostgreSQL's migrate": (options) => postgres.migrate(unused, unused, options),
  sqlServerOutbox: sqlServer.sqlServerOutbox,
  sqlServerInbox: sqlServer.sqlServerInbox,
  sqlServerNames: sqlServer.sqlServerNames,
  sqlServerOutboxStore: (options) => sqlServer.sqlServerOutboxStore(unused, options),
  sqlServerInboxStore: (options) => sqlServer.sqlServerInboxStore(unused, options),
  "SQL Server's connect": (options) => sqlServer.connect({ url: 'sqlserver://u:p@localhost/d' }, options),
  "SQL Server's migrate": (options) => sqlServer.migrate(unused, unused, options),
  "an outbox's catalogue": (options) =>
    postgres.postgresOutbox({ messages: { t: { schema: z.any(), ...options } } }),
  "an outbox's destination": (options) =>
    postgres.postgresOutbox({ destinations: { d: { type: 'sqs', ...options } } }),
  testTools,
  lambdaContext,
  testMessage: (options) => testMessage({ payload: 1, ...options }),
  sqsEvent: (options) => sqsEvent({ payload: 1 }, options),
  inboxStoreContract: (options) => inboxStoreContract(memoryInbox, options),
};

test.each(Object.entries(takers))('%s refuses an unknown option', async (_, take) => {
  await expect(async () => await take({ team: 'billing' })).rejects.toThrow(
    errorWith('RELAYBOX_CONFIGURATION', /team is unknown \(known names: /),
  );
});
