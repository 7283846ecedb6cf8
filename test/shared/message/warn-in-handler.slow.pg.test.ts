import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import { NotYet } from '../../../shared/index.ts';
import {
  inboxBatchHandler,
  inboxHandler,
  type PostgresTx,
  sqsConsumer,
} from '../../../shared/lambda/postgres/index.ts';
import { sqsEvent, testMessage, testRelaybox } from '../../../shared/testing/index.ts';
import { watchWarnings } from '../../support/warnings.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => box.close());
beforeEach(() => box.reset());

const typesIn = (warnings: string[]) => warnings.map((text) => / \(while handling "(.*)"\)$/.exec(text)?.[1]);
const consume = (handler, types: string[]) =>
  sqsConsumer({ consumer: 'all', parallelism: 1 }, handler)(
    sqsEvent(types.map((messageType) => testMessage({ messageType, payload: {} }))),
    box.context(),
  );

const MISTAKES = {
  'a payload that is JSON in a string': (_, { outbox }) =>
    outbox.add({ destination: 'd', messageType: 'added', payload: '{"a":1}' }),
};

test.each(Object.entries(MISTAKES))('%s warns once for each handler, by its type', async (_, mistake) => {
  const warnings = watchWarnings();
  for (const messageType of ['mail.due', 'mail.due'])
    await box.deliver(inboxHandler({ messageType }, mistake), messageType, {});
  await box.deliver(inboxBatchHandler({ messageType: 'batch.due' }, mistake), 'batch.due', {});
  await consume(mistake, ['queued']);
  expect(typesIn(warnings())).toEqual(['mail.due', 'batch.due', 'queued']);
});

test("a late use of tx names that tx's handler, also from another handler's code", async () => {
  const warnings = watchWarnings();
  let kept: PostgresTx;
  const first = inboxHandler({ messageType: 'first' }, (_, { tx }) => {
    kept = tx;
  });
  const second = inboxHandler({ messageType: 'second' }, () => kept.query('SELECT 1').catch(() => undefined));
  await box.deliver(first, 'first', {});
  await box.deliver(second, 'second', {});
  expect(typesIn(warnings())).toEqual(['first']);
});

test('one mistake warns for five types at most, because a sender chooses them', async () => {
  const warnings = watchWarnings();
  const types = Array.from({ length: 10 }, (_, n) => `type${n}`);
  await consume(() => Promise.reject(new NotYet(1, { maxTimes: 1 })), types);
  expect(typesIn(warnings())).toEqual(types.slice(0, 5));
});
