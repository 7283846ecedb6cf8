import { describe, expect, test } from 'vitest';
import { type Mapping, mapRecord } from '../../../../shared/message/envelope/mapping.ts';
import type { ReadResult } from '../../../../shared/message/envelope/read.ts';
import type { ReadMessage } from '../../../../shared/message/envelope/read-message.ts';
import { restoreRecord, type SqsRecord, storeRecord } from '../../../../shared/message/envelope/record.ts';

function readRecord(record: SqsRecord, mapping?: Mapping): ReadResult {
  const result = mapRecord(record, mapping);
  return 'unreadable' in result ? result : { message: result.messages[0] as ReadMessage };
}

const good = { 'relaybox-id': 'id-1', 'relaybox-type': 'order.placed' };

function record(body: unknown, attributes: Record<string, string> = {}): SqsRecord {
  return {
    messageId: 'sqs-1',
    body: typeof body === 'string' ? body : JSON.stringify(body),
    messageAttributes: Object.fromEntries(
      Object.entries(attributes).map(([name, stringValue]) => [name, { stringValue }]),
    ),
  };
}

function reasonOf(result: ReadResult): string {
  if (!('unreadable' in result)) throw new Error(`it was read: ${JSON.stringify(result.message)}`);
  return result.unreadable.reason;
}

function messageOf(result: ReadResult) {
  if ('unreadable' in result) throw new Error(result.unreadable.reason);
  return result.message;
}

const eventBridge = (detail: unknown) => ({
  id: 'event-1',
  'detail-type': 'order.placed',
  source: 's',
  detail,
});

describe('what can not be understood is kept with a reason, and never throws', () => {
  const cases: [string, SqsRecord, string][] = [
    ['no JSON and no attributes', record('hello'), 'not a JSON object'],
    ['an empty body', record(''), 'not a JSON object'],
    ['an array', record([1]), 'not a JSON object'],
    ['an object of no known envelope', record({ orderId: 1 }), 'Add a mapping'],
    ['our attributes without id', record('{}', { 'relaybox-type': 't' }), 'it has no id'],
    ['our attributes without type', record('{}', { 'relaybox-id': 'i' }), 'it has no message type'],
    [
      'an id over the column',
      record('{}', { ...good, 'relaybox-id': 'i'.repeat(301) }),
      'id has 301 characters',
    ],
    [
      'a type over the column',
      record('{}', { ...good, 'relaybox-type': 't'.repeat(201) }),
      'message type has 201',
    ],
    [
      'a key over the column',
      record('{}', { ...good, 'relaybox-partition-key': 'k'.repeat(201) }),
      'partition key has 201',
    ],
    [
      'headers that are no JSON',
      record('{}', { ...good, 'relaybox-headers': 'x' }),
      'relaybox-headers attribute is not a JSON object',
    ],
    [
      'a NUL in a header',
      record('{}', { ...good, 'relaybox-headers': '{"a":"\\u0000"}' }),
      'a header contains a NUL',
    ],
    [
      'half a pair in a header',
      record('{}', { ...good, 'relaybox-headers': '{"a":"\\ud800"}' }),
      'a lone surrogate',
    ],
    ['a NUL in the body', record('a\0b', good), 'payload contains a NUL at position 1'],
    [
      'metadata without id',
      record(eventBridge({ metadata: { relaybox: '1', type: 't' }, data: 1 })),
      'it has no id',
    ],
    [
      'metadata with a number as id',
      record(eventBridge({ metadata: { relaybox: '1', id: 1 }, data: 1 })),
      'id must be a string, but is of type number',
    ],
    [
      'an unknown encoding',
      record(eventBridge({ metadata: { relaybox: '1', id: 'i', encoding: 'gzip' }, data: '' })),
      'metadata.encoding is set, it must be',
    ],
    ['an event without id', record({ ...eventBridge({}), id: undefined }), 'it has no id'],
    ['a CloudEvent without id', record({ specversion: '1.0', type: 't', source: 's' }), 'it has no id'],
    ['a NUL in an id', record({ specversion: '1.0', id: 'a\0', type: 't' }), 'id contains a NUL'],
    ['binary data', record({ specversion: '1.0', id: 'i', type: 't', data_base64: '/w==' }), 'binary'],
    ['SNS inside SNS without end', record(sns(sns(sns(sns(sns('x')))))), 'Add a mapping'],
    [
      'a subscription confirmation',
      record({ Type: 'SubscriptionConfirmation', TopicArn: 'a', Message: 'm' }),
      'Add a mapping',
    ],
  ];
  for (const [what, given, reason] of cases) {
    test(what, () => expect(reasonOf(readRecord(given))).toContain(reason));
  }

  test('deeply nested JSON', () => {
    expect(reasonOf(readRecord(record('['.repeat(200_000))))).toContain('not a JSON object');
    const deep = `{"a":${'['.repeat(100_000)}${']'.repeat(100_000)}}`;
    expect(messageOf(readRecord(record(deep, good))).payload).toBe(deep);
  });
});

function sns(message: unknown): unknown {
  return { Type: 'Notification', TopicArn: 'arn', Message: JSON.stringify(message) };
}

describe('ids are compared exactly', () => {
  test('case, spaces and 300 astral characters stay as they are', () => {
    for (const id of ['Order-1', 'order-1', 'order-1 ', ' order-1', '😀'.repeat(300)]) {
      expect(messageOf(readRecord(record('{}', { ...good, 'relaybox-id': id }))).id).toBe(id);
    }
  });
});

describe('messages of other programs', () => {
  test('raw delivery of SNS looks like SQS', () => {
    const read = messageOf(readRecord(record('<xml/>', { ...good, 'relaybox-correlation-id': 'c' })));
    expect(read).toMatchObject({
      id: 'id-1',
      messageType: 'order.placed',
      payload: '<xml/>',
      correlationId: 'c',
    });
  });

  test("an event of EventBridge that isn't ours has the event's id", () => {
    const read = messageOf(
      readRecord(record('{"id":"event-1","detail-type":"t","source":"aws.s3","detail":{"n": 1.0}}')),
    );
    expect(read).toMatchObject({ id: 'event-1', messageType: 't', payload: '{"n": 1.0}' });
    expect(read.headers).toEqual({
      'relaybox-source': 'aws.s3',
      'eventbridge-source': 'aws.s3',
      'eventbridge-id': 'event-1',
    });
  });

  test('a CloudEvent, by itself and in the detail of an event', () => {
    const cloudEvent = {
      specversion: '1.0',
      id: 'A-1',
      type: 'com.example.placed',
      source: '/orders',
      subject: 'o',
      partitionkey: 'k',
      datacontenttype: 'application/json; charset=utf-8',
      data: 'text',
    };
    for (const body of [cloudEvent, eventBridge(cloudEvent), sns(cloudEvent)]) {
      const read = messageOf(readRecord(record(body)));
      expect(read).toMatchObject({
        id: 'A-1',
        messageType: 'com.example.placed',
        payload: '"text"',
        partitionKey: 'k',
      });
      expect(read.headers).toMatchObject({ subject: 'o', 'relaybox-source': '/orders' });
    }
    const xml = { ...cloudEvent, datacontenttype: 'text/xml', data: '<a/>' };
    expect(messageOf(readRecord(record(xml))).payload).toBe('<a/>');
    const base64 = { ...cloudEvent, data: undefined, data_base64: Buffer.from('{"a":1}').toString('base64') };
    expect(messageOf(readRecord(record(base64))).payload).toBe('{"a":1}');
  });
});

describe('a mapping of your own', () => {
  const mapping: Mapping = ({ body }) => {
    const order = JSON.parse(body) as { number?: string };
    return order.number === undefined
      ? undefined
      : { id: order.number, messageType: 'order', payload: order, partitionKey: order.number };
  };

  test('reads what it knows and leaves the rest to the known envelopes', () => {
    expect(messageOf(readRecord(record({ number: '7' }), mapping))).toMatchObject({
      id: '7',
      messageType: 'order',
      payload: '{"number":"7"}',
      partitionKey: '7',
    });
    expect(messageOf(readRecord(record({ x: 1 }, good), mapping)).id).toBe('id-1');
  });

  test('one that throws, or answers nonsense, makes the record unreadable', () => {
    expect(reasonOf(readRecord(record('no JSON'), mapping))).toContain('the mapping threw SyntaxError');
    const tooLong: Mapping = () => ({ id: 'i'.repeat(301), messageType: 't', payload: 1 });
    expect(reasonOf(readRecord(record('x'), tooLong))).toContain('301 characters');
    const nothing: Mapping = () => ({ id: 'i', messageType: 't', payload: undefined });
    expect(reasonOf(readRecord(record('x'), nothing))).toContain('payload of type undefined');
  });

  test.each<[string, unknown, string]>([
    [
      'a promise that rejects',
      () => Promise.reject(new Error('later')),
      'the mapping must be synchronous, but it returned a promise',
    ],
    ['null', () => null, 'the mapping returned null instead of a message'],
    ['a text', () => '{}', 'the mapping returned a string instead of a message'],
  ])('that gives %s says so', async (_, mapping, reason) => {
    expect(reasonOf(readRecord(record('{}'), mapping as Mapping))).toContain(reason);
    // An unhandled rejection would end the process.
    await new Promise((resolve) => setTimeout(resolve, 5));
  });

  test('no envelope lets a sender use the type of unreadable records', () => {
    const reserved = 'relaybox.unreadable';
    const event = { 'detail-type': reserved, detail: {}, id: 'e', source: 's', time: 't', account: '1' };
    const mapping: Mapping = () => ({ id: 'i', messageType: reserved, payload: 1 });
    for (const result of [
      readRecord(record('{}', { ...good, 'relaybox-type': reserved })),
      readRecord(record({ specversion: '1.0', id: 'c', type: reserved, source: 's', data: 1 })),
      readRecord(record(event)),
      readRecord(record('{}'), mapping),
    ]) {
      expect(reasonOf(result)).toContain('its message type is relaybox.unreadable');
    }
  });

  test('an unreadable record can be read again later, attributes and all', () => {
    const again = restoreRecord(storeRecord(record('a', { kind: 'order', 'relaybox-type': 'x' })));
    const mended: Mapping = ({ messageId, messageAttributes, body }) => ({
      id: messageId,
      messageType: messageAttributes?.['kind']?.stringValue ?? '',
      payload: body,
    });
    expect(messageOf(readRecord(again, mended))).toMatchObject({
      id: 'sqs-1',
      messageType: 'order',
      payload: 'a',
    });
  });
});

test("a message without a trace context of its own continues the record's X-Ray trace", () => {
  const attributes = {
    AWSTraceHeader: 'Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1',
  };
  const traceOf = (given: SqsRecord) =>
    messageOf(readRecord({ ...given, attributes })).headers['traceparent'];
  const own = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  for (const given of [record({}, good), record(eventBridge({}))])
    expect(traceOf(given)).toBe('00-5759e988bd862e3fe1be46a994272793-53995c3f42cd8ad8-01');
  expect(traceOf(record({}, { ...good, traceparent: own }))).toBe(own);
});
