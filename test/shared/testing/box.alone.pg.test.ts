import { mkdirSync, writeFileSync } from 'node:fs';
import middy from '@middy/core';
import pg from 'pg';
import { afterAll, beforeEach, describe, expect, inject, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { defineMessages, RetryAfter, Throttled, Unavailable } from '../../../shared/index.ts';
import {
  type HandlerFor,
  inboxBatchHandler,
  inboxHandler,
  sqsConsumer,
  transactional,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import {
  eventBridgeEvent,
  snsEvent,
  sqsEvent,
  testMessage,
  testRelaybox,
} from '../../../shared/testing/index.ts';
import { scratchFolder } from '../../support/scratch.ts';

const schema = z.object({ n: z.string().transform(Number) });
const messages = defineMessages({
  placed: { destination: 'orders', schema },
  billed: { destination: 'events', schema },
});
const url = inject('postgresUrl');
const migrations = 'CREATE TABLE effects (n integer, at serial)';
const box = await testRelaybox({ url, messages, migrations });
beforeEach(() => box.reset().then(() => box.query('DELETE FROM effects')));
afterAll(() => box.close());

type Handle = HandlerFor<typeof messages>;
const effects = async () =>
  (await box.query<{ n: number }>('SELECT n FROM effects ORDER BY at')).map(({ n }) => n);
const note: Handle = ({ payload }, { tx }) => tx.query('INSERT INTO effects VALUES ($1)', [payload.n]);
const bill: Handle = async (message, tools) => {
  await note(message, tools);
  await tools.outbox.add({ messageType: 'billed', payload: { n: String(message.payload.n + 1) } });
};
const place = middy<{ delaySeconds?: number }>()
  .use(transactional({ messages }))
  .handler((event, { relaybox }) =>
    relaybox.outbox.add({ messageType: 'placed', payload: { n: '1' }, ...event }),
  );

describe.each([
  [
    'inboxHandler',
    (handle: Handle) => inboxHandler({ messages, messageType: 'placed', maxRetries: 4 }, handle),
  ],
  ['sqsConsumer', (handle: Handle) => sqsConsumer({ messages, messageTypes: ['placed'] }, handle)],
])('a test of an %s', (_, make) => {
  test('sees the outcome and what was added, through a wrapper and without output', async () => {
    const write = vi.spyOn(process.stdout, 'write');
    onTestFinished(() => write.mockRestore());
    const handler = middy().handler(make(bill));
    const deliver = () => box.deliver(handler, 'placed', { n: '1' }, { id: 'same' });
    expect(await deliver()).toMatchObject({
      outcome: 'processed',
      added: [{ destination: 'events', payload: { n: '2' } }],
    });
    expect(await deliver()).toMatchObject({ outcome: 'duplicate', added: [] });
    expect(await effects()).toEqual([1]);
    expect(write).not.toHaveBeenCalled();
  });

  test('skips to the last attempt, and finds the reason and stack', async () => {
    const handler = make(({ attempt, headers }) => {
      throw new Error(`Attempt ${attempt} for ${headers['tenant']}`);
    });
    const failure = {
      outcome: 'failed',
      reason: 'Error: Attempt 5 for a',
      stack: expect.stringContaining('box.alone.pg.test.ts'),
    };
    expect(
      await box.deliver(handler, 'placed', { n: '1' }, { attempt: 5, headers: { tenant: 'a' } }),
    ).toMatchObject(failure);
    expect(await box.failed()).toMatchObject([failure]);
  });

  test("meets the catalogue's schema", async () => {
    expect((await box.deliver(make(note), 'placed', { n: 1 as never })).reason).toContain('schema at n');
  });

  test("moves time for a retry, while the message's key waits", async () => {
    const handler = make((message, tools) => {
      if (message.payload.n === 1 && message.attempt === 1) throw new RetryAfter(3_600);
      return note(message, tools);
    });
    const deliver = async (n: string) =>
      (await box.deliver(handler, 'placed', { n }, { partitionKey: 'k' })).outcome;
    expect([await deliver('1'), await deliver('2')]).toEqual(['retrying', 'waiting']);
    for (const expected of [[], [1, 2]]) {
      await box.advance('40m');
      await box.runUntilIdle({ handlers: [handler] });
      expect(await effects()).toEqual(expected);
    }
  });

  test('recovers from an outage when time has passed', async () => {
    const handler = make(vi.fn(note).mockRejectedValueOnce(new Unavailable('payments')));
    await box.deliver(handler, 'placed', { n: '1' });
    await box.advance('5m');
    await box.runUntilIdle({ handlers: [handler] });
    expect(await effects()).toEqual([1]);
  });
});

test('runUntilIdle carries a delayed message through a handler to the consumers of its destination', async () => {
  const handler = sqsConsumer({ messages }, note);
  const routes = {
    handlers: [inboxHandler({ placed: { handle: bill } }, { messages })],
    consumers: ['email', 'audit'].map((consumer) => ({ handler, consumer, destinations: ['events'] })),
  };
  await place({ delaySeconds: 3_600 }, box.context());
  await box.runUntilIdle(routes);
  expect(await effects()).toEqual([]);
  await box.advance('1h');
  await box.runUntilIdle(routes);
  expect(await effects()).toEqual([1, 2, 2]);
  expect(await box.added('billed')).toHaveLength(1);
});

test('a loop ends at the hop limit', async () => {
  const echo = inboxHandler({ messages, messageType: 'billed' }, bill);
  await box.deliver(echo, 'billed', { n: '0' }, { headers: { 'relaybox-hops': '60' } });
  await box.runUntilIdle({ handlers: [echo] });
  expect(await box.failed()).toHaveLength(1);
});

test('a consumer with a catalogue leaves a record of another type on the queue', async () => {
  const event = sqsEvent({ messageType: 'toString', payload: { n: '1' } });
  expect((await sqsConsumer({ messages }, note)(event, box.context())).batchItemFailures).toHaveLength(1);
  expect(box.logs).toContainEqual(
    expect.objectContaining({ reason: 'The message type is not listed in the "messages" option' }),
  );
});

test.each([sqsEvent, snsEvent, eventBridgeEvent])('a message survives %o', async (event) => {
  const message = testMessage({
    payload: [1],
    headers: { a: 'b' },
    partitionKey: 'k',
    correlationId: 'c',
    attempt: 2,
  });
  const handle = vi.fn();
  await sqsConsumer({}, handle)(event(message, { fifo: true }), box.context());
  expect(handle.mock.calls[0]?.[0]).toMatchObject(message);
});

test('a function for SQL Server is told which box it needs', async () => {
  const sqlServer = await import('../../../shared/lambda/sqlserver/index.ts');
  const advice = /is for SQL Server, but the box runs PostgreSQL.*`url`/;
  const work = async () => {};
  for (const handler of [
    sqlServer.inboxHandler({ messageType: 'placed' }, work),
    sqlServer.sqsConsumer({ consumer: 'emails' }, work),
  ])
    await expect(box.deliver(handler, 'placed', { n: '1' })).rejects.toThrow(advice);
  await expect(sqlServer.withTransaction(work, { context: box.context() })).rejects.toThrow(advice);
});

test('mistakes in a test are named', async () => {
  const consumers = [sqsConsumer({ messages }, note), sqsConsumer({ messages }, note)];
  await place({}, box.context());
  await expect(box.runUntilIdle({ consumers })).rejects.toThrow(
    /the same consumer name.*one job for each.*its own queue/,
  );
  await expect(box.deliver(note, 'placed', { n: '1' })).rejects.toThrow('created with inboxHandler()');
  await expect(
    box.deliver(
      inboxHandler({ messageType: 'x' }, () => {}),
      'placed',
      { n: '1' },
    ),
  ).rejects.toThrow('handles x, not placed');
});

test('one handler serves two boxes, and migrations run from a folder in order', async () => {
  const folder = scratchFolder();
  mkdirSync(`${folder}/2_create`);
  writeFileSync(`${folder}/2_create/migration.sql`, migrations);
  writeFileSync(`${folder}/10_fill.up.sql`, 'INSERT INTO effects VALUES (7)');
  writeFileSync(`${folder}/10_fill.down.sql`, 'DROP TABLE effects');
  const other = await testRelaybox({ url, migrations: folder });
  onTestFinished(() => other.close());
  const handler = inboxHandler({ messages, messageType: 'placed' }, note);
  await box.deliver(handler, 'placed', { n: '1' });
  await other.deliver(handler, 'placed', { n: '2' });
  expect(await effects()).toEqual([1]);
  expect(await other.query('SELECT n FROM effects ORDER BY at')).toEqual([{ n: 7 }, { n: 2 }]);
});

test('a failed migration leaves no database behind', async () => {
  const migrate = vi.fn();
  await expect(testRelaybox({ url, migrations: [migrate, 'SELECT 1/0'] })).rejects.toThrow(
    'division by zero',
  );
  await expect(new pg.Client(migrate.mock.calls[0]?.[0].url).connect()).rejects.toMatchObject({
    code: '3D000',
  });
});

test('advance ends a hold, and moves a rate on to its next window', async () => {
  const handle = vi.fn(note).mockRejectedValueOnce(new Throttled(600));
  const rate = { max: 2, perSeconds: 3_600 };
  const handler = inboxHandler({ messages, messageType: 'placed', rate, parallelism: 1 }, handle);
  for (const n of ['1', '2', '3', '4'])
    expect(await box.deliver(handler, 'placed', { n })).toMatchObject({ outcome: 'waiting' });
  const after = async (duration: Parameters<typeof box.advance>[0]) => {
    await box.advance(duration);
    await box.runUntilIdle({ handlers: [handler] });
    return await effects();
  };
  expect(await after('5m')).toEqual([]);
  expect(await after('5m')).toEqual([1]);
  expect(await after('1h')).toEqual([1, 2, 3]);
});

test('a batch handler gets what is due together, within its rate', async () => {
  const batches: number[][] = [];
  const options = { messages, messageType: 'placed', rate: { max: 3, perSeconds: 3_600 } } as const;
  const handler = inboxBatchHandler(
    options,
    (batch) => void batches.push(batch.map(({ payload }) => payload.n)),
  );
  const outcomes: string[] = [];
  for (const n of '1234567') outcomes.push((await box.deliver(handler, 'placed', { n })).outcome);
  expect(outcomes).toEqual([...Array(3).fill('processed'), ...Array(4).fill('waiting')]);
  await box.advance('1h');
  await box.runUntilIdle({ handlers: [handler] });
  expect(batches).toEqual([[1], [2], [3], [4, 5, 6]]);
});

test.each([
  ['a handler', inboxHandler({ messages, messageType: 'placed' }, note)],
  ['a consumer', sqsConsumer({ messages, consumer: 'late', source: 'test' }, note)],
])('deliver gives %s the payload as it is at the call', async (_, handler) => {
  const payload = { n: '1' };
  const delivered = box.deliver(handler, 'placed', payload);
  payload.n = '2';
  await delivered;
  expect(await effects()).toEqual([1]);
});

test('advance makes a delayed job due, and it can be cancelled until then', async () => {
  const handlers = [inboxHandler({ messageType: 'billed', messages }, note)];
  const job = (n: string) =>
    ({ source: 'me', id: n, messageType: 'billed', payload: { n }, delaySeconds: 3 * 86_400 }) as const;
  const cancel = (n: string) =>
    withTransaction(({ inbox }) => inbox.cancel(job(n)), { context: box.context() });
  await withTransaction(({ inbox }) => inbox.add([job('1'), job('2')]), { messages, context: box.context() });
  await box.advance('2d');
  await box.runUntilIdle({ handlers });
  expect(await cancel('1')).toBe('cancelled');
  expect(await box.received()).toMatchObject([{ id: '2', outcome: 'waiting' }]);
  await box.advance('1d');
  expect(await cancel('2')).toBe('too-late');
  await box.runUntilIdle({ handlers });
  expect(await effects()).toEqual([2]);
});
