import { expect, test } from 'vitest';
import { compile } from '../support/compile.ts';

test('the public types infer what they promise, and refuse mistakes', async () => {
  expect(await compile('test/fixtures/public-types.ts')).toBe('');
});

test("a larger catalogue's tools fit a module's code, and a catalogue without its types is refused", async () => {
  expect(await compile('test/fixtures/larger-catalogue.ts')).toBe('');
});
