import type { Headers } from '../message.ts';
import { asObject, type JsonObject, stringsOf } from './json.ts';

/** A body and its attributes, without the SNS notification that may have been around them. */
export interface Unwrapped {
  readonly body: string;
  /** The message attributes that have a text value, and `relaybox-metadata` in base64. */
  readonly attributes: Headers;
  /** `sns-message-id`, `sns-topic-arn`, `sns-subject` and `sns-timestamp`, if there was a notification. */
  readonly headers: Headers;
}

/** Unwraps a notification, which is what SNS sends without raw delivery. Returns undefined for anything else. */
export function fromSns(notification: JsonObject): Unwrapped | undefined {
  const { Type: type, TopicArn: topic, Message: body, MessageAttributes: attributes } = notification;
  if (type !== 'Notification' || typeof topic !== 'string' || typeof body !== 'string') return undefined;
  return {
    body,
    attributes: stringsOf(attributes, (attribute) => asObject(attribute)?.['Value']),
    headers: stringsOf({
      'sns-message-id': notification['MessageId'],
      'sns-topic-arn': topic,
      'sns-subject': notification['Subject'],
      'sns-timestamp': notification['Timestamp'],
    }),
  };
}
