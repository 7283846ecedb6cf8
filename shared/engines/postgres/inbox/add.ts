import type { SqlExecutor } from '../../../core/executor.ts';
import { characters } from '../../../core/text.ts';
import { createInbox, type Inbox, type InboxOptions } from '../../../inbox/add/add.ts';
import { addThroughRoutine } from '../../../inbox/store/add-rows.ts';
import { storableRow } from '../../../inbox/store/new-row.ts';
import type { AddRowsOptions, NewInboxRow } from '../../../inbox/store/store.ts';
import type { Catalogue } from '../../../message/catalogue.ts';
import { tableNamesOf } from '../../../outbox/producer-environment.ts';
import { callRoutine, type PostgresProducerTransaction } from '../callers-transaction.ts';
import { type Names, postgresNames } from '../names.ts';

/**
 * The inbox on PostgreSQL, for messages that do not arrive through SQS: webhooks, other brokers and your own jobs.
 *
 * @example
 * const inbox = postgresInbox();
 * await client.query('BEGIN');
 * await inbox.add(client, { source: 'stripe', id: event.id, messageType: event.type, payload: event });
 * await client.query('COMMIT');
 * await inbox.wake(event.type);
 */
export function postgresInbox<Messages extends Catalogue = Catalogue>(
  options: InboxOptions<Messages> = {},
): Inbox<PostgresProducerTransaction, Messages> {
  const names = postgresNames(tableNamesOf(options));
  return createInbox((tx, ...args) => addRows(tx, names, ...args), options);
}

/** Stores rows in the caller's transaction, and tells for each whether it was new. */
export function addRows(
  tx: SqlExecutor,
  names: Names,
  rows: readonly NewInboxRow[],
  options: AddRowsOptions = {},
): Promise<boolean[]> {
  return addThroughRoutine(
    rows,
    options,
    (row, n) => storableRow(row, n, { unit: 'characters', lengthOf: characters }),
    (json) => callRoutine(tx, names, 'inbox.add', json),
  );
}
