import * as v from 'valibot';
import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import {
  inboxBatchHandler,
  inboxHandler,
  type MessageHandler,
  Rejected,
  RetryAfter,
  sqsConsumer,
  Throttled,
} from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: 'CREATE TABLE invoices (order_id text UNIQUE DEFERRABLE INITIALLY DEFERRED, cents int)',
});
afterAll(() => box.close());

const messageType = 'order.placed';
let reported: unknown[];
let wrap: (handle: MessageHandler) => (...args: unknown[]) => Promise<unknown>;
const deliverTo = (handle: MessageHandler) =>
  box.deliver(inboxHandler({ messageType }, wrap(handle)), messageType, {});

beforeEach(async () => {
  const { reporting } = await import(`${extract('trace-messages')}/reporting.ts`);
  reported = [];
  wrap = (handle) => reporting((error: unknown) => reported.push(error), handle);
  await box.reset();
  await box.query('TRUNCATE invoices');
});

test('an error is reported, and its message still rolls back and is retried', async () => {
  const error = new Error('No tax rate');
  const delivery = await deliverTo(async (_message, { tx }) => {
    await tx.query("INSERT INTO invoices VALUES ('a')");
    throw error;
  });
  expect(reported).toEqual([error]);
  expect(delivery.outcome).toBe('retrying');
  expect(await box.query('SELECT * FROM invoices')).toEqual([]);
});

test('a handler that succeeds commits, and reports nothing', async () => {
  await deliverTo((_message, { tx }) => tx.query("INSERT INTO invoices VALUES ('a')"));
  expect(reported).toEqual([]);
  expect(await box.query('SELECT order_id FROM invoices')).toEqual([{ order_id: 'a' }]);
});

test.each([new RetryAfter(30), new Throttled(30)])(
  'a request to wait is not reported: $name',
  async (wait) => {
    const delivery = await deliverTo(() => Promise.reject(wait));
    expect(delivery.outcome).toMatch(/retrying|waiting/);
    expect(reported).toEqual([]);
  },
);

test('the wrapper fits a batch handler and a consumer', async () => {
  const error = new Rejected('No such customer');
  const failing = () => wrap(() => Promise.reject(error));
  await box.deliver(inboxBatchHandler({ messageType }, failing()), messageType, {});
  await box.deliver(sqsConsumer({ consumer: 'audit' }, failing()), messageType, {});
  expect(reported).toEqual([error, error]);
});

test('the tracker gets the values that Relaybox hides in its own record', async () => {
  const delivery = await deliverTo((_message, { tx }) =>
    tx.query('INSERT INTO invoices (cents) VALUES ($1)', ['ada@example.com']),
  );
  expect(String(reported[0])).toContain('ada@example.com');
  expect(delivery.reason).not.toContain('ada@example.com');
});

test('the wrapper sees neither an invalid payload nor a failed commit', async () => {
  const strict = inboxHandler(
    { messageType, schema: v.string() },
    wrap(() => {}),
  );
  expect(await box.deliver(strict, messageType, {})).toMatchObject({ outcome: 'failed' });
  const twice = await deliverTo((_message, { tx }) => tx.query("INSERT INTO invoices VALUES ('a'), ('a')"));
  expect(twice.outcome).toBe('retrying');
  expect(reported).toEqual([]);
});
