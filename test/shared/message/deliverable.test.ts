import { describe, expect, test } from 'vitest';
import { MessageRefused } from '../../../shared/core/errors.ts';
import { toEventBridge } from '../../../shared/message/envelope/eventbridge.ts';
import { toSqs } from '../../../shared/message/envelope/sqs.ts';
import { type DestinationLimits, transports } from '../../../shared/message/limits.ts';
import type { NewMessage } from '../../../shared/message/message.ts';
import { toOutboxRow } from '../../../shared/message/validate.ts';
import { producerFromEnvironment } from '../../../shared/outbox/producer-environment.ts';

type Type = DestinationLimits['type'];

const usual = { destination: 'orders', messageType: 'order.paid', payload: {} };
const five = { a: '1', b: '2', c: '3', d: '4', e: '5' };

function add(change: Partial<NewMessage>, orders: DestinationLimits, inherited = {}) {
  const { destinations } = producerFromEnvironment({
    RELAYBOX_DESTINATION_LIMITS: JSON.stringify({ orders }),
  });
  const row = toOutboxRow({ ...usual, ...change }, destinations?.['orders'], inherited);
  return { ...row, headers: row.headers ?? {}, replay: 0 };
}

describe('add, for a destination in the plain format,', () => {
  test.each<[Type, Partial<NewMessage>, RegExp]>([
    ['eventbridge', { payload: [] }, /^payload .* a JSON object .* but is an array/],
    ['eventbridge', { payload: null }, /^payload .* a JSON object/],
    ['eventbridge', { payload: new Date() }, /^payload .* a JSON object/],
    ['sqs', { headers: { ...five, f: '6' } }, /^headers .* at most 5 .* but is 6/],
    ['sqs', { headers: { 'a b': '1' } }, /^headers\.a b .* named as an SQS attribute/],
    ['sqs', { headers: { 'amazon.trace': '1' } }, /named as an SQS attribute/],
    ['sqs', { headers: { ['a'.repeat(257)]: '1' } }, /named as an SQS attribute/],
    ['sqs', { headers: { a: '' } }, /^headers\.a .* an empty string/],
    ['sns', { headers: { a: '🙂' } }, /^headers\.a .* an emoji/],
  ])('refuses for %s what the default format takes: %j', (type, change, reason) => {
    expect(add(change, { type })).toMatchObject({ destination: 'orders' });
    expect(() => add(change, { type, format: 'plain' })).toThrow(MessageRefused);
    expect(() => add(change, { type, format: 'plain' })).toThrow(reason);
  });

  test('does not count or refuse what a message inherits', () => {
    const inherited = { traceparent: 'p', tracestate: '"', baggage: '🙂', 'relaybox-hops': '1' };
    const { headers } = add({ headers: five }, { type: 'sns', format: 'plain' }, inherited);
    expect(headers).toEqual({ ...five, ...inherited });
  });

  test('takes any headers for a bus, and a payload as deep as EventBridge allows', () => {
    const nested = (levels: number): object => (levels === 1 ? {} : { a: nested(levels - 1) });
    const bus = { type: 'eventbridge', format: 'plain' } as const;
    const message = add({ payload: nested(1000), headers: { ...five, 'a b': '' } }, bus);
    expect(toEventBridge(message, { ...bus, source: 'shop' }).detail).toContain('"a b":""');
    expect(() => add({ payload: nested(1001) }, bus)).toThrow('at most 1000 levels');
  });
});

test.each<DestinationLimits>([
  { type: 'sns' },
  { type: 'sns', format: 'plain' },
  { type: 'sqs', format: 'plain' },
  { type: 'eventbridge', format: 'plain' },
])('the largest message that add takes for %j can be sent, and nearly fills the limit', (limits) => {
  const emoji = '🙂'.repeat(100);
  const fields = { partitionKey: emoji, correlationId: emoji, headers: { ...five, baggage: emoji } };
  const withText = (length: number) => add({ ...fields, payload: { text: 'x'.repeat(length) } }, limits);
  const { maxBytes } = transports[limits.type];
  let excess = 0;
  try {
    withText(maxBytes - 100);
  } catch (error) {
    excess = Number.parseInt((error as MessageRefused).actual, 10) - maxBytes;
  }
  const largest = withText(maxBytes - 100 - excess);
  const target = { ...limits, source: 's'.repeat(200), fifo: false, maxBytes };
  const { bytes } =
    limits.type === 'eventbridge'
      ? toEventBridge(largest, target)
      : toSqs(largest, { ...target, broker: transports[limits.type].name });
  expect(bytes).toBeLessThanOrEqual(maxBytes);
  expect(bytes).toBeGreaterThan(maxBytes - 500);
});

describe('add, for a destination that keeps no order,', () => {
  const unordered = { type: 'sqs', unordered: true } as const;

  test('refuses a partition key, and does not print it', () => {
    const refusal = () => add({ partitionKey: 'customer-7' }, unordered);
    expect(refusal).toThrow(MessageRefused);
    expect(refusal).toThrow(/^partitionKey .* absent for orders.*keyed: true.* but is set$/);
  });

  test('takes a message without one', () => {
    expect(add({}, unordered).partitionKey).toBeNull();
  });
});
