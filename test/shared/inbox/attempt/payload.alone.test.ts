import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { readPayload } from '../../../../shared/inbox/attempt/payload.ts';
import { parseJson, Rejected } from '../../../../shared/index.ts';
import { type Mapping, mapRecord } from '../../../../shared/message/envelope/mapping.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const digits = '9007199254740993';
const body = `{"lines":[{"n":${digits}}],"text":"${digits}"}`;

type Rules = Parameters<typeof readPayload<unknown>>[1];
const read = (text: string, rules: Partial<Rules>) =>
  readPayload(text, { schema: undefined, raw: false, ...rules });
const withField = (n: z.ZodType) => ({ schema: z.object({ lines: z.array(z.object({ n })) }) });

describe('with a schema', () => {
  test.each([
    [z.coerce.string(), digits],
    [z.coerce.bigint(), BigInt(digits)],
    [z.unknown(), digits],
  ])('a field that can hold the digits gets them (%#)', async (field, n) => {
    expect(await read(body, withField(field))).toEqual({ lines: [{ n }] });
  });

  test.each([
    withField(z.number()),
    withField(z.coerce.number()),
    withField(z.coerce.number().transform(BigInt)),
    { schema: withField(z.coerce.number()).schema.transform(({ lines }) => ({ moved: lines[0]?.n })) },
  ])('a field that would round it fails with its path, and not its value (%#)', async (rules) => {
    const error = await read(body, rules).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(Rejected);
    expect(String(error)).toContain('payload.lines[0].n');
    expect(String(error)).not.toContain('900719');
  });

  test('an ignored field costs nothing, even beside the number that it would round to', async () => {
    const schema = z.object({ a: z.number() });
    expect(await read(`{"a":9007199254740992,"b":${digits},"c":1e400}`, { schema })).toEqual({ a: 2 ** 53 });
  });

  test('a number that JavaScript wrote stays a number', async () => {
    const values = [1e19, 1.2345e20, 6.02e23, 0.1 + 0.2, -(2 ** 53)];
    expect(await read(JSON.stringify(values), { schema: z.array(z.number()) })).toEqual(values);
  });

  test('any integer reaches a bigint or a string exactly', () => {
    const integer = fc.tuple(fc.bigInt(-(10n ** 20n), 10n ** 20n), fc.nat(6));
    return fc.assert(
      fc.property(integer, async ([start, zeros]) => {
        const n = start * 10n ** BigInt(zeros);
        expect(await read(`${n}`, { schema: z.coerce.bigint() })).toBe(n);
        expect(await read(`${n}`, { schema: z.coerce.string() })).toBe(`${n}`);
      }),
      { seed: 1, numRuns: 300, examples: [[[1700000000123n, 6]]] },
    );
  });
});

describe.each(['12345678901234567890.5', '-12345678901234567890.50', '9007199254740991.5'])(
  'the fraction %s',
  (text) => {
    const nested = `{"lines":[{"n":${text}}]}`;
    const number = JSON.parse(text);

    test.each([z.number(), z.coerce.number(), z.unknown(), z.union([z.string(), z.number()])])(
      'is read as by JSON.parse (%#)',
      async (field) => expect(await read(nested, withField(field))).toEqual({ lines: [{ n: number }] }),
    );

    test('is a number without a schema', async () => expect(await read(text, {})).toBe(number));

    test.each([z.string(), z.coerce.string()])(
      'keeps its digits for a field that wants text (%#)',
      async (field) => {
        expect(await read(nested, withField(field))).toEqual({ lines: [{ n: text }] });
      },
    );

    test('is a number or text as each field asks, beside one that the schema ignores', async () => {
      const schema = z.object({ n: z.number().catch(0), s: z.coerce.string() });
      const three = `{"n":${text},"s":${text},"ignored":${text}}`;
      expect(await read(three, { schema })).toEqual({ n: number, s: text });
    });

    test('stays a number in a field that the schema moves', async () => {
      const schema = z.object({ n: z.number().catch(0) }).transform(({ n }) => ({ moved: n }));
      expect(await read(`{"n":${text}}`, { schema })).toEqual({ moved: number });
    });

    test.each(['string', 'bigint'] as const)(
      'is text with largeIntegers: %s, unless the schema wants a number',
      async (largeIntegers) => {
        expect(await read(text, { largeIntegers })).toBe(text);
        expect(await read(text, { largeIntegers, schema: z.unknown() })).toBe(text);
        expect(await read(text, { largeIntegers, schema: z.number() })).toBe(number);
      },
    );
  },
);

test('a fraction and an integer that round to one number are told apart', async () => {
  const text = '{"id":12345678901234567890,"n":12345678901234567890.5}';
  const by = (id: z.ZodType) => read(text, { schema: z.object({ id, n: z.number() }) });
  expect(await by(z.string())).toEqual({ id: '12345678901234567890', n: JSON.parse(text).n });
  for (const id of [z.number(), z.coerce.number()])
    await expect(by(id)).rejects.toThrow('integer at payload.id is');
});

test.each(['1e21', '-1.2345678901234567890E19', '10000000000000000000.0'])('%s is a number', async (text) => {
  expect(await read(text, { schema: z.number() })).toBe(JSON.parse(text));
});

test.each([
  '12345678901234567890.0',
  '-18446744073709551616',
  `1${'0'.repeat(21)}`,
  '1e400',
  `${'9'.repeat(400)}.5`,
])('a number field fails what JavaScript would print differently (%#)', (text) =>
  expect(read(text, { schema: z.number() })).rejects.toThrow('too large for a JavaScript number'),
);

describe('without a schema', () => {
  test('it is a bigint, and JSON.stringify writes what was sent', async () => {
    const text = `{"id":${digits},"ids":[1,-${digits}],"__proto__":{"n":${digits}}}`;
    const payload = await read(text, {});
    expect(Object.values(payload as object)).toEqual([
      BigInt(digits),
      [1, -BigInt(digits)],
      { n: BigInt(digits) },
    ]);
    expect(JSON.stringify(payload)).toBe(text);
  });

  test('a serialiser that calls toJSON by itself gets the digits as text', async () => {
    const payload = Object(await read(`{"id":${digits},"ids":[1,-${digits}]}`, {}));
    expect(payload.toJSON().id).toBe(digits);
    expect(payload.ids.toJSON()).toEqual([1, `-${digits}`]);
  });

  test('a number that keeps its digits stays a number', async () => {
    const text = '[1500000000000000000,1234567890123456800,1000000000000000000000,5.97e24]';
    expect(await read(text, {})).toEqual(JSON.parse(text));
  });

  test("a sender's field named toJSON stays", async () => {
    expect(await read(`{"toJSON":1,"n":${digits}}`, {})).toEqual({ toJSON: 1, n: BigInt(digits) });
  });
});

test.each([
  ['string', digits],
  ['bigint', BigInt(digits)],
  ['number', 2 ** 53],
] as const)('largeIntegers: %s chooses its type, with or without a schema', async (largeIntegers, n) => {
  expect(await read(body, { largeIntegers })).toMatchObject({ lines: [{ n }] });
  expect(await read(body, { largeIntegers, ...withField(z.unknown()) })).toEqual({ lines: [{ n }] });
});

test('parseJson changes nothing else, at any depth', async () => {
  await fc.assert(
    fc.property(fc.json(), (json) => {
      expect(parseJson(`[${json},-${digits}.0]`)).toEqual([JSON.parse(json), `-${digits}`]);
    }),
    { seed: 1, numRuns: 300 },
  );
  expect(parseJson(`{"a":${digits},"a":1,"b":1e400}`)).toEqual({ a: 1, b: '1e400' });
  const deep = parseJson<unknown[]>(`[${digits},${'['.repeat(100_000)}${']'.repeat(100_000)}]`);
  expect(deep[0]).toBe(digits);
});

describe('a record', () => {
  const map = (text: string, mapping?: Mapping) => mapRecord({ messageId: 'm', body: text }, mapping);
  const event = (members: string) => `{"specversion":"1.0","id":"1","source":"s","type":"t",${members}}`;
  const mapped = (fields: object) => map('{}', () => ({ id: '1', messageType: 't', payload: 1, ...fields }));

  test('keeps the text of numbers in its headers', () => {
    const numbers = `"tenant":${digits},"rate":1.10,"list":[ 1.10 ]`;
    const messages = [{ headers: { tenant: digits, rate: '1.10', list: '[1.10]' } }];
    const metadata = `{"relaybox":"1","id":"1","type":"t","headers":{${numbers}}}`;
    const attributes = { 'relaybox-id': '1', 'relaybox-type': 't', 'relaybox-headers': `{${numbers}}` };
    const messageAttributes = Object.fromEntries(
      Object.entries(attributes).map(([name, stringValue]) => [name, { stringValue }]),
    );
    expect(map(event(numbers))).toMatchObject({ messages });
    expect(map(`{"metadata":${metadata},"data":1}`)).toMatchObject({ messages });
    expect(mapRecord({ messageId: 'm', body: '1', messageAttributes }, undefined)).toMatchObject({
      messages,
    });
  });

  test('may have a header of any depth', () => {
    const deep = '['.repeat(20_000) + ']'.repeat(20_000);
    expect(map(event(`"deep":${deep}`))).toMatchObject({ messages: [{ headers: { deep } }] });
  });

  test('may begin with a byte-order mark, and so may its data', async () => {
    const utf16 = Buffer.from('\uFEFF{"a":1}', 'utf16le').toString('base64');
    const messages = [{ payload: '{"a":1}' }];
    expect(map(`\uFEFF${event(`"data_base64":"${utf16}"`)}`)).toMatchObject({ messages });
    const mapping: Mapping = (_, { body }) => ({ id: '1', messageType: 't', payload: JSON.parse(body) });
    expect(map('\uFEFF{"a":1}', mapping)).toMatchObject({ messages });
    expect(await read('\uFEFF{"a":1}', {})).toEqual({ a: 1 });
  });

  test.each([
    ['code page', Buffer.from('{"a":"é"}', 'latin1')],
    ['NUL', Buffer.from('{"a":1}', 'utf16le')],
  ])('is unreadable if its data has a %s', (cause, bytes) => {
    expect(JSON.stringify(map(event(`"data_base64":"${bytes.toString('base64')}"`)))).toContain(cause);
  });

  test('causes a warning if its mapping rounds, and none with parseJson', () => {
    const warnings = watchWarnings();
    const by = (parse: (text: string) => unknown) =>
      map(body, (_, opened) => ({ id: '1', messageType: 't', payload: parse(opened.body) }));
    expect(by(parseJson)).toMatchObject({
      messages: [{ payload: expect.stringContaining(`"n":"${digits}"`) }],
    });
    expect(warnings()).toEqual([]);
    by(JSON.parse);
    expect(warnings()).toEqual([expect.stringContaining('message.payload.lines[].n')]);
  });

  test.each([
    [{ payload: { m: new Map([[1, 2]]) } }, 'payload.m'],
    [{ headers: new Map([['a', 'b']]) }, 'headers'],
    [{ payload: undefined, paylod: 1 }, 'did you mean payload'],
  ])('is unreadable if its mapping would lose something (%#)', (fields, cause) => {
    expect(mapped(fields)).toEqual({ unreadable: { reason: expect.stringContaining(cause) } });
  });

  test('may be mapped to a bigint, and to an unknown field with a warning', () => {
    const warnings = watchWarnings();
    expect(mapped({ payload: [1n], headers: { n: 2n }, comment: '' })).toMatchObject({
      messages: [{ payload: '["1"]', headers: { n: '2' } }],
    });
    expect(warnings()).toEqual([expect.stringContaining('comment')]);
  });
});
