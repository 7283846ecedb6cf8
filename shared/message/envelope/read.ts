import { errorText } from '../../core/error-text.ts';
import { Rejected } from '../../core/errors.ts';
import { withoutBom } from '../../core/outside-text.ts';
import type { Headers } from '../message.ts';
import { traceparentOfXRay } from '../trace.ts';
import { fromCloudEvent } from './cloudevents.ts';
import { formerCloudEvent, fromUnmarked } from './earlier-releases.ts';
import { fromDetail, fromEventBridge } from './eventbridge.ts';
import { asObject, type JsonObject, parseObject, stringsOf } from './json.ts';
import { names } from './names.ts';
import { PARSED_BODY, wasParsed, withLostQuotes } from './parsed-body.ts';
import { METADATA_ATTRIBUTE } from './plain-attributes.ts';
import { fromPlainDetail, isPlainDetail } from './plain-detail.ts';
import { type Candidate, type ReadMessage, toMessage } from './read-message.ts';
import { fifoGroupOf, type SqsRecord } from './record.ts';
import { fromSns, type Unwrapped } from './sns.ts';
import { fromSqs, hasOurAttributes } from './sqs.ts';

export type { SqsRecord };

/** The result for a record that can be stored but not understood. */
export interface Unreadable {
  readonly unreadable: { readonly reason: string };
}

/** What a record turned out to be. */
export type ReadResult = { readonly message: ReadMessage } | Unreadable;

/** The choices in reading a record. */
export interface EnvelopeOptions {
  /**
   * Whether `{ metadata, data }` needs Relaybox's mark. Choose `optional` if your own programs send that format without
   * it. Every such object with a `metadata.id` then counts as Relaybox's. Events from a Relaybox relay are recognised
   * either way. The mark does not authenticate the sender.
   * @default `RELAYBOX_ENVELOPE_MARK`, or `required`
   */
  readonly envelopeMark?: 'required' | 'optional' | undefined;
  /**
   * Whether the group of a FIFO message becomes its partition key, if the message names none. With `key`, a Failed
   * message blocks its group. With `ignore`, a group's messages run in parallel.
   * @default `RELAYBOX_FIFO_GROUP`, or `key`
   */
  readonly fifoGroup?: 'key' | 'ignore' | undefined;
}

const MAX_NESTED_NOTIFICATIONS = 3;

/** Reads a record in any of the known envelopes. Never throws. */
export function readRecord(
  record: SqsRecord,
  options: EnvelopeOptions = {},
  inner = unwrap(record, options),
): ReadResult {
  try {
    if (wasParsed(record)) throw new Rejected(PARSED_BODY);
    if (typeof record.body !== 'string') throw new Rejected('it has no body');
    const { body, attributes, json, group } = inner;
    if (hasOurAttributes(attributes)) {
      const candidate = fromSqs(attributes, withLostQuotes(body, record));
      // The relay uses the id as the group of a message that has no key. Any other group stands for a key.
      const partitionKey = candidate.partitionKey ?? (group === candidate.id ? null : group);
      return { message: traced({ ...candidate, partitionKey }, inner) };
    }
    const candidate =
      json &&
      (fromPlainDetail(json, body) ??
        fromUnmarked(json, body, options.envelopeMark === 'optional') ??
        fromEventBridge(json, body) ??
        fromCloudEvent(json, body) ??
        fromDetail(json, body));
    if (!candidate) throw new Rejected(unknownFormat(inner));
    if (candidate.ours) return { message: traced(candidate, inner) };
    const former = candidate.externalId && { formerly: formerCloudEvent(candidate) };
    const partitionKey = candidate.partitionKey ?? undefined;
    return { message: withTransport({ ...candidate, ...former, partitionKey }, inner) };
  } catch (error) {
    return { unreadable: { reason: errorText(error) } };
  }
}

interface Inner extends Unwrapped {
  readonly json?: JsonObject | undefined;
  /** The FIFO group, if it may stand for a key. */
  readonly group: string | null;
  readonly xRay: string | undefined;
}

/** Removes SNS's notifications from around a record's body. */
export function unwrap(record: SqsRecord, { fifoGroup }: EnvelopeOptions): Inner {
  const group = (fifoGroup !== 'ignore' && fifoGroupOf(record)) || null;
  const xRay = record.attributes?.AWSTraceHeader;
  let inner: Unwrapped = { body: record.body, attributes: attributesOf(record), headers: {} };
  // Under our attributes or beside `_relaybox`, the body is the payload, even if it looks like an envelope.
  for (let depth = 0; !hasOurAttributes(inner.attributes); depth++) {
    const body = typeof inner.body === 'string' ? withoutBom(inner.body) : inner.body;
    const json = parseObject(body);
    const next = json && !isPlainDetail(json) && depth < MAX_NESTED_NOTIFICATIONS && fromSns(json);
    if (!next) return { ...inner, body, json, group, xRay };
    inner = next;
  }
  return { ...inner, group, xRay };
}

/** The text attributes, and our Binary one in base64, as an SNS notification has it. */
function attributesOf({ messageAttributes: given }: SqsRecord): Headers {
  const texts = stringsOf(given, (attribute) => asObject(attribute)?.['stringValue']);
  const metadata = given?.[METADATA_ATTRIBUTE]?.binaryValue;
  return typeof metadata === 'string' ? { ...texts, [METADATA_ATTRIBUTE]: metadata } : texts;
}

/** Completes another program's message with what the transport knows: its FIFO group, trace context and topic. */
export function withTransport(candidate: Candidate, inner: Inner): ReadMessage {
  const { traceparent, tracestate, baggage } = inner.attributes;
  const { partitionKey = inner.group } = candidate;
  const headers = { traceparent, tracestate, baggage, ...candidate.headers, ...inner.headers };
  return traced({ ...candidate, partitionKey, headers }, inner);
}

/** A message without a trace context of its own continues the X-Ray trace that SQS carried. */
function traced(candidate: Candidate, { xRay }: Inner): ReadMessage {
  const message = toMessage(candidate);
  const traceparent = message.headers['traceparent'] ?? traceparentOfXRay(String(xRay));
  return traceparent === undefined ? message : { ...message, headers: { ...message.headers, traceparent } };
}

function unknownFormat({ json, headers }: Inner): string {
  const wrapped = 'sns-topic-arn' in headers;
  const known = `${wrapped ? '' : 'an SNS notification, '}an EventBridge event or a CloudEvent`;
  const subject = wrapped ? 'the message inside the SNS notification' : 'it';
  return `${subject} has no ${names.id} attribute, and its body is not ${json ? known : 'a JSON object'}. Add a mapping for this format`;
}
