import { expect, test } from 'vitest';
import { unsendable } from '../../../shared/core/text.ts';

/** The characters that SQS documents for a body. */
const ALLOWED = /^[\t\n\r\u0020-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]*$/u;

test('a text is unsendable exactly if SQS refuses one of its characters', () => {
  const edges = [
    0, 9, 31, 32, 0x2019, 0xd7ff, 0xd800, 0xdbff, 0xdc00, 0xdfff, 0xe000, 0xfffd, 0xfffe, 0xffff,
  ];
  const singles = Array.from({ length: 0x10000 }, (_, code) => [code]);
  const triples = edges.flatMap((a) => edges.flatMap((b) => edges.map((c) => [a, b, c])));
  const misjudged = [...singles, ...triples].filter((codes) => {
    const text = String.fromCharCode(...codes);
    return unsendable(text) === ALLOWED.test(text);
  });
  expect(misjudged).toEqual([]);
});
