import { Rejected } from '../../core/errors.ts';
import { eventBridgeDetailType, eventBridgeLevels, type Format, transports } from '../limits.ts';
import type { OutgoingMessage } from '../message.ts';
import { escapeNoncharacters, nesting } from '../serialise.ts';
import { fromCloudEvent } from './cloudevents.ts';
import { asObject, isJson, type JsonObject, memberText } from './json.ts';
import { fromMetadata, isMarked, metadataOf } from './metadata.ts';
import { factsOf } from './names.ts';
import { toPlainDetail } from './plain-detail.ts';
import type { Candidate } from './read-message.ts';

/** A message in EventBridge's form. The event's own id is new at each publish, so the identity is in the detail. */
export interface EventBridgeEnvelope {
  readonly source: string;
  readonly detailType: string;
  /** `{ metadata, data }` or a plain detail, with the payload's text as it was stored. */
  readonly detail: string;
  /** What counts towards EventBridge's limit: source, detail type and detail. */
  readonly bytes: number;
}

/** EventBridge's size limit for an event and for a call. */
export const eventBridgeBytes = transports.eventbridge.maxBytes;

/** The fields of another program's event that handlers get as `eventbridge-<field>` headers. */
const HEADER_FIELDS = ['id', 'source', 'time', 'account', 'region', 'resources', 'replay-name'];

/** Converts a message for EventBridge. Throws `Rejected` if EventBridge can never carry it. */
export function toEventBridge(
  message: OutgoingMessage,
  options: { readonly source: string; readonly format?: Format | undefined },
): EventBridgeEnvelope {
  const { source } = options;
  const detailType = message.messageType;
  if (detailType.length > eventBridgeDetailType) {
    throw new Rejected(
      `the message type has ${detailType.length} characters, but EventBridge's DetailType limit is ${eventBridgeDetailType}`,
    );
  }
  if (detailType === '') throw new Rejected('the message type is empty, but EventBridge needs a DetailType');
  const { facts, headers } = factsOf(message, source);
  const write = options.format === 'plain' ? toPlainDetail : toDetail;
  // A rule may hand the event to a queue, and SQS refuses these characters.
  const detail = escapeNoncharacters(write(message.payload, metadataOf(facts, headers)));
  const levels = nesting(detail);
  if (levels > eventBridgeLevels) {
    throw new Rejected(
      `with this payload, the event detail is nested ${levels} levels deep, but EventBridge allows only ${eventBridgeLevels}`,
    );
  }
  const bytes = Buffer.byteLength(source) + Buffer.byteLength(detailType) + Buffer.byteLength(detail);
  if (bytes > eventBridgeBytes) {
    throw new Rejected(`the EventBridge event is ${bytes} bytes, but the limit is ${eventBridgeBytes}`);
  }
  return { source, detailType, detail, bytes };
}

/** Reads an event whose detail is ours, a CloudEvent, or another program's. Returns undefined if it is not an event. */
export function fromEventBridge(event: JsonObject, text: string): Candidate | undefined {
  const { id, source, 'detail-type': type } = event;
  if (typeof type !== 'string' || typeof source !== 'string' || !('detail' in event)) return undefined;
  const detail = asObject(event['detail']) ?? {};
  const payload = memberText(text, 'detail') ?? 'null';
  const ours = fromDetail(detail, payload);
  if (ours) return { ...ours, type: ours.type ?? type, source: ours.source ?? source };
  const foreign: Candidate = fromCloudEvent(detail, payload) ?? { id, type, source, payload };
  const headers = Object.fromEntries(HEADER_FIELDS.map((field) => [`eventbridge-${field}`, event[field]]));
  return { ...foreign, headers: { ...foreign.headers, ...headers } };
}

/** Reads our `{ metadata, data }`. Returns undefined if it lacks our mark. */
export function fromDetail(detail: JsonObject, text: string): Candidate | undefined {
  return isMarked(detail['metadata']) ? readDetail(detail, text) : undefined;
}

/** Reads a `{ metadata, data }` that is known to be ours. */
export function readDetail(detail: JsonObject, text: string): Candidate {
  const metadata = asObject(detail['metadata']) ?? {};
  const fields = fromMetadata('metadata', metadata, () => memberText(text, 'metadata') ?? '');
  return { ...fields, payload: payloadOf(detail, text, metadata['encoding']), ours: true };
}

function payloadOf({ data }: JsonObject, text: string, encoding: unknown): string {
  if (encoding === undefined) return memberText(text, 'data') ?? 'null';
  if (encoding === 'text' && typeof data === 'string') return data;
  throw new Rejected('if metadata.encoding is set, it must be "text" and data must be a string');
}

function toDetail(payload: string, metadata: JsonObject): string {
  const json = isJson(payload);
  // Parsing and serialising the payload again would change its numbers.
  const data = json ? payload : JSON.stringify(payload);
  return `{"metadata":${JSON.stringify({ ...metadata, encoding: json ? undefined : 'text' })},"data":${data}}`;
}
