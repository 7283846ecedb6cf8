import type { SqsRecord } from '../../message/envelope/record.ts';

/** The trigger's default batch size. A smaller batch suggests that the queue is nearly empty. */
const MIN_RECORDS = 10;
/** After such a wait, one more second matters little. It is also far more than two servers' clocks usually differ. */
const MIN_WAIT_MS = 5_000;

/**
 * True if the batch shows that ingest is behind its queue. Waking every handler for each such batch would cost more CPU
 * than storing it. All records must be old, because a single redelivery can arrive among fresh messages.
 */
export function isBacklog(records: readonly SqsRecord[]): boolean {
  return records.length >= MIN_RECORDS && records.every(hasWaited);
}

/** A record without a time counts as fresh. */
function hasWaited({ attributes }: SqsRecord): boolean {
  const sentAt = Number(attributes?.SentTimestamp);
  return sentAt > 0 && Date.now() - sentAt >= MIN_WAIT_MS;
}
