import * as v from 'valibot';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { expectation } from '../../../shared/message/schema.ts';

it.each([
  ['number', z.number()],
  ['email', z.email()],
  ['at least 20', z.string().min(20)],
  ['one of a | b', z.enum(['a', 'b'])],
  ['number', v.number()],
  ['email', v.pipe(v.string(), v.email())],
])('a schema failure says that it expected %s, and not what it got', async (expected, schema) => {
  const { issues = [] } = await schema['~standard'].validate('secret');
  expect(expectation(issues)).toBe(`; expected ${expected}`);
});
