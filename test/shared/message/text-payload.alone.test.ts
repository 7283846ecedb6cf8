import { expect, test } from 'vitest';
import { z } from 'zod';
import {
  type DestinationLimits,
  defineMessages,
  MessageRefused,
  textPayload,
} from '../../../shared/index.ts';
import { toEventBridge } from '../../../shared/message/envelope/eventbridge.ts';
import { toOutboxRow } from '../../../shared/message/validate.ts';
import { testTools } from '../../../shared/testing/tools.ts';
import { watchWarnings } from '../../support/warnings.ts';

const [queue, bus] = [{ type: 'sqs' }, { type: 'eventbridge' }] as const;
const job = { source: 'shop', id: '1', messageType: 'placed' } as const;
const rowOf = (payload: unknown, limits?: DestinationLimits) =>
  toOutboxRow({ destination: 'erp', messageType: 'placed', payload }, limits);

function detailOf(text: string, format: 'relaybox' | 'plain' = 'relaybox') {
  const row = rowOf(textPayload(text), { ...bus, format });
  return JSON.parse(toEventBridge({ ...row, headers: {}, replay: 0 }, { source: 'shop', format }).detail);
}

test('text is stored as it is, and a plain string keeps its quotes', () => {
  expect(rowOf(textPayload('a🙂\t\r\n')).payload).toBe('a🙂\t\r\n');
  expect(rowOf(textPayload(textPayload('a'))).payload).toBe('a');
  expect(rowOf('a').payload).toBe('"a"');
});

test.each([
  [17, 'of type number'],
  [undefined, 'undefined'],
  [null, 'null'],
  [Buffer.from('secret'), 'a Buffer'],
  ['', 'empty'],
  ['secret\0', 'text with U+0000'],
  ['secret\x1C', 'text with U+001C'],
  ['secret\uD83D', 'text with U+D83D'],
  ['secret\uFFFF', 'text with U+FFFF'],
])('bad text is refused without being quoted (%#)', (given, actual) => {
  const mark = () => textPayload(given as string);
  expect(mark).toThrow(MessageRefused);
  expect(mark).toThrow(`but is ${actual}`);
  expect(mark).not.toThrow('secret');
});

test('text inside another value is refused', () => {
  const text = textPayload('a');
  for (const payload of [{ text }, [text], { text: { toJSON: () => text } }])
    expect(() => rowOf(payload)).toThrow('a textPayload() inside another value');
});

test('too many bytes are refused, also far beyond the limit', async () => {
  expect(() => rowOf(textPayload('ü'.repeat(140_000)), { type: 'sns' })).toThrow('at most 262144 bytes');
  const huge = textPayload('雪'.repeat(20_000_000));
  expect(() => rowOf(huge, bus)).toThrow(MessageRefused);
  await expect(testTools().inbox.add({ ...job, payload: huge })).rejects.toThrow(MessageRefused);
});

test('escapes count only where the destination is or may be a bus', () => {
  const quotes = textPayload('"'.repeat(600_000));
  expect(rowOf(quotes, queue).payload).toHaveLength(600_000);
  expect(() => rowOf(quotes, bus)).toThrow('with its escapes');
  expect(() => rowOf(quotes)).toThrow('with its escapes');
  expect(detailOf('"'.repeat(498_000)).data).toHaveLength(498_000);
});

test("a bus's limit of depth applies only to text that is JSON", () => {
  const open = '['.repeat(3_000);
  expect(detailOf(open).data).toBe(open);
  expect(() => rowOf(textPayload(open + ']'.repeat(3_000)), bus)).toThrow('3000 levels deep');
});

test('a plain bus takes only the text of a JSON object', () => {
  expect(detailOf('\r\n { "a": 1 }\n', 'plain')).toMatchObject({ a: 1 });
  for (const text of ['<a/>', '{a}', '\uFEFF{}', '[]', '"a"'])
    expect(() => detailOf(text, 'plain')).toThrow(/a JSON object .* but is other text/);
});

const xml = z.string().startsWith('<');

test.each([xml, xml.refine(async () => true)])(
  "a catalogue's schema and key get the string (%#)",
  async (schema) => {
    const warnings = watchWarnings();
    const messages = defineMessages({ placed: { destination: 'erp', schema, partitionKey: (text) => text } });
    const { outbox, inbox, added, received } = testTools({ messages });
    const placed = (text: string) => ({ messageType: 'placed' as const, payload: textPayload(text) });
    await outbox.add([placed('<a/>'), placed('<b/>')]);
    await inbox.add({ ...job, ...placed('<c/>') });
    await expect(outbox.add(placed('d'))).rejects.toThrow('got a string');
    expect(added()).toMatchObject(['<a/>', '<b/>'].map((text) => ({ payload: text, partitionKey: text })));
    expect(received()).toMatchObject([{ payload: '<c/>' }]);
    expect(warnings()).toEqual([]);
  },
);

test('text is not taken for JSON that was encoded twice', async () => {
  const warnings = watchWarnings();
  const payload = textPayload('"{}"');
  rowOf(payload);
  await testTools().inbox.add({ ...job, payload });
  expect(warnings()).toEqual([]);
});

test('a copy that has lost its mark is refused', () => {
  expect(() => rowOf(structuredClone(textPayload('a')))).toThrow('after any copying');
});
