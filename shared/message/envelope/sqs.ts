import { createHash } from 'node:crypto';
import { MessageRefused, Rejected } from '../../core/errors.ts';
import { firstUnsendable, unsendable } from '../../core/text.ts';
import { type Format, transports } from '../limits.ts';
import type { Headers, OutgoingMessage } from '../message.ts';
import { escapeNoncharacters } from '../serialise.ts';
import {
  type Attributes,
  acceptsValue,
  attributeBytes,
  type Broker,
  escapeBeyondFfff,
} from './attributes.ts';
import { isJson, parseObject, withExactText } from './json.ts';
import { type Facts, factsOf, names } from './names.ts';
import { fromPlainAttributes, METADATA_ATTRIBUTE, toPlainAttributes } from './plain-attributes.ts';
import type { Candidate } from './read-message.ts';

/** A message for SQS or SNS. The body is the payload, and everything else travels in attributes. */
export interface SqsEnvelope extends Attributes {
  readonly body: string;
  readonly groupId: string | undefined;
  readonly deduplicationId: string | undefined;
  /** What counts towards SQS's limits: the body, and names, types and values of the attributes. */
  readonly bytes: number;
}

interface SqsTarget {
  readonly source: string | undefined;
  readonly fifo: boolean;
  readonly broker?: Broker;
  readonly format?: Format | undefined;
  readonly maxBytes?: number;
}

const { headers: _packed, ...factNames } = names;
const attributeNames = Object.entries(factNames) as [keyof typeof factNames, string][];

/** Converts a message for SQS or SNS. Throws `Rejected` if the broker can never carry it. */
export function toSqs(message: OutgoingMessage, options: SqsTarget): SqsEnvelope {
  const { broker = 'SQS', maxBytes = transports.sqs.maxBytes } = options;
  const body = bodyOf(message.payload, broker);
  const attributes = attributesOf(message, options, broker);
  const bytes = Buffer.byteLength(body) + attributeBytes(attributes);
  if (bytes > maxBytes) {
    throw new Rejected(
      `the ${broker} message is ${bytes} bytes, but the limit is ${maxBytes} (the payload is ${Buffer.byteLength(body)} bytes)`,
    );
  }
  const { partitionKey, tenant, id, replay } = message;
  // FIFO requires a group, and keeps its order. A standard queue uses it only for fair scheduling.
  const group = options.fifo ? (partitionKey ?? id) : (tenant ?? partitionKey);
  return {
    body,
    ...attributes,
    groupId: group === null ? undefined : groupIdOf(group),
    // Without the suffix, FIFO would drop a message requeued within five minutes.
    deduplicationId: options.fifo ? (replay > 0 ? `${id}.${replay}` : id) : undefined,
    bytes,
  };
}

/** Reads a message that has Relaybox's attributes, in either format. */
export function fromSqs(attributes: Headers, body: string): Candidate {
  if (METADATA_ATTRIBUTE in attributes) return fromPlainAttributes(attributes, body);
  const packed = attributes[names.headers] ?? '{}';
  const headers = parseObject(packed);
  if (!headers) throw new Rejected(`its ${names.headers} attribute is not a JSON object`);
  const facts = attributeNames.map(([fact, name]) => [fact, attributes[name] ?? headers[name]]);
  return { ...Object.fromEntries(facts), payload: body, headers: withExactText(headers, () => packed) };
}

/** True if the sender set Relaybox's id or type attribute. */
export function hasOurAttributes(attributes: Headers): boolean {
  return names.id in attributes || names.type in attributes;
}

/** A key or a tenant that is not a legal group id is hashed. */
function groupIdOf(group: string): string {
  if (/^[\x21-\x7E]{1,128}$/.test(group)) return group;
  return createHash('sha256').update(group).digest('hex');
}

/** SQS's rules for characters apply to topics too, because SNS cannot deliver anything else to a queue. */
function bodyOf(payload: string, broker: string): string {
  if (payload === '') throw new Rejected(`the payload is empty, and ${broker} does not accept an empty body`);
  if (!unsendable(payload)) return payload;
  if (isJson(payload)) return escapeNoncharacters(payload);
  const position = [...payload].findIndex(unsendable);
  throw new Rejected(
    `the payload contains ${firstUnsendable(payload)} at position ${position}. SQS does not accept this character. To escape it, use a JSON payload`,
  );
}

function attributesOf(message: OutgoingMessage, target: SqsTarget, broker: Broker): Attributes {
  const { facts, headers } = factsOf(message, target.source);
  if (target.format !== 'plain') return { attributes: packedAttributes(facts, headers, broker) };
  try {
    return toPlainAttributes(facts, headers, broker);
  } catch (error) {
    throw error instanceof MessageRefused ? new Rejected(error.message) : error;
  }
}

function packedAttributes(facts: Facts, headers: Headers, broker: Broker): Record<string, string> {
  const attributes: Record<string, string> = {};
  const packed: [string, string][] = Object.entries(headers);
  for (const [fact, name] of attributeNames) {
    const value = facts[fact];
    if (value === undefined) continue;
    // An attribute cannot be empty or hold certain characters, but JSON can.
    if (acceptsValue(broker, value)) attributes[name] = value;
    else packed.push([name, value]);
  }
  if (packed.length > 0) {
    const json = escapeNoncharacters(JSON.stringify(Object.fromEntries(packed)));
    attributes[names.headers] = broker === 'SNS' ? escapeBeyondFfff(json) : json;
  }
  return attributes;
}
