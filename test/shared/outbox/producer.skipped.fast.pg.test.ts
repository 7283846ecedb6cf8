import pg from 'pg';
import { afterAll, beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { silent } from '../../../shared/core/telemetry.ts';
import { postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox, testTools } from '../../../shared/testing/index.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => closeConnections().then(() => box.close()));
beforeEach(() => box.reset());

const produce = (work) => withTransaction(work, { context: box.context() });
const add = (given) => produce(({ outbox }) => outbox.add(given));

async function inOwnTransaction(work) {
  const client = new pg.Client({ connectionString: box.url });
  await client.connect();
  try {
    await client.query('BEGIN');
    const result = await work(client);
    await client.query('COMMIT');
    return result;
  } finally {
    await client.end();
  }
}

const id = crypto.randomUUID();
const placed = { id, destination: 'orders', messageType: 'order.placed', payload: 'private' };
const paid = { ...placed, messageType: 'order.paid' };
const many = (length) => Array.from({ length }, () => ({ ...placed, id: crypto.randomUUID() }));

test('a skipped id is logged, without its payload', async () => {
  await add(placed);
  await add(placed);
  expect(box.logs).toMatchObject([
    { level: 'info', messageId: id, messageType: 'order.placed', destination: 'orders' },
  ]);
  expect(JSON.stringify(box.logs)).not.toContain('private');
});

test('repeats are skipped, also in parallel and with another payload', async () => {
  const results = await Promise.all([1, 2, 3, 4].map((payload) => add({ ...placed, payload })));
  expect(results.filter(({ added }) => added)).toHaveLength(1);
});

test('of two types that race for one id, one is stored and the other is refused', async () => {
  const results = await Promise.allSettled([add(placed), add(paid)]);
  expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  expect(await box.added()).toHaveLength(1);
});

test('a cancel frees the id for another type', async () => {
  await add({ ...placed, delaySeconds: 600 });
  expect(await produce(({ outbox }) => outbox.cancel(id).then(() => outbox.add(paid)))).toEqual({
    id,
    added: true,
  });
});

test('a message is stored if the row that had its id is deleted before the comparison', async () => {
  await add(placed);
  const result = await inOwnTransaction((client) => {
    async function query(text, values) {
      if (text.startsWith('SELECT'))
        await inOwnTransaction((relay) => relay.query('DELETE FROM outbox_messages'));
      return await client.query(text, values);
    }
    return postgresOutbox().add({ query }, paid);
  });
  expect([result.added, await box.added()]).toMatchObject([true, [{ messageType: 'order.paid' }]]);
});

test('a transaction logs at most 21 lines, and the next one logs again', async () => {
  const messages = many(60);
  await add(messages);
  await produce(({ outbox }) =>
    Promise.all([outbox.add(messages), ...messages.map((each) => outbox.add(each))]),
  );
  expect(box.logs.map(({ messageId }) => messageId)).toEqual([
    ...messages.slice(0, 20).map((each) => each.id),
    undefined,
  ]);
  await add(messages[59]);
  expect(box.logs.at(-1)).toMatchObject({ messageId: messages[59].id });
});

test('an outbox that lives long logs again after a minute', async () => {
  vi.useFakeTimers({ toFake: ['Date', 'performance'] });
  onTestFinished(() => vi.useRealTimers());
  const info = vi.fn();
  const outbox = postgresOutbox({
    telemetry: { ...silent, logger: { ...silent.logger, info } },
  });
  const messages = many(30);
  for (const _ of [1, 2, 3]) await inOwnTransaction((client) => outbox.add(client, messages));
  expect(info).toHaveBeenCalledTimes(21);
  vi.advanceTimersByTime(60_000);
  await inOwnTransaction((client) => outbox.add(client, messages[0]));
  expect(info).toHaveBeenCalledTimes(22);
});

test.each([
  ['has no info', { warn() {} }],
  ['rejects', { info: () => Promise.reject(new Error('The collector is down')) }],
])('a logger that %s does not fail the add', async (_, logger) => {
  const outbox = postgresOutbox({ telemetry: { count() {}, logger } });
  const results = await inOwnTransaction((client) => outbox.add(client, [placed, placed]));
  expect(results.map(({ added }) => added)).toEqual([true, false]);
});

test('testTools refuses an id of another type in both boxes', async () => {
  const { outbox, inbox } = testTools();
  const job = { source: 'shop', id, payload: {} };
  await outbox.add(placed);
  await inbox.add({ ...job, messageType: 'charge' });
  await expect(outbox.add(paid)).rejects.toThrow('different for each type');
  await expect(inbox.add({ ...job, messageType: 'refund' })).rejects.toThrow('different for each type');
});
