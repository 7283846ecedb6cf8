/** The examples of the guide to failures. */
import { afterAll, afterEach, beforeEach, expect, inject, test, vi } from 'vitest';
import { inboxHandler, Rejected, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: 'CREATE TABLE declined_charges (message_id text); CREATE TABLE exports (id text, done boolean)',
});
beforeEach(() => box.reset().then(() => box.query('TRUNCATE declined_charges, exports')));
afterEach(() => void vi.unstubAllGlobals());
afterAll(() => box.close());

const handlerOf = async (name: string) => (await import(`${extract('handle-failures')}/${name}.ts`)).handler;
const paymentsAnswer = (status: number) => vi.stubGlobal('fetch', async () => new Response(null, { status }));
const declined = () => box.query('SELECT message_id FROM declined_charges');

test('a declined card is recorded, and does not hold up the next order of its key', async () => {
  const handler = await handlerOf('charge');
  const charge = (id: string) => box.deliver(handler, 'order.placed', {}, { id, partitionKey: 'customer' });
  paymentsAnswer(402);
  expect(await charge('declined')).toMatchObject({ outcome: 'processed' });
  paymentsAnswer(201);
  expect(await charge('paid')).toMatchObject({ outcome: 'processed' });
  expect(await declined()).toEqual([{ message_id: 'declined' }]);
  expect(await box.failed()).toEqual([]);
});

test.each([
  [400, 'failed'],
  [500, 'retrying'],
])('a charge that gets a %i is %s, and not declined', async (status, outcome) => {
  paymentsAnswer(status);
  expect(await box.deliver(await handlerOf('charge'), 'order.placed', {})).toMatchObject({ outcome });
  expect(await declined()).toEqual([]);
});

test.each([
  ['answers 503', async () => new Response(null, { status: 503 })],
  ['does not answer', () => Promise.reject(new TypeError('fetch failed'))],
])('a charge uses up no attempt while payments %s', async (_, answer) => {
  vi.stubGlobal('fetch', answer);
  await box.deliver(await handlerOf('charge'), 'order.placed', {});
  expect(await box.query('SELECT retry_count, last_error FROM inbox_messages')).toEqual([
    { retry_count: 0, last_error: expect.stringContaining('payments is unavailable') },
  ]);
});

test("a result such as { status: 'declined' } commits", async () => {
  const handler = inboxHandler({ messageType: 'order.placed' }, () => ({ status: 'declined' }));
  expect(await box.deliver(handler, 'order.placed', {})).toMatchObject({ outcome: 'processed' });
});

test("a Rejected that is another error's cause is retried", async () => {
  const error = new Error('Wrapped', { cause: new Rejected('Refused') });
  const handler = inboxHandler({ messageType: 'order.placed' }, () => Promise.reject(error));
  expect(await box.deliver(handler, 'order.placed', {})).toMatchObject({ outcome: 'retrying' });
});

test('the example of retries is Failed after three tries, at most five seconds apart', async () => {
  const sendMail = vi.fn(() => Promise.reject(new Error('Down')));
  vi.stubGlobal('sendMail', sendMail);
  const handler = await handlerOf('retries');
  await box.deliver(handler, 'mail.due', {});
  for (const _ of [1, 2]) {
    await box.advance('5s');
    await box.runUntilIdle({ handlers: [handler] });
  }
  expect(sendMail).toHaveBeenCalledTimes(3);
  expect(await box.failed()).toHaveLength(1);
});

test('the example of a rate records its starts, and works off a larger burst', async () => {
  const sendMail = vi.fn();
  vi.stubGlobal('sendMail', sendMail);
  const handlers = [await handlerOf('rate')];
  const mails = Array.from({ length: 20 }, () => ({ messageType: 'mail.due', payload: {} }));
  await withTransaction(({ inbox }) => inbox.add(mails), { context: box.context() });
  for (const _ of [1, 2]) {
    await box.runUntilIdle({ handlers });
    await box.advance('2s');
  }
  expect(sendMail).toHaveBeenCalledTimes(20);
  expect(await box.query('SELECT FROM inbox_lanes WHERE start_log IS NOT NULL')).toHaveLength(1);
});

test('the example of polling outlasts the retries, and then records the export', async () => {
  let polls = 0;
  vi.stubGlobal('isDone', async () => ++polls > 7);
  const handler = await handlerOf('poll');
  await box.query("INSERT INTO exports VALUES ('E1', false)");
  expect(await box.deliver(handler, 'export.started', { id: 'E1' })).toMatchObject({ outcome: 'waiting' });
  for (let wait = 1; wait <= 7; wait++) {
    await box.advance('30s');
    await box.runUntilIdle({ handlers: [handler] });
  }
  expect(await box.query('SELECT done FROM exports')).toEqual([{ done: true }]);
});
