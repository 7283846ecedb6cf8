import middy from '@middy/core';
import { afterAll, beforeEach, describe, expect, inject, test, vi } from 'vitest';
import { runningCalls } from '../../../shared/core/running-calls.ts';
import { postgresInbox, postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import {
  asPool,
  inboxHandler,
  sqsConsumer,
  transactional,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => box.close());

/** How many messages another connection sees at each wake. */
let seen: Promise<number>[] = [];
const outbox = postgresOutbox({ wake: async () => void seen.push(box.added().then(({ length }) => length)) });
beforeEach(() => {
  seen = [];
  return box.reset();
});

/** Code that was written for a pool. On `tx`, its transaction is a savepoint. */
async function place({ tx }) {
  const client = await asPool(tx).connect();
  await client.query('BEGIN');
  await outbox.add(client, { destination: 'orders', messageType: 'placed', payload: {} });
  await client.query('COMMIT');
  client.release();
  await outbox.wake();
  await Promise.all(seen);
}

describe.each(
  Object.entries({
    'a handler': (work) =>
      box.deliver(
        inboxHandler({ messageType: 'due' }, (_, tools) => work(tools)),
        'due',
        {},
      ),
    'a consumer': (work) =>
      box.deliver(
        sqsConsumer({ consumer: 'mail' }, (_, tools) => work(tools)),
        'due',
        {},
      ),
    withTransaction: (work) => withTransaction(work, { context: box.context() }),
    'transactional()': (work) =>
      middy()
        .use(transactional())
        .handler((_, { relaybox }) => work(relaybox))({}, box.context()),
  }),
)('inside %s', (_, run) => {
  test('each wake is sent at once, and one more follows the commit', async () => {
    await run((tools) => place(tools).then(() => place(tools)));
    expect(await Promise.all(seen)).toEqual([0, 0, 2]);
  });

  test('no wake follows a rollback, or the next commit', async () => {
    await run((tools) => place(tools).then(() => Promise.reject(new Error('declined')))).catch(() => {});
    await run(({ tx }) => tx.query('SELECT 1'));
    expect(await Promise.all(seen)).toEqual([0]);
  });

  test("an inbox's wake is repeated for each list of types", async () => {
    const wake = vi.fn(async () => {});
    const inbox = postgresInbox({ wake });
    await run(() => Promise.all([inbox.wake('a'), inbox.wake('a'), inbox.wake('b')]));
    expect(wake.mock.calls.join(' ')).toBe('a a b a b');
  });

  test('a separate transaction wakes for its own messages only once', async () => {
    const wake = vi.fn(async () => {});
    const message = { destination: 'orders', messageType: 'placed', payload: {} };
    await run(() =>
      withTransaction((own) => own.outbox.add(message), { nested: 'separate', wake, context: box.context() }),
    );
    expect(wake).toHaveBeenCalledOnce();
  });
});

test('a wake beside an open transaction is not repeated', async () => {
  const woken = Promise.withResolvers();
  const open = withTransaction(() => woken.promise, { context: box.context() });
  await outbox.wake().then(woken.resolve);
  await open;
  expect(await Promise.all(seen)).toEqual([0]);
});

// Otherwise each request of a busy server would keep all earlier ones in memory.
describe('a request behind transactional()', () => {
  const openLists = () => runningCalls().map(({ transaction }) => transaction.repeatedWakes);
  const request = (work) =>
    middy()
      .use(transactional({ wake: async () => {} }))
      .handler((_, { relaybox }) => work(relaybox))({}, box.context());

  test("does not hold the wake that follows another request's commit", async () => {
    await request(async () => {
      await request((own) => own.outbox.add({ destination: 'orders', messageType: 'placed', payload: {} }));
      expect(openLists()).toEqual([[]]);
    });
  });

  test('repeats the wakes of concurrent requests once, if they share an outbox', async () => {
    const requests = 10;
    const wake = vi.fn(async () => {});
    const shared = postgresOutbox({ wake });
    const allWoken = Promise.withResolvers<void>();
    async function work(): Promise<void> {
      await shared.wake();
      if (wake.mock.calls.length === requests) allWoken.resolve();
      await allWoken.promise;
    }
    await Promise.all(Array.from({ length: requests }, () => request(work)));
    expect(wake).toHaveBeenCalledTimes(2 * requests);
  });

  test.each([200, 400])('holds no wake after it has answered with %i', async (statusCode) => {
    const lists = [];
    await request(async (tools) => {
      lists.push(...openLists());
      await place(tools);
      return { statusCode };
    });
    await Promise.all(seen);
    expect(lists).toEqual([[]]);
  });
});
