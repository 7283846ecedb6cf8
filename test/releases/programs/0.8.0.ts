// Types as programs for 0.8.0 make and read them.
import middy from '@middy/core';
import { type Catalogue, defineMessages, type InboxStore, type MessageDefinition, NotYet } from 'relaybox';
import { sqsConsumer as ownConsumer, inboxHandler as ownHandler } from 'relaybox/lambda';
import { postgresInbox, postgresOutbox } from 'relaybox/postgres';
import {
  type FullBoundInbox,
  inboxBatchHandler,
  inboxHandler,
  sqsConsumer,
  transactional,
  withTransaction,
} from 'relaybox/postgres/lambda';
import { sqlServerInbox, sqlServerOutbox } from 'relaybox/sqlserver';
import {
  type SqlServerTx,
  inboxBatchHandler as sqlServerBatchHandler,
  sqsConsumer as sqlServerConsumer,
  inboxHandler as sqlServerHandler,
  transactional as sqlServerMiddleware,
  withTransaction as sqlServerTransaction,
} from 'relaybox/sqlserver/lambda';
import { testTools } from 'relaybox/testing';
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

// Wrappers and tests build each inferred box and context by hand. If one of these lines fails, a type has gained a
// required member, which breaks those programs. Don't add it here: make it an option, or a function that takes the tools.
declare const stub: never;
const bound = { add: stub, cancel: stub };
const unbound = { ...bound, wake: stub };
const logger = { debug: stub, info: stub, warn: stub, error: stub };
const tools = { tx: stub, outbox: bound, inbox: bound };
const context = { ...tools, signal: stub, logger };
const ending = { ...context, reason: '', valid: true };
const ofMiddy = { tx: stub, outbox: { add: stub } };

const boxes = [postgresOutbox(), postgresInbox(), sqlServerOutbox(), sqlServerInbox()] as const;
export const boxesByHand: typeof boxes = [unbound, unbound, unbound, unbound];
const ofTest = testTools({ messages });
export const testToolsByHand: typeof ofTest = { ...context, added: stub, received: stub };

void withTransaction((given) => tools satisfies typeof given);
void withTransaction((given) => tools satisfies typeof given, { messages });
inboxHandler(
  { messageType: 'placed', onFailed: (_, given) => ending satisfies typeof given },
  (_, given) => context satisfies typeof given,
);
inboxHandler({ placed: { handle: (_, given) => context satisfies typeof given } });
inboxHandler({ placed: { handle: (_, given) => context satisfies typeof given } }, { messages });
inboxBatchHandler({ messageType: 'placed' }, (_, given) => context satisfies typeof given);
sqsConsumer({}, (_, given) => context satisfies typeof given);
middy()
  .use(transactional())
  .handler((_, { relaybox }) => ofMiddy satisfies typeof relaybox);

void sqlServerTransaction((given) => tools satisfies typeof given);
void sqlServerTransaction((given) => tools satisfies typeof given, { messages });
sqlServerHandler(
  { messageType: 'placed', onFailed: (_, given) => ending satisfies typeof given },
  (_, given) => context satisfies typeof given,
);
sqlServerHandler({ placed: { handle: (_, given) => context satisfies typeof given } });
sqlServerHandler({ placed: { handle: (_, given) => context satisfies typeof given } }, { messages });
sqlServerBatchHandler({ messageType: 'placed' }, (_, given) => context satisfies typeof given);
sqlServerConsumer({}, (_, given) => context satisfies typeof given);
middy()
  .use(sqlServerMiddleware())
  .handler((_, { relaybox }) => ofMiddy satisfies typeof relaybox);

declare const store: InboxStore<unknown>;
const ownContext = { tx: stub, inbox: { add: stub }, signal: stub, logger };
const ownEnding = { ...ownContext, reason: '', valid: true };
ownHandler(
  { store, messageType: 'placed', onFailed: (_, given) => ownEnding satisfies typeof given },
  (_, given) => ownContext satisfies typeof given,
);
ownConsumer({ store }, (_, given) => ownContext satisfies typeof given);

// A stand-in for SQL Server's `query` can count on its values.
type Query = SqlServerTx['query'];
export const inferred: Query = async (text, values) => ({ rows: values.map((value) => ({ text, value })) });
export const annotated: Query = async (text: string, values: unknown[]) => ({ rows: [{ text, values }] });
export const forwarded: Query = (...args) => inferred(...args);
declare const send: (text: string, values: unknown[]) => ReturnType<Query>;
export const passedOn: Query = (...args) => send(...args);
export const countValues = (...[, values]: Parameters<Query>): number => values.length;

// A catalogue is a record with names as its keys.
export const asRecord = (all: Catalogue): Record<string, MessageDefinition> => all;
export const nameOf = (type: keyof Catalogue): string => type;
