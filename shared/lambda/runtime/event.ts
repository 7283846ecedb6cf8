/**
 * Tells what a function was invoked with. Success makes a trigger delete its event, so a function must refuse any
 * event that carries data which it cannot read.
 */
import { ConfigurationError } from '../../core/errors.ts';
import type { Telemetry } from '../../core/telemetry.ts';
import { asObject } from '../../message/envelope/json.ts';
import { UNREADABLE_TYPE } from '../../message/envelope/names.ts';
import type { SqsRecord } from '../../message/envelope/record.ts';

/** How error messages describe the events that start a sweep. */
export const SWEEPS = 'a sweep (an event without data, such as {"sweep":true})';

/** Where Lambda's triggers, the envelopes and a message itself keep their data. */
const DATA_FIELDS = [
  ...['Records', 'records', 'messages', 'rmqMessagesByQueue', 'events', 'awslogs', 'requestContext'],
  ...['detail', 'body', 'Message', 'data', 'payload'],
];

/** True for an event that has no data where a trigger or an envelope would put it. */
export function isSweep(event: unknown): boolean {
  return !carriesData(event);
}

/**
 * Call it after a sweep, in a function that people may send messages to. A bare payload looks like the input of an EventBridge schedule,
 * so the sweep must run. But success would make its sender delete it.
 */
export function refuseBarePayload(event: unknown, who: string): void {
  if (!isBarePayload(event)) return;
  throw new ConfigurationError(
    `${who} was invoked with content that it cannot take as a message. It has only run a sweep. Send messages through an SQS queue, or with inbox.add. In relaybox local, invoke the message type instead of the function. Let EventBridge or a warmer send {"sweep":true}.`,
  );
}

function isBarePayload(event: unknown): boolean {
  const fields = asObject(event);
  if (!fields) return event !== '' && !isEmpty(event);
  if (fields['sweep'] === true || isScheduled(event)) return false;
  return Object.keys(fields).some((name) => name !== 'sweep' && !DATA_FIELDS.includes(name));
}

function carriesData(event: unknown): boolean {
  if (Array.isArray(event)) return event.length > 0;
  return !isScheduled(event) && DATA_FIELDS.some((name) => !isEmpty(asObject(event)?.[name]));
}

function isScheduled(event: unknown): boolean {
  const { source, 'detail-type': type } = asObject(event) ?? {};
  return type === undefined
    ? source === 'aws.events' || source === 'aws.scheduler'
    : type === 'Scheduled Event';
}

function isEmpty(value: unknown): boolean {
  return typeof value === 'object' ? Object.keys(value ?? {}).length === 0 : value === undefined;
}

/**
 * The records of an SQS event. An entry without an id can be neither stored nor reported, so it is logged and skipped.
 * @throws {ConfigurationError} for any other event
 */
export function recordsOf(
  event: unknown,
  who: string,
  takes: string,
  telemetry?: Telemetry,
): readonly SqsRecord[] {
  const entries = asObject(event)?.['Records'];
  if (!Array.isArray(entries)) throw wrongEvent(event, who, takes);
  const records = entries.filter(isSqsRecord);
  const skipped = entries.length - records.length;
  if (skipped === 0) return records;
  if (records.length === 0) throw wrongEvent(event, who, takes);
  telemetry?.count('Unreadable', skipped, UNREADABLE_TYPE);
  telemetry?.logger.error('Skipped event records that have no SQS message id', { records: skipped });
  return records;
}

/** The error for an event that a function does not take. It names the kind of event and none of its content. */
export function wrongEvent(event: unknown, who: string, takes: string): ConfigurationError {
  return new ConfigurationError(
    `${who} was invoked with ${kindOf(event)}, but it expects ${takes}. Send other events to an SQS queue, and read that queue with an inbox or an sqsConsumer. For another broker, such as Amazon MQ or Kafka, call inbox.add in a function of your own: see docs/guides/use-your-own-publisher.md#receive-from-another-broker`,
  );
}

/** Like `recordsOf`, but any other event has none. */
export function sqsRecordsIn(event: unknown): SqsRecord[] {
  const entries = asObject(event)?.['Records'];
  return Array.isArray(entries) ? entries.filter(isSqsRecord) : [];
}

function isSqsRecord(entry: unknown): entry is SqsRecord {
  const id = asObject(entry)?.['messageId'];
  return typeof id === 'string' && id !== '';
}

function kindOf(event: unknown): string {
  if (!carriesData(event)) return 'an event without records';
  if (Array.isArray(event)) return 'an array (an EventBridge Pipes batch)';
  const fields = asObject(event);
  if (!fields) return `a ${typeof event}`;
  if ('detail-type' in fields) return 'an EventBridge event';
  if ('deliveryStreamArn' in fields) return 'a Firehose event';
  const record = Array.isArray(fields['Records']) ? asObject(fields['Records'][0]) : fields;
  const source = record?.['eventSource'] ?? record?.['EventSource'];
  if (source === 'aws:sqs') return 'a malformed SQS event';
  return typeof source === 'string' && /^[\w:-]{1,40}$/.test(source)
    ? `an event from ${source}`
    : 'an unknown kind of event';
}
