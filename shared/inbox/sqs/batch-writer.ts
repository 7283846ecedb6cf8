import { type Deadline, instant, since } from '../../core/deadline.ts';
import { errorText } from '../../core/error-text.ts';
import { fifoGroupOf, type SqsRecord } from '../../message/envelope/record.ts';
import { refusedByRule, refusesRow } from '../store/database-errors.ts';
import type { RecordReader } from './records.ts';

/** A record and what it holds. Its messages are stored together or not at all. */
export type Arrival = { readonly record: SqsRecord } & ReturnType<RecordReader['read']>;

/** Writes all rows or none. */
type Write = (arrivals: readonly Arrival[]) => Promise<void>;

/** A broken trigger refuses every row, at two statements each. This many cover the largest batch of a FIFO queue. */
const MAX_REFUSED_RECORDS = 10;
/** The time to wake the handlers and to answer. After a timeout, SQS would redeliver the stored records too. */
const RESERVE_MS = 1_000;

/**
 * Writes the records of one batch, in their order. If the database refuses a list, it is halved until the row stands alone:
 *
 * - A record with bad content is stored as an unreadable one.
 * - A record that a trigger or a policy refuses stays on the queue, with the rest of its FIFO group.
 *
 * Any other error may be an outage, so no further statement follows it.
 */
export class BatchWriter {
  readonly stored = new Set<SqsRecord>();
  /** Why the database last refused a record that stays on the queue. */
  refusal: string | undefined;
  readonly #write: Write;
  readonly #deadline: Deadline | undefined;
  readonly #stoppedGroups = new Set<string | undefined>();
  #refusedRecords = 0;

  constructor(write: Write, deadline: Deadline | undefined) {
    this.#write = write;
    this.#deadline = deadline;
  }

  /** Rejects with the database's error if the batch must end. */
  async store(given: readonly Arrival[]): Promise<void> {
    const arrivals = given.filter(({ record }) => !this.#stoppedGroups.has(fifoGroupOf(record)));
    const [first] = arrivals;
    if (!first) return;
    const began = instant();
    try {
      await this.#write(arrivals);
      for (const { record } of arrivals) this.stored.add(record);
    } catch (error) {
      const canGoOn = refusesRow(error) || (refusedByRule(error) && this.#canSearch(since(began)));
      if (!canGoOn) throw error;
      if (arrivals.length === 1) return await this.#setAside(first, error);
      const half = Math.ceil(arrivals.length / 2);
      await this.store(arrivals.slice(0, half));
      await this.store(arrivals.slice(half));
    }
  }

  /** Both halves together take about as long as the statement that failed. */
  #canSearch(statementMs: number): boolean {
    const remainingMs = this.#deadline?.remainingMs() ?? Number.POSITIVE_INFINITY;
    return this.#refusedRecords < MAX_REFUSED_RECORDS && remainingMs > statementMs + RESERVE_MS;
  }

  async #setAside(arrival: Arrival, error: unknown): Promise<void> {
    const { record } = arrival;
    const reason = errorText(error);
    if (refusesRow(error) && 'messages' in arrival)
      return await this.store([{ record, unreadable: { reason: `the database refused it: ${reason}` } }]);
    this.refusal = reason;
    this.#refusedRecords += 1;
    const group = fifoGroupOf(record);
    if (group !== undefined) this.#stoppedGroups.add(group);
  }
}
