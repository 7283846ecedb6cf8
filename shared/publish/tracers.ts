/** Tracers that wrap the AWS SDK write into a command's input. This file puts back what they changed of a message. */
import type { PutEventsRequestEntry } from '@aws-sdk/client-eventbridge';
import type { MessageAttributeValue, SQSClient } from '@aws-sdk/client-sqs';
import type { EventBridgeEnvelope } from '../message/envelope/eventbridge.ts';
import type { SqsEnvelope } from '../message/envelope/sqs.ts';
import type { Format } from '../message/limits.ts';

interface BatchEntry {
  MessageAttributes?: Record<string, MessageAttributeValue> | undefined;
}

/** Calls `restore` at the last step before the SDK turns the input into a request. */
export function afterTracers<Input>(
  command: { readonly input: Input; readonly middlewareStack?: object },
  restore: (input: Input) => void,
): void {
  // An application's test may replace the command's class with one that only holds the input.
  (command.middlewareStack as SQSClient['middlewareStack'] | undefined)?.add(
    (next) => (args) => {
      restore(args.input as Input);
      return next(args);
    },
    { step: 'serialize', priority: 'high' },
  );
}

/** A tracer writes the relay's trace over the producer's. What it adds under other names stays. */
export function restoreAttributes(entries: readonly BatchEntry[], envelopes: readonly SqsEnvelope[]): void {
  for (const [index, entry] of entries.entries()) {
    const own = envelopes[index]?.attributes ?? {};
    for (const name of Object.keys(own)) {
      if (entry.MessageAttributes?.[name]?.StringValue === own[name]) continue;
      const attribute = { DataType: 'String', StringValue: own[name] };
      entry.MessageAttributes = { ...entry.MessageAttributes, [name]: attribute };
    }
  }
}

/**
 * Datadog's tracer appends a member to a detail, or parses and rewrites it, which rounds large integers. A member that
 * is appended to `{ metadata, data }` stays. In a plain detail, it would become part of the payload.
 */
export function restoreDetails(
  entries: readonly PutEventsRequestEntry[],
  envelopes: readonly EventBridgeEnvelope[],
  format: Format | undefined,
): void {
  for (const [index, { detail }] of envelopes.entries()) {
    const entry = entries[index];
    if (!entry || entry.Detail === detail) continue;
    const onlyAppended = entry.Detail?.startsWith(`${detail.slice(0, -1)},`);
    if (format === 'plain' || !onlyAppended) entry.Detail = detail;
  }
}
