import { ConfigurationError } from '../core/errors.ts';
import { silent } from '../core/telemetry.ts';
import type { HandlerContextOf } from '../lambda/transaction/bound-handler.ts';
import type { BoundOutbox } from '../lambda/transaction/bound-outbox.ts';
import type { Catalogue } from '../message/catalogue.ts';
import type { NewMessage, OutboxRow } from '../message/message.ts';
import { createOutbox } from '../outbox/producer.ts';
import { type AddedMessage, toAdded } from './tables.ts';

/** A handler's second argument, with the messages that it added. */
export interface TestTools<Tx, Messages extends Catalogue> extends HandlerContextOf<Tx, Messages> {
  added(): AddedMessage<Messages>[];
}

/**
 * A handler's second argument for a test without a database. Its outbox validates like the real one, and keeps the
 * messages in memory. Pass your own `tx` if the handler runs queries.
 *
 * @example
 * const tools = testTools({ messages });
 * await onOrderPlaced(testMessage({ payload: { orderId: '1' } }), tools);
 * assert.equal(tools.added().length, 1);
 */
export function testTools<Messages extends Catalogue = Catalogue, Tx = never>({
  messages,
  tx,
}: {
  readonly messages?: Messages;
  readonly tx?: Tx;
} = {}): TestTools<Tx, Messages> {
  const stored = new Map<string, OutboxRow>();
  const insert = async (_: null, rows: readonly OutboxRow[]) =>
    new Set(rows.filter((row) => !stored.has(row.id) && stored.set(row.id, row)).map(({ id }) => id));
  const outbox = createOutbox<null>({ insert }, { messages });
  const query = () =>
    Promise.reject(
      new ConfigurationError('testTools has no database. Pass the tx option, or use testRelaybox()'),
    );
  return {
    tx: tx ?? ({ query } as Tx),
    outbox: { add: (given: NewMessage) => outbox.add(null, given) } as unknown as BoundOutbox<Messages>,
    signal: new AbortController().signal,
    logger: silent.logger,
    added: () => [...stored.values()].map(toAdded) as AddedMessage<Messages>[],
  };
}
