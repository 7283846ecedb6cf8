import * as v from 'valibot';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { defineMessages } from '../../../shared/index.ts';
import { checkStoredForm, expectation } from '../../../shared/message/schema.ts';
import { watchWarnings } from '../../support/warnings.ts';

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

it('a schema that throws on the JSON form of a payload gives a warning, and does not fail the add', async () => {
  const warnings = watchWarnings();
  const at = z.custom<Date>((date) => (date as Date).getTime() > 0);
  const messages = defineMessages({ paid: { schema: z.object({ at }) } });
  await checkStoredForm(messages, { messageType: 'paid', payload: JSON.stringify({ at: new Date() }) });
  expect(warnings()).toEqual([expect.stringContaining('schema for paid will reject')]);
});
