import { expect, test } from 'vitest';
import { compile } from '../support/compile.ts';

test('the public types infer what they promise, and refuse mistakes', async () => {
  expect(await compile('test/fixtures/public-types.ts')).toBe('');
});
