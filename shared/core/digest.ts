import { hash } from 'node:crypto';
import { storable } from './text.ts';

/** SHA-256 of a list of strings. Each is prefixed with its length, so different lists never hash the same bytes. */
export function digestOfList(...parts: readonly string[]): Buffer {
  return hash('sha256', parts.map((part) => `${Buffer.byteLength(part)}:${part}`).join(''), 'buffer');
}

export const CONSUMER_WORKERS = 'sqs-consumer:';

/** How an `sqsConsumer`'s name in the table of workers begins. A digest compares exactly in any collation. */
export function workerPrefixOf(consumer: string): string {
  return `${CONSUMER_WORKERS}${digestOfList(consumer).toString('hex')}`;
}

/** The whole name. It ends with as much of the consumer's name as surely fits the column, for operators to read. */
export function namedConsumerWorker(consumer: string): string {
  return `${workerPrefixOf(consumer)}:${storable(consumer, 60)}`;
}
