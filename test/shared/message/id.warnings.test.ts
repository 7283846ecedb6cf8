import { beforeEach, expect, it, vi } from 'vitest';
import { warnOnce } from '../../../shared/core/warn.ts';
import { messageId, warnOfMissingPart } from '../../../shared/message/id.ts';

vi.mock('../../../shared/core/warn.ts');
beforeEach(() => void vi.mocked(warnOnce).mockClear());
const warnings = () => vi.mocked(warnOnce).mock.calls.map(([text]) => text);

it.each<[unknown, string]>([
  [undefined, 'undefined'],
  [null, 'null'],
  [{ secret: 1 }, 'an object'],
  [Promise.resolve('a'), 'an object'],
  [new Map(), 'an object'],
  [['a', undefined], 'undefined'],
  [new Date(0), 'a Date'],
  [() => 'a', 'a function'],
  [Buffer.from([0xff]), 'a Buffer'],
  [JSON.parse('820982911946154508'), 'too large'],
])('keeps the id for the part %o, and warns', (part, cause) => {
  expect(messageId('a', part as never)).toBe(messageId('a', String(part)));
  expect(warnings()).toEqual([expect.stringContaining(`Part 2 of messageId() is ${cause}`)]);
});

it('does not warn about a part whose text identifies it', () => {
  const parts = [
    '',
    'undefined',
    0,
    1.5,
    2n ** 70n,
    true,
    new URL('http://127.0.0.1/a'),
    Buffer.from('a'),
    ['a', 1],
  ];
  messageId(...(parts as never[]));
  expect(warnings()).toEqual([]);
});

it.each([
  ['undefined', 1],
  ['order-undefined', 1],
  ['null', 1],
  ['NaN', 1],
  ['a:[object Object]:b', 1],
  ['on-undefined-behaviour', 0],
  ['dev/null', 0],
])('gives the id %s %i warning', (id, count) => {
  warnOfMissingPart(id);
  expect(warnings()).toHaveLength(count);
});

it.each([
  ['JSON.parse', (digits: string) => String(JSON.parse(digits)), 1],
  ['the sender, one of which only looks rounded', (digits: string) => digits, 0],
])('64-bit ids from %s', async (_, read, count) => {
  vi.resetModules();
  const { toInboxRow } = await import('../../../shared/inbox/add/row.ts');
  const { warnOnce } = await import('../../../shared/core/warn.ts');
  for (const digits of ['1234567890123456800', '1234567890123459781', '1234567890123477783']) {
    const message = { source: 's', id: read(digits), messageType: 't', payload: 1 };
    toInboxRow(message, { headers: {}, correlationId: undefined }, '');
  }
  const texts = vi.mocked(warnOnce).mock.calls.map(([text]) => text);
  expect(texts).toEqual(Array(count).fill(expect.stringContaining('parseJson')));
});
