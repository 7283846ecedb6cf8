import type { Deadline } from '../../core/deadline.ts';
import { defaults } from '../../core/defaults.ts';
import { errorText } from '../../core/error-text.ts';
import { UNREADABLE_TYPE } from '../../message/envelope/names.ts';
import { restoreRecord } from '../../message/envelope/record.ts';
import type { TransactionLimits } from '../../transaction/transaction.ts';
import { refusedByRule, refusesRow } from '../store/database-errors.ts';
import type { ClaimedInboxMessage, FullInboxStore } from '../store/store.ts';
import { Ingest, type IngestOptions } from './ingest.ts';

interface RereadOptions extends IngestOptions {
  readonly store: Pick<
    FullInboxStore,
    'ingest' | 'findRows' | 'claim' | 'begin' | 'markProcessed' | 'markFailed'
  >;
  /** Must outlast the invocation. */
  readonly leaseMs: number;
  /** Further batches are claimed until then. @default one batch only */
  readonly until?: Deadline | undefined;
}

const limits: TransactionLimits = { idleMs: 10_000, lockMs: 5_000, statementMs: 10_000 };

/**
 * Reads the unreadable records that an operator has requeued, typically after fixing the mapping. A record's messages
 * are stored first, and then its row becomes Processed. After a crash in between, they are duplicates. So is a message
 * that has arrived by another route. The messages keep their order, unless several instances read them at once.
 */
export async function reread(options: RereadOptions): Promise<void> {
  const { store, consumer, source, leaseMs, until } = options;
  const run = new Ingest(options);
  do {
    const { messages } = await store.claim({
      consumer,
      messageType: UNREADABLE_TYPE,
      // Another inbox's records need that inbox's mapping.
      source,
      limit: defaults.batchSize,
      maxBytes: defaults.claimBytes,
      leaseMs,
      onFailedKey: 'skip',
    });
    if (messages.length === 0) break;
    for (const message of messages) await settle(store, message, await storeAgain(run, message));
  } while (until && until.remainingMs() > 0);
  await run.wake();
}

/** Returns the reason if the record is still unreadable. */
async function storeAgain(run: Ingest, message: ClaimedInboxMessage): Promise<string | undefined> {
  const arrival = run.read(restoreRecord(message));
  if ('unreadable' in arrival) return arrival.unreadable.reason;
  // The unreadable row occupies SQS's id. A message under the same id would be lost as its duplicate.
  const messages = arrival.messages.map((each) =>
    each.id === message.externalMessageId ? { ...each, externalId: `${each.id}#read` } : each,
  );
  try {
    await run.write([{ ...arrival, messages }]);
    return undefined;
  } catch (error) {
    if (!refusesRow(error) && !refusedByRule(error)) throw error;
    return `the database refused it: ${errorText(error)}`;
  }
}

async function settle(
  store: RereadOptions['store'],
  message: ClaimedInboxMessage,
  problem: string | undefined,
): Promise<void> {
  if (problem !== undefined) {
    const reason = `The record still could not be read: ${problem}`;
    await store.markFailed([{ message, reason, retryInSeconds: undefined }], { onFailedKey: 'skip' });
    return;
  }
  const transaction = await store.begin(limits);
  const marked = await store.markProcessed(transaction, message).catch(() => undefined);
  await (marked ? transaction.commit() : transaction.rollback());
}
