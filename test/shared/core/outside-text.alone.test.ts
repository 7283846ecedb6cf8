import { writeFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { withLayoutOf } from '../../../cli/console/page/edit.ts';
import { certificateOption, fileOption, time } from '../../../cli/options.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { scratchFolder } from '../../support/scratch.ts';
import { watchWarnings } from '../../support/warnings.ts';

describe('a file', () => {
  const text = '{\r\n"name":"Müller 注文 😀"}\r';
  const utf16 = (given: string) => Buffer.from(given, 'utf16le');
  const read = (bytes: Buffer) => {
    const file = `${scratchFolder()}/payload.json`;
    writeFileSync(file, bytes);
    return fileOption('--payload', file);
  };

  test.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a mark', Buffer.from(`\uFEFF${text}`)],
    ['UTF-16LE', utf16(`\uFEFF${text}`)],
    ['UTF-16BE', utf16(`\uFEFF${text}`).swap16()],
  ])('in %s is read, with its own line ends', (_, bytes) => {
    expect(read(bytes)).toBe(text);
  });

  test.each([
    [/line 2.*Windows-1252/, Buffer.from('{\r\n"name":"Müller"}', 'latin1')],
    [/NUL.*UTF-16 without a byte-order mark.*Save it as UTF-8/, utf16('{}')],
    [/NUL.*UTF-16 without a byte-order mark.*Save it as UTF-8/, utf16('{}').swap16()],
    [/not UTF-8.*UTF-16 without a byte-order mark.*Save it as UTF-8/, utf16(text)],
    [/NUL character in line 2/, Buffer.from('{\n\0}')],
    [/UTF-32/, Buffer.from('0000feff0000007b', 'hex')],
    [/UTF-32/, Buffer.from('fffe00007b000000', 'hex')],
    [/not valid UTF-16LE/, Buffer.from('fffe7b', 'hex')],
    [/4 MiB/, Buffer.alloc(4 * 2 ** 20 + 1, 'a')],
  ])('is refused with %s', (cause, bytes) => {
    expect(() => read(bytes)).toThrow(cause);
  });
});

test('a certificate may have any line end, and a file without one is refused', () => {
  const file = `${scratchFolder()}/ca.pem`;
  writeFileSync(file, rootCertificates[0]?.replaceAll('\n', '\r') ?? '');
  expect(certificateOption(file)).toBe(rootCertificates[0]);
  writeFileSync(file, '');
  expect(() => certificateOption(file)).toThrow(`${file} contains no certificate`);
});

describe('a variable', () => {
  const url = 'postgres://u:p@h/d';
  const read = (given: Record<string, string>) => readSettings({ RELAYBOX_DATABASE_URL: url, ...given });

  test('loses a byte-order mark, spaces and a line end', () => {
    const settings = read({
      RELAYBOX_DATABASE_URL: `\uFEFF${url}\r`,
      RELAYBOX_MODE: 'continuous ',
      RELAYBOX_RETRY: '\uFEFF{"factor":3}\r\n',
      RELAYBOX_CONSUMER: 'billing\r',
    });
    expect(settings).toMatchObject({
      database: { url },
      consumer: 'billing',
      relay: { mode: 'continuous', retry: { factor: 3 } },
    });
  });

  test('keeps a space in a name that stored rows go by, with a warning', () => {
    const warnings = watchWarnings();
    expect(read({ RELAYBOX_CONSUMER: 'billing ' }).consumer).toBe('billing ');
    expect(warnings()).toEqual([expect.stringContaining('RELAYBOX_CONSUMER')]);
  });

  test('that may have a thousands separator is refused', () => {
    expect(() => read({ RELAYBOX_BATCH_SIZE: '2.000' })).toThrow(/RELAYBOX_BATCH_SIZE must be .*2 or 2000/);
  });

  test("with a queue's name as its URL is passed on to SQS", () => {
    const { destinations } = read({ RELAYBOX_DESTINATIONS: '{"a":{"type":"sqs","url":"orders.fifo"}}' });
    expect(destinations).toEqual({ a: { type: 'sqs', url: 'orders.fifo', fifo: true } });
  });

  test.each(['["a"," b "]', 'a, b', 'a,\r\nb,'])('with the list %j is trimmed', (list) => {
    expect(read({ RELAYBOX_INBOX_MESSAGE_TYPES: list }).inboxMessageTypes).toEqual(['a', 'b']);
  });

  test.each([
    ['RELAYBOX_INBOX_MESSAGE_TYPES', '["a",]', /valid JSON/],
    ['RELAYBOX_INBOX_MESSAGE_TYPES', '[a,b]', /valid JSON/],
    ['RELAYBOX_RETRY', `'{"factor":3}'`, /valid JSON/],
    ['RELAYBOX_RETRY', '{"factor":"3"}', /without quotes/],
    ['RELAYBOX_DESTINATIONS', '{"a":{"type":"sqs","url":"arn:aws:sqs:r:1:a"}}', /ARN/],
    ['RELAYBOX_DESTINATIONS', '[{"type":"eventbridge","bus":"b"}]', /an object/],
  ])('%s=%s is refused with its cause', (name, value, cause) => {
    expect(() => read({ [name]: value })).toThrow(cause);
  });

  test.each([' ', '\n', '/'])('with a queue URL that ends in %j still names a FIFO queue', (end) => {
    const queue = 'https://sqs.example/1/a.fifo';
    const RELAYBOX_DESTINATIONS = JSON.stringify({ a: { type: 'sqs', url: queue + end } });
    expect(read({ RELAYBOX_DESTINATIONS }).destinations).toEqual({
      a: { type: 'sqs', url: queue, fifo: true },
    });
  });

  test('with a port in its host is refused, unlike an IPv6 address', () => {
    const at = (host: string) =>
      readSettings({ RELAYBOX_DATABASE: JSON.stringify({ host, database: 'd', secretArn: 'a' }) });
    expect(() => at('127.0.0.1:5432')).toThrow(/host must be/);
    expect(at('::1').database).toMatchObject({ host: '::1' });
  });
});

test.each([
  ['2026-01-15', '2026-01-15T00:00:00.000Z', true],
  ['2026-01-15 14:00', '2026-01-15T17:30:00.000Z', true],
  ['2026-01-15 14:00 CST', '2026-01-15T20:00:00.000Z', true],
  ['2026-01-15T14:00+01:00', '2026-01-15T13:00:00.000Z', false],
  ['2026-01-15T14:00Z', '2026-01-15T14:00:00.000Z', false],
])('the time %s is %s, and the command line says so: %s', (given, instant, said) => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  expect(time(given)).toBe(instant);
  expect(write.mock.calls.join().includes(instant)).toBe(said);
});

describe("the console's editor", () => {
  const seeded = { seed: 1, numRuns: 200 };
  const inTextarea = (text: string) => text.replace(/\r\n?/g, '\n');

  test('gives back the original if nothing was edited', async () => {
    const text = fc.string({ unit: fc.constantFrom('a', ',', ' ', '\r', '\n', '\r\n', '1', '"') });
    await fc.assert(
      fc.property(text, (original) => withLayoutOf(original, inTextarea(original)) === original),
      seeded,
    );
  });

  test('stores exactly the edited value', async () => {
    const json = (value: unknown, indent: number) => JSON.stringify(value, null, indent);
    await fc.assert(
      fc.property(fc.jsonValue(), fc.jsonValue(), fc.nat(4), (original, edited, indent) => {
        const stored = withLayoutOf(json(original, indent), json(edited, 2));
        expect(json(JSON.parse(stored), 0)).toBe(json(edited, 0));
      }),
      seeded,
    );
  });

  test.each([
    ['a\rb\r\nc\n', 'a\nB\nc\n', 'a\rB\r\nc\n'],
    ['a\r\nb\r\n', 'new\na\nb\nlast\n', 'new\r\na\r\nb\r\nlast\r\n'],
    ['a\r\nb\rc\nd', 'b\nc\nD', 'b\rc\nD'],
    ['{"a":1.10,"b":2}', '{\n  "a": 1.10,\n  "n": [3],\n  "b": 4\n}', '{"a":1.10,"n":[3],"b":4}'],
    ['{\r\n\t"a": 1\r\n}\r\n', '{\n  "a": 2\n}', '{\r\n\t"a": 2\r\n}\r\n'],
  ])('keeps the layout of %j around an edit', (original, edited, stored) => {
    expect(withLayoutOf(original, edited)).toBe(stored);
  });
});
