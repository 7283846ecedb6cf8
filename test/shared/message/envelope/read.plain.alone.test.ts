import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { eventText } from '../../../../local/stand-ins/eventbridge.ts';
import { Rejected } from '../../../../shared/core/errors.ts';
import { toEventBridge } from '../../../../shared/message/envelope/eventbridge.ts';
import { withMember, withoutMember } from '../../../../shared/message/envelope/json.ts';
import { mapRecord } from '../../../../shared/message/envelope/mapping.ts';
import { readRecord, type SqsRecord } from '../../../../shared/message/envelope/read.ts';
import type { ReadMessage } from '../../../../shared/message/envelope/read-message.ts';
import { toSqs } from '../../../../shared/message/envelope/sqs.ts';
import type { Format } from '../../../../shared/message/limits.ts';
import type { OutgoingMessage } from '../../../../shared/message/message.ts';
import { batchEntry } from '../../../../shared/publish/batch.ts';
import { eventBridgeEvent, snsEvent, sqsEvent } from '../../../../shared/testing/events.ts';
import { watchWarnings } from '../../../support/warnings.ts';

fc.configureGlobal({ seed: 1 });

const source = 'shop';
const example: OutgoingMessage = {
  id: '0190a3b4-0000-7000-8000-000000000001',
  messageType: 'order.paid',
  payload: '{"orderId":"7"}',
  headers: {},
  correlationId: null,
  partitionKey: null,
  replay: 0,
};
const trace = {
  traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`,
  tracestate: 'a=1',
  baggage: 'b="2"',
};
const five = { region: 'eu', tenant: 'north', tier: 'gold', channel: 'web', version: '2' };

type Broker = 'SQS' | 'SNS';
type Route = (message: OutgoingMessage, format: Format) => SqsRecord;

/** The attributes as the SDK gets them. */
function sent(broker: Broker, message: OutgoingMessage, format: Format, fifo = false) {
  const envelope = toSqs(message, { broker, source, fifo, format });
  return { ...envelope, attributes: Object.entries(batchEntry(envelope, 0).MessageAttributes) };
}

const base64 = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString('base64');
const record = (body: string): SqsRecord => ({ messageId: 'sqs-1', body });
const notification = (Message: string, MessageAttributes = {}) =>
  record(JSON.stringify({ Type: 'Notification', TopicArn: 'arn', Message, MessageAttributes }));

function raw(broker: Broker, fifo = false): Route {
  return (message, format) => {
    const { body, attributes, groupId } = sent(broker, message, format, fifo);
    const received = attributes.map(([name, { DataType, StringValue, BinaryValue }]) => [
      name,
      { dataType: DataType, stringValue: StringValue, binaryValue: base64(BinaryValue) },
    ]);
    return {
      ...record(body),
      messageAttributes: Object.fromEntries(received),
      attributes: { MessageGroupId: groupId },
      eventSourceARN: fifo ? 'arn:orders.fifo' : 'arn:orders',
    };
  };
}

const wrapped: Route = (message, format) => {
  const { body, attributes } = sent('SNS', message, format);
  const received = attributes.map(([name, { DataType, StringValue, BinaryValue }]) => [
    name,
    { Type: DataType, Value: StringValue ?? base64(BinaryValue) },
  ]);
  return notification(body, Object.fromEntries(received));
};

const detail = (message: OutgoingMessage, format: Format) =>
  toEventBridge(message, { source, format }).detail;
const event = (message: OutgoingMessage, format: Format) =>
  eventText('event-1', { Source: source, DetailType: message.messageType, Detail: detail(message, format) });

const routes: [name: string, broker: Broker | 'EventBridge', Route][] = [
  ['SQS', 'SQS', raw('SQS')],
  ['a FIFO queue', 'SQS', raw('SQS', true)],
  ['SNS with raw delivery', 'SNS', raw('SNS')],
  ['SNS without raw delivery', 'SNS', wrapped],
  ['a whole event', 'EventBridge', (...given) => record(event(...given))],
  ['a bare detail', 'EventBridge', (...given) => record(detail(...given))],
  ['a whole event through a topic', 'EventBridge', (...given) => notification(event(...given))],
  ['a bare detail through a topic', 'EventBridge', (...given) => notification(detail(...given))],
];

function read(given: SqsRecord): ReadMessage {
  const result = readRecord(given);
  if ('unreadable' in result) throw new Error(result.unreadable.reason);
  return result.message;
}

const word = fc.stringMatching(/^[a-z][\w-]{0,8}$/);
const awkward = fc
  .array(fc.constantFrom(...'a.ä雪🙂"\\\t\n ,}\u0001\uFFFF'), { maxLength: 5 })
  .map((characters) => characters.join(''));
const mostly = <T>(usual: fc.Arbitrary<T>, rare: fc.Arbitrary<T>) =>
  fc.oneof({ arbitrary: usual, weight: 7 }, { arbitrary: rare, weight: 1 });
const field = fc.oneof(word, awkward);

/** Objects as another program may have written them. None has the member `_relaybox` itself. */
const space = fc.constantFrom('', '', ' ', '\n\t', '\r\n ');
const key = fc.oneof(
  field.map((name) => JSON.stringify(name)),
  fc.constantFrom('"a"', '"\\u0061"', '"__proto__"', '"_relaybox "', '"\\"_relaybox\\":"'),
);
const value = fc.oneof(
  fc.json({ maxDepth: 2, stringUnit: 'binary' }),
  fc.constantFrom('12345678901234567890123', '1.10e+2', '-0', '{ }', '{"_relaybox":{"relaybox":"1"}}'),
);
const member = fc
  .tuple(space, key, space, fc.constant(':'), space, value, space)
  .map((parts) => parts.join(''));
const object = fc
  .tuple(space, fc.array(member, { maxLength: 4 }), space, space)
  .map(([before, members, inside, after]) => `${before}{${members.join(',')}${inside}}${after}`);

const otherFormats = fc.constantFrom(
  '{"Type":"Notification","TopicArn":"arn","Message":"{}"}',
  '{"id":"1","detail-type":"other","source":"other","detail":{}}',
  '{"specversion":"1.0","id":"1","source":"other","type":"other","data":{}}',
  '{"metadata":{"relaybox":"1","id":"1","type":"other"},"data":{}}',
);

const messages: fc.Arbitrary<OutgoingMessage> = fc.record({
  id: fc.uuid(),
  messageType: field.map((text) => `t${text}`),
  payload: mostly(mostly(object, otherFormats), fc.constantFrom('[{}]', 'null', '"{}"', '7', '<order/>')),
  headers: fc
    .tuple(
      fc.dictionary(
        mostly(word, fc.oneof(awkward, fc.constantFrom('__proto__', 'constructor', 'AWS.x', 'a.b', 'a..b'))),
        mostly(word, awkward),
        { maxKeys: 6 },
      ),
      fc.record(
        { traceparent: field, tracestate: field, baggage: field, 'relaybox-hops': fc.constant('3') },
        { requiredKeys: [] },
      ),
    )
    .map(([own, inherited]) => ({ ...own, ...inherited })),
  correlationId: fc.option(field),
  partitionKey: fc.option(field),
  replay: fc.nat(2),
});

/** The reason that the documented rules give. It shares no code with the relay. */
function refusalOf({ payload, headers }: OutgoingMessage, broker: string): RegExp | undefined {
  if (broker === 'EventBridge') return payload.trim().startsWith('{') ? undefined : /not a JSON object/;
  const own = Object.entries(headers).filter(
    ([name]) => !Object.hasOwn(trace, name) && name !== 'relaybox-hops',
  );
  if (own.length > 5) return /at most 5/;
  for (const [name, text] of own) {
    if (/^$|[^\w.-]|^\.|\.\.|\.$|^AWS\.|^__proto__$/.test(name)) return /named as an S.S attribute/;
    const refused = ['\u0001', '\uFFFF', ...(broker === 'SNS' ? ['🙂'] : [])];
    if (text === '' || refused.some((character) => text.includes(character))) return /text that S.S accepts/;
  }
  return undefined;
}

test('a header that no filter can read is sent to a topic, with a warning that does not quote it', () => {
  const warnings = watchWarnings();
  const message = { ...example, headers: { note: 'say "secret"' } };
  sent('SQS', message, 'plain');
  expect(warnings()).toEqual([]);
  expect(read(wrapped(message, 'plain')).headers).toMatchObject(message.headers);
  expect(warnings()).toEqual([
    expect.stringMatching(/^(?!.*secret)The header note .* filters on attributes/),
  ]);
});

describe('a receiver reads a plain message as it reads the default format, unless it was refused', () => {
  test.each(routes)('%s', async (_, broker, send) => {
    watchWarnings();
    const seen = { read: 0, refused: 0 };
    await fc.assert(
      fc.property(messages, (message) => {
        const refusal = refusalOf(message, broker);
        seen[refusal ? 'refused' : 'read'] += 1;
        if (refusal) {
          expect(() => send(message, 'plain')).toThrow(Rejected);
          expect(() => send(message, 'plain')).toThrow(refusal);
        } else expect(read(send(message, 'plain'))).toEqual(read(send(message, 'relaybox')));
      }),
      { numRuns: 250 },
    );
    expect(seen.read).toBeGreaterThan(100);
    expect(seen.refused).toBeGreaterThan(10);
  });

  test.each(routes)('a mapping gets the same message from %s', (_, __, send) => {
    const message = { ...example, headers: { ...five, ...trace }, partitionKey: 'k', correlationId: 'c' };
    const mapped = (format: Format) => mapRecord(send(message, format), (_, opened) => opened.message);
    expect(mapped('plain')).toEqual(mapped('relaybox'));
    expect(mapped('plain')).toMatchObject({ messages: [{ id: message.id, headers: message.headers }] });
  });

  test.each([sqsEvent, snsEvent, eventBridgeEvent])('the test kit builds both formats: %o', (build) => {
    const message = { id: example.id, payload: { orderId: '7' }, headers: five, correlationId: 'c' };
    const [usual, plain] = [build(message).Records, build(message, { format: 'plain' }).Records];
    expect(JSON.stringify(plain)).toMatch(/relaybox-metadata|_relaybox/);
    expect(plain.map(read)).toEqual(usual.map(read));
  });
});

describe('a plain event', () => {
  test('is the payload for a consumer that knows nothing of Relaybox', () => {
    const message = { ...example, headers: five, partitionKey: 'k' };
    const { metadata, data } = JSON.parse(detail(message, 'relaybox'));
    expect(JSON.parse(detail(message, 'plain'))).toEqual({ ...data, _relaybox: metadata });
  });

  test('gives back the exact text of its payload', async () => {
    await fc.assert(
      fc.property(object, (payload) => {
        const marked = withMember(payload, '_relaybox', '{"a":"},"}');
        expect(JSON.parse(marked)).toEqual({ ...JSON.parse(payload), _relaybox: { a: '},' } });
        expect(withoutMember(marked, '_relaybox')).toBe(payload);
      }),
      { numRuns: 300 },
    );
  });

  test.each([
    ['{"_relaybox":1}', '{}'],
    ['{"_relaybox":{"id":"old"},"a":1}', '{"a":1}'],
    ['{"a":1e400,"_relaybox":null, "b":2}', '{"a":1e400, "b":2}'],
    ['{"_relaybox":1,"\\u005frelaybox":2,"a":1,"_relaybox":3,"_relaybox":4}', '{"a":1}'],
    ['{"_relaybox":1 , "_relaybox":2}', '{ }'],
  ])('replaces the member in %s', (payload, rest) => {
    const text = detail({ ...example, payload }, 'plain');
    expect(text.match(/relaybox":/g)).toHaveLength(2);
    expect(read(record(event({ ...example, payload }, 'plain')))).toMatchObject({
      id: example.id,
      payload: rest,
    });
  });

  test.each([
    { Source: 'billing', DetailType: example.messageType },
    { Source: source, DetailType: 'invoice.created' },
  ])('whose detail is copied into the event %j is another program’s', (head) => {
    const Detail = detail(example, 'plain');
    expect(read(record(eventText('event-2', { ...head, Detail })))).toMatchObject({
      id: 'event-2',
      messageType: head.DetailType,
      payload: Detail,
    });
  });

  test.each(['null', '"text"', '{"id":"1","type":"order.paid","source":"shop"}'])(
    'needs the mark, so an event with the member %s is another program’s',
    (text) => {
      const entry = { Source: source, DetailType: 'order.paid', Detail: `{"_relaybox":${text}}` };
      expect(read(record(eventText('event-2', entry)))).toMatchObject({
        id: 'event-2',
        payload: entry.Detail,
      });
    },
  );

  test('of a later version is unreadable', () => {
    const body = event(example, 'plain').replace('"relaybox":"1"', '"relaybox":"2"');
    expect(() => read(record(body))).toThrow('its _relaybox.relaybox is not "1"');
  });
});

describe('plain attributes', () => {
  const full = {
    ...example,
    headers: { ...five, ...trace, 'relaybox-hops': '2' },
    correlationId: 'c',
    partitionKey: 'k',
  };

  test('hold five headers beside everything else, and leave a place for a tracer', () => {
    const { attributes } = sent('SNS', full, 'plain');
    expect(attributes).toHaveLength(9);
    expect(
      Object.fromEntries(attributes.map(([name, each]) => [name, each.StringValue ?? each.DataType])),
    ).toEqual({
      ...five,
      'relaybox-id': full.id,
      'relaybox-type': full.messageType,
      traceparent: trace.traceparent,
      'relaybox-metadata': 'Binary',
    });
  });

  test("that another program added are not the message's headers", () => {
    const given = raw('SQS')(full, 'plain');
    const messageAttributes = { ...given.messageAttributes, _datadog: { stringValue: '{}' } };
    expect(read({ ...given, messageAttributes })).toEqual(read(given));
  });

  test("on a topic are all readable by its filters, whatever Relaybox's own fields contain", async () => {
    await fc.assert(
      fc.property(awkward, (text) => {
        const headers = { traceparent: text, tracestate: text, baggage: text };
        const message = { ...example, messageType: text, correlationId: text, partitionKey: text, headers };
        for (const [, { StringValue = '' }] of sent('SNS', message, 'plain').attributes)
          expect(JSON.parse(`"${StringValue}"`)).toBe(StringValue);
      }),
    );
  });

  test.each(['{', '[]', '{"relaybox":"1"}'])('with the metadata %s make the record unreadable', (text) => {
    const given = raw('SQS')(full, 'plain');
    const messageAttributes = {
      ...given.messageAttributes,
      'relaybox-metadata': { binaryValue: btoa(text) },
    };
    expect(() => read({ ...given, messageAttributes })).toThrow('its relaybox-metadata attribute is not');
  });
});

test.each(['relaybox', 'plain'] as const)(
  'a topic in the format %s gets no emoji in a String attribute, and the size is that of what is sent',
  async (format) => {
    watchWarnings();
    await fc.assert(
      fc.property(messages, (message) => {
        fc.pre(format === 'relaybox' || refusalOf(message, 'SNS') === undefined);
        const { body, attributes, bytes } = sent('SNS', message, format);
        const parts = attributes.flatMap(([name, each]) => [name, ...Object.values(each)]);
        expect(parts.filter((part) => typeof part === 'string').join()).not.toContain('🙂');
        expect(bytes).toBe([body, ...parts].reduce((sum, part) => sum + Buffer.byteLength(part), 0));
      }),
    );
  },
);
