import type { SqlExecutor } from '../../../core/executor.ts';
import { characters } from '../../../core/text.ts';
import { createInbox, type Inbox, type InboxOptions } from '../../../inbox/add/add.ts';
import { storableRow } from '../../../inbox/store/new-row.ts';
import type { NewInboxRow } from '../../../inbox/store/store.ts';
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
  return createInbox((tx, rows) => addRows(tx, names, rows), options);
}

/** Stores rows in the caller's transaction, and tells for each whether it was new. */
export async function addRows(
  tx: SqlExecutor,
  names: Names,
  given: readonly NewInboxRow[],
): Promise<boolean[]> {
  const rows = given.map((row, n) => storableRow(row, n, { unit: 'characters', lengthOf: characters }));
  const added = new Set(await callRoutine(tx, names, 'inbox.add', JSON.stringify(rows)));
  return rows.map(({ id }) => added.has(id));
}
