/** The checks at `add` that depend on the destination's broker and format. */
import { MessageRefused } from '../core/errors.ts';
import { attributeBytes, type Broker } from './envelope/attributes.ts';
import { isJson } from './envelope/json.ts';
import { factsOf } from './envelope/names.ts';
import { toPlainAttributes } from './envelope/plain-attributes.ts';
import {
  type DestinationLimits,
  eventBridgeDetailType,
  eventBridgeLevels,
  eventBridgeNesting,
  room,
  transports,
} from './limits.ts';
import type { OutboxRow } from './message.ts';
import { nesting } from './serialise.ts';

/**
 * Throws `MessageRefused` if the relay could never publish the row, or not in its key's order.
 * @param known the destination's limits. Without them, the row must fit both SQS and EventBridge
 * @param isText the payload came from `textPayload`, so it may not be JSON
 */
export function refuseUndeliverable(
  row: OutboxRow,
  known: DestinationLimits | undefined,
  isText: boolean,
): void {
  if (known?.unordered && row.partitionKey !== null) {
    const limit = `absent for ${row.destination}, which is not FIFO and keeps no order (use a FIFO queue or topic; if any order will do, remove the key, or set keyed: true on the destination)`;
    throw new MessageRefused('partitionKey', limit, 'set');
  }
  const plain = known?.format === 'plain';
  // Assuming SNS for an unknown destination would refuse messages that queues and buses carry.
  const types: (keyof typeof transports)[] = known
    ? [known.custom ? 'custom' : known.type]
    : ['sqs', 'eventbridge'];
  const event = isText && types.includes('eventbridge') ? asEvent(row) : row;
  for (const type of types) {
    const sent = type === 'eventbridge' ? event : row;
    const transport = transports[type];
    const limit = known?.maxBytes ?? transport.maxBytes;
    const hasPlainAttributes = plain && (type === 'sqs' || type === 'sns');
    const bytes = hasPlainAttributes ? plainBytes(sent, transports[type].name) : transport.bytesOf(sent);
    if (bytes <= limit) continue;
    const whole = `${type === 'custom' ? '' : 'including headers and envelope '}(${transport.name}'s limit)`;
    const actual = sent === row ? `${bytes} bytes` : `${bytes} bytes as a JSON string, with its escapes`;
    throw new MessageRefused('payload', `at most ${limit} bytes ${whole}`, actual);
  }
  if (known?.type === 'eventbridge') refuseForEventBridge(event, plain, isText);
}

/** An event carries text that is not JSON as a string. So its escapes count, and its brackets don't. */
function asEvent(row: OutboxRow): OutboxRow {
  return isJson(row.payload) ? row : { ...row, payload: JSON.stringify(row.payload) };
}

/** Measures the attributes that the relay will send, and so refuses the same headers. Only the source is not known yet. */
function plainBytes(row: OutboxRow, broker: Broker): number {
  const message = { ...row, headers: row.headers ?? {}, replay: 0 };
  const { facts, headers } = factsOf(message, 's'.repeat(room.source));
  return Buffer.byteLength(row.payload) + attributeBytes(toPlainAttributes(facts, headers, broker));
}

function refuseForEventBridge({ messageType, payload }: OutboxRow, plain: boolean, isText: boolean): void {
  if (messageType.length > eventBridgeDetailType) {
    const limit = `at most ${eventBridgeDetailType} characters (EventBridge's DetailType limit)`;
    throw new MessageRefused('messageType', limit, `${messageType.length} characters`);
  }
  if (plain && !payload.trimStart().startsWith('{')) {
    const actual = isText
      ? 'other text (send it in the default format, or to a queue or a topic)'
      : describeJson(payload);
    throw new MessageRefused('payload', 'a JSON object in the plain format on EventBridge', actual);
  }
  const levels = nesting(payload);
  const deepest = plain ? eventBridgeLevels : eventBridgeNesting;
  if (levels > deepest) {
    const limit = `nested at most ${deepest} levels deep for EventBridge`;
    throw new MessageRefused('payload', limit, `${levels} levels deep`);
  }
}

/** Says what a payload is instead of an object, and what to do. */
function describeJson(json: string): string {
  if (json.startsWith('"')) return 'a string (pass the object itself, without JSON.stringify)';
  return `${json.startsWith('[') ? 'an array' : 'a number, a boolean or null'} (wrap it in an object)`;
}
