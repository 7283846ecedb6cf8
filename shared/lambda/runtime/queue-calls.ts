/**
 * How a consumer or an ingest tells the wrapper of its bundle what it was given, and what it answered. The application's
 * code stands between the two, and may drop the context or run the call in another async context. So the records' ids
 * say which invocation a call belongs to.
 */
import { sharedByCopies } from '../../core/copies.ts';
import type { SqsBatchResponse } from '../../inbox/sqs/records.ts';
import type { SqsRecord } from '../../message/envelope/record.ts';
import { sqsRecordsIn } from './event.ts';

/** One call of a consumer or an ingest. It holds copies, because the application may change the event and the response. */
export class QueueCall {
  /** The function that was called. One handler may give a record to several. */
  readonly receiver: object;
  readonly records: readonly Pick<SqsRecord, 'messageId' | 'body'>[];
  /** The ids of the failed records, or undefined if the call has thrown. It never rejects. */
  readonly failed: Promise<readonly string[] | undefined>;
  isRunning = true;

  constructor(receiver: object, event: unknown, response: Promise<SqsBatchResponse>) {
    this.receiver = receiver;
    this.records = sqsRecordsIn(event).map(({ messageId, body }) => ({ messageId, body }));
    this.failed = this.#follow(response);
  }

  async #follow(response: Promise<SqsBatchResponse>): Promise<string[] | undefined> {
    try {
      const { batchItemFailures } = await response;
      return batchItemFailures.map(({ itemIdentifier }) => itemIdentifier);
    } catch {
      return undefined;
    } finally {
      this.isRunning = false;
    }
  }
}

/** An invocation that is under way. */
export interface WatchedBatch {
  readonly ids: ReadonlySet<string>;
  /** In the order in which they began. */
  readonly calls: QueueCall[];
}

/** On Managed Instances and in tests, a process can have several. */
export const watchedBatches = sharedByCopies('watchedBatches.1', () => new Set<WatchedBatch>());

/** Adds a call that has just begun to the invocation that it belongs to. */
export function noteCall(receiver: object, event: unknown, response: Promise<SqsBatchResponse>): void {
  if (watchedBatches.size === 0) return;
  const call = new QueueCall(receiver, event, response);
  const owners = [...watchedBatches].filter(({ ids }) =>
    call.records.some(({ messageId }) => ids.has(messageId)),
  );
  // If the application has made up the records, they may stand for those of any invocation.
  for (const { calls } of owners.length > 0 ? owners : watchedBatches) calls.push(call);
}
