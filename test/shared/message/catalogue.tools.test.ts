import { readFileSync, writeFileSync } from 'node:fs';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { defineMessages } from '../../../shared/index.ts';
import { inboxHandler, sqsConsumer } from '../../../shared/lambda/postgres/index.ts';
import { testTools } from '../../../shared/testing/index.ts';
import { compile } from '../../support/compile.ts';
import { scratchFolder } from '../../support/scratch.ts';
import { watchWarnings } from '../../support/warnings.ts';

const messages = defineMessages({
  placed: {
    destination: 'orders',
    schema: z.object({ id: z.string().trim(), total: z.number().default(0) }).refine(async () => true),
    partitionKey: ({ id }) => id,
  },
  billed: { schema: v.object({ lines: v.array(v.object({ cents: v.number() })) }) },
});

test('add fills in the destination and key, and stores the payload as given', async () => {
  const { outbox, added } = testTools({ messages });
  const message = { messageType: 'placed', payload: { id: ' 1 ' } } as const;
  await outbox.add([message, { ...message, partitionKey: 'mine' }]);
  expect(added()).toMatchObject([{ destination: 'orders', partitionKey: ' 1 ' }, { partitionKey: 'mine' }]);
  expect(added()[0]?.payload).toEqual({ id: ' 1 ' });
});

test.each([
  ['messageType', { messageType: 'plaecd' }],
  ['messageType', { messageType: 'constructor' }],
  ['destination', { destination: 'events' }],
  ['destination', { messageType: 'billed', payload: { lines: [] } }],
  ['payload.lines[0].cents', { messageType: 'billed', payload: { lines: [{ cents: 'secret' }] } }],
])('add names %s, quotes no payload and writes nothing: %j', async (field, mistake) => {
  const { outbox, added } = testTools({ messages });
  const valid = { messageType: 'placed', payload: { id: '1' } } as const;
  await expect(outbox.add([valid, { ...valid, ...mistake } as never])).rejects.toMatchObject({
    field,
    message: expect.not.stringContaining('secret'),
  });
  expect(added()).toEqual([]);
});

test('a function that contradicts its catalogue is refused when it is created', () => {
  expect(() => inboxHandler({ messages, messageType: 'paid' as never }, () => {})).toThrow(
    'one of placed, billed',
  );
  expect(() => sqsConsumer({ messages, schema: messages.placed.schema }, () => {})).toThrow(
    'schema must be omitted',
  );
});

test("the compiler's errors name each mistake", async () => {
  const source = readFileSync('test/fixtures/type-mistakes.ts', 'utf8');
  const file = `${scratchFolder()}/mistakes.ts`;
  writeFileSync(file, source.replaceAll('@ts-expect-error', ''));
  const errors = (await compile(file)).split(/^(?=\S)/m);
  expect(errors).toEqual(
    source.match(/(?<=@ts-expect-error ).*/g)?.map((words) => expect.stringContaining(words)),
  );
});

test('add warns about a payload that its schema accepts as given, but not as JSON', async () => {
  const warnings = watchWarnings();
  const dated = defineMessages({ paid: { destination: 'orders', schema: z.object({ at: z.date() }) } });
  await testTools({ messages }).outbox.add({ messageType: 'placed', payload: { id: '1' } });
  await testTools({ messages: dated }).outbox.add({ messageType: 'paid', payload: { at: new Date() } });
  expect(warnings()).toEqual([expect.stringContaining('payload.at')]);
});
