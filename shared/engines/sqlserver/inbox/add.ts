import { createInbox, type Inbox, type InboxOptions } from '../../../inbox/add/add.ts';
import { addThroughRoutine, type RoutineOptions } from '../../../inbox/store/add-rows.ts';
import type { NewInboxRow } from '../../../inbox/store/store.ts';
import type { Catalogue } from '../../../message/catalogue.ts';
import { tableNamesOf } from '../../../outbox/producer-environment.ts';
import { type Names, sqlServerNames } from '../names.ts';
import { callRoutine, type SqlServerProducerTransaction } from '../producer.ts';
import { toJson } from './ingest.ts';

/**
 * The inbox on SQL Server, for messages that do not arrive through SQS: webhooks, other brokers and your own jobs.
 *
 * @example
 * const inbox = sqlServerInbox();
 * await transaction.begin();
 * await inbox.add(transaction, { source: 'stripe', id: event.id, messageType: event.type, payload: event });
 * await transaction.commit();
 * await inbox.wake(event.type);
 */
export function sqlServerInbox<Messages extends Catalogue = Catalogue>(
  options: InboxOptions<Messages> = {},
): Inbox<SqlServerProducerTransaction, Messages> {
  const names = sqlServerNames(tableNamesOf(options));
  return createInbox((tx, ...args) => addRows(tx, names, ...args), options);
}

/** Stores rows in the caller's transaction, and tells for each whether it was new. */
export function addRows(
  tx: SqlServerProducerTransaction,
  names: Names,
  rows: readonly NewInboxRow[],
  options: RoutineOptions = {},
): Promise<boolean[]> {
  return addThroughRoutine(rows, options, toJson, (json) => callRoutine(tx, names, 'inbox.add', json));
}
