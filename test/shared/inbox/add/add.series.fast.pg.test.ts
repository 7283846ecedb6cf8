/** Jobs that repeat, through the functions and the test kit. */
import { afterAll, afterEach, beforeEach, expect, inject, test, vi } from 'vitest';
import * as z from 'zod';
import { toInboxRow } from '../../../../shared/inbox/add/row.ts';
import { defineMessages, type Message, type NewInboxMessage } from '../../../../shared/index.ts';
import {
  inboxBatchHandler,
  inboxHandler,
  withTransaction,
} from '../../../../shared/lambda/postgres/index.ts';
import { testRelaybox, testTools } from '../../../../shared/testing/index.ts';
import { cli } from '../../../support/cli.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
beforeEach(() => box.reset());
afterEach(() => vi.useRealTimers());
afterAll(() => box.close());

const DAY = 86_400;
const job = { messageType: 'renew', jobKey: 's1', payload: {} };
const add = (message: NewInboxMessage) =>
  withTransaction(({ inbox }) => inbox.add(message), { context: box.context() });
const run = (...words: string[]) => cli([...words, '--yes', '--url', box.url]);

/** A handler that adds what `next` returns, and the messages that it got. */
function series(next: (runs: number) => NewInboxMessage | false) {
  const runs: Message[] = [];
  const handler = inboxHandler({ messageType: 'renew', maxRetries: 0 }, async (message, { inbox }) => {
    const successor = next(runs.push(message));
    if (successor) await inbox.add(successor);
  });
  async function after(time: Parameters<typeof box.advance>[0]): Promise<number> {
    await box.advance(time);
    await box.runUntilIdle({ handlers: [handler] });
    return runs.length;
  }
  return { runs, handler, after };
}

test('a series runs 200 times, each time under a new id', async () => {
  const { runs, after } = series(() => ({ ...job, delaySeconds: DAY }));
  await add(job);
  for (let day = 1; day <= 200; day++) expect(await after('1d')).toBe(day);
  expect([new Set(runs.map(({ id }) => id)).size, await box.failed()]).toEqual([200, []]);
  expect(runs[199]).toMatchObject({ source: 'self', jobKey: 's1', partitionKey: undefined });
  expect((await box.received()).at(-1)).toMatchObject({ jobKey: 's1', outcome: 'waiting' });
}, 120_000);

test.each([
  ['with a key', job],
  ['without a key', { messageType: 'renew', payload: {} }],
])('a loop without a wait is stopped, and a requeue starts a new chain: %s', async (_, step) => {
  const { after } = series((runs) => runs < 100 && { ...step, sendAt: new Date(0) });
  await add(step);
  expect(await after('0s')).toBe(65);
  expect(await box.failed()).toMatchObject([{ reason: expect.stringContaining('loop') }]);
  await run('requeue', '--all', '--type', 'renew');
  expect([await after('0s'), await box.failed()]).toEqual([100, []]);
});

test('a wait of one second starts a new chain in both boxes, and a shorter one does not', async () => {
  const handler = inboxHandler({ messageType: 'renew' }, async (_, { inbox, outbox }) => {
    for (const delaySeconds of [0.9, 1]) {
      await inbox.add({ messageType: 'next', payload: delaySeconds, delaySeconds });
      await outbox.add({ destination: 'events', messageType: 'next', payload: delaySeconds, delaySeconds });
    }
  });
  await box.deliver(handler, 'renew', {});
  for (const table of ['inbox_messages', 'outbox_messages']) {
    const hops = `SELECT headers ->> 'relaybox-hops' AS hops FROM ${table} WHERE message_type = 'next' ORDER BY payload`;
    expect(await box.query(hops)).toEqual([{ hops: '1' }, { hops: null }]);
  }
});

test("a requeue resets an outbox message's count", async () => {
  await box.query(`INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc, headers)
    VALUES (gen_random_uuid(), 'events', 'next', '1', now(), '{"relaybox-hops": "65", "kept": "yes"}')`);
  await box.runUntilIdle({ handlers: [] });
  expect(await box.failed()).toHaveLength(1);
  await run('requeue', '--all', '--destination', 'events');
  await box.runUntilIdle({ handlers: [] });
  expect([await box.failed(), (await box.added())[0].headers]).toEqual([[], { kept: 'yes' }]);
});

test("a replay runs at once, and leaves the series' waiting job alone", async () => {
  const { runs, after } = series((n) => ({ ...job, payload: n, delaySeconds: 30 * DAY }));
  const { id } = await add(job);
  await after('0s');
  await after('30d');
  expect((await run('replay', id, '--reason', 'test')).code).toBe(0);
  expect([await after('0s'), runs[2].replay]).toEqual([3, 1]);
  expect((await box.received()).filter(({ outcome }) => outcome === 'waiting')).toMatchObject([
    { payload: 2 },
  ]);
  expect([await after('29d'), await after('1d')]).toEqual([3, 4]);
});

test("a replay beside a new job in a batch leaves its series' waiting job alone", async () => {
  const handler = inboxBatchHandler<number>({ messageType: job.messageType }, (jobs, { inbox }) =>
    inbox.add(
      jobs.map(({ jobKey, payload }) => ({ ...job, jobKey, payload: payload + 1, delaySeconds: DAY })),
    ),
  );
  const { id } = await add({ ...job, payload: 1 });
  for (const wait of ['0s', '1d'] as const) await box.advance(wait).then(() => handler({}, box.context()));
  await run('replay', id, '--reason', 'test');
  await add({ ...job, jobKey: 'another', payload: 10 });
  await handler({}, box.context());
  const waiting = (await box.received()).filter(({ outcome }) => outcome === 'waiting');
  expect(waiting.map(({ payload }) => payload).sort()).toEqual([11, 3]);
});

test('sendAt counts from a faked date', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const start = Date.now();
  const renewal = (month: number) => ({ ...job, sendAt: new Date(start + month * 30 * DAY * 1000) });
  const { after } = series((runs) => renewal(runs + 1));
  function pass(days: number): Promise<number> {
    vi.setSystemTime(Date.now() + days * DAY * 1000);
    return after(`${days}d`);
  }
  await add(renewal(1));
  expect([await pass(31), await pass(28), await pass(2)]).toEqual([1, 1, 2]);
});

test('deliver gives a handler its jobKey', async () => {
  const { runs, handler } = series(() => false);
  expect(await box.deliver(handler, 'renew', {}, { jobKey: 's1' })).toMatchObject({ outcome: 'processed' });
  expect(runs).toMatchObject([{ source: 'self', jobKey: 's1' }]);
});

test('deliver replaces the job that waits under its jobKey', async () => {
  const { runs, handler } = series(() => ({ ...job, delaySeconds: DAY }));
  for (const _ of [1, 2]) await box.deliver(handler, 'renew', {}, { jobKey: 's1' });
  const outcomes = (await box.received()).map(({ outcome }) => outcome);
  expect([runs.length, outcomes]).toEqual([2, ['processed', 'processed', 'waiting']]);
});

test("testTools replaces and cancels a typed job, whose key takes the place of its type's partition key", async () => {
  const messages = defineMessages({
    renew: { schema: z.object({ n: z.number() }), partitionKey: () => 'all' },
  });
  const { inbox, received } = testTools({ messages });
  for (const n of [1, 2])
    await inbox.add({ messageType: 'renew', jobKey: 's1', payload: { n }, delaySeconds: DAY });
  expect(received()).toMatchObject([{ jobKey: 's1', payload: { n: 2 } }]);
  // @ts-expect-error A misspelt type would leave the job.
  expect(await inbox.cancel({ messageType: 'renwe', jobKey: 's1' })).toBe('unknown');
  const key = { messageType: 'renew', jobKey: 's1' } as const;
  expect([await inbox.cancel(key), await inbox.cancel(key), received()]).toEqual([
    'cancelled',
    'unknown',
    [],
  ]);
});

test("an application's own store gets no jobKey", () => {
  expect(() => toInboxRow(job, { headers: {} }, '', true)).toThrow('your own store cannot replace a job');
});

test("an application's own store gets no tenant", () => {
  const toRow = (tenant?: string) =>
    toInboxRow({ messageType: 't', payload: 1, tenant }, { headers: {} }, '', true);
  expect(() => toRow('a')).toThrow('your own store gives tenants no turns');
  expect(toRow()).not.toHaveProperty('tenant');
});
