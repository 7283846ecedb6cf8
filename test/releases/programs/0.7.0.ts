// Types as programs for 0.7.0 make and read them.
import { defineMessages } from 'relaybox';
import type { Inbox, postgresInbox } from 'relaybox/postgres';
import {
  type BoundInbox,
  type FullHandlerContext,
  type FullTransactionalContext,
  type PostgresTx,
  type TransactionTools,
  withTransaction,
} from 'relaybox/postgres/lambda';
import type { sqlServerInbox } from 'relaybox/sqlserver';
import * as z from 'zod';

const messages = defineMessages({ placed: { destination: 'orders', schema: z.object({ id: z.string() }) } });
export const destination: 'orders' = messages.placed.destination;

export const added: Promise<{ readonly added: boolean }> = withTransaction(
  ({ outbox }) => outbox.add({ messageType: 'placed', payload: { id: '1' } }),
  { messages },
);

// A test's stand-ins have no `inbox.cancel`.
declare const inbox: BoundInbox;
declare const others: Omit<FullHandlerContext, 'inbox'>;
export const context: FullHandlerContext = { ...others, inbox };
export const tools: TransactionTools<PostgresTx> = context;
export const ofMiddy: FullTransactionalContext<PostgresTx> = { relaybox: tools };

// Nor do those of typed mocks, which take their types from the functions.
declare const unbound: Inbox<unknown>;
export const ofPostgres: ReturnType<typeof postgresInbox> = unbound;
export const ofSqlServer: ReturnType<typeof sqlServerInbox> = unbound;
export const mocked = (...[work]: Parameters<typeof withTransaction>): unknown => work(tools);

// A generic wrapper keeps the result's type.
declare function timed<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
): (...args: Args) => Result;
export const wrapped: Promise<number> = timed(withTransaction)(() => 1);
