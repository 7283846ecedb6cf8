import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import pg from 'pg';
import { afterAll, beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { silent } from '../../../shared/core/telemetry.ts';
import { testRelaybox, testTools } from '../../../shared/testing/index.ts';
import { watchWarnings } from '../../support/warnings.ts';

const open = () => testRelaybox({ url: inject('postgresUrl') });
const [box, otherBox] = await Promise.all([open(), open()]);
afterAll(() => Promise.all([box.close(), otherBox.close()]));

// A copy of Relaybox remembers its ids and its warnings, so each test loads its own.
async function newProcess() {
  vi.resetModules();
  const { closeConnections, inboxHandler, withTransaction } = await import(
    '../../../shared/lambda/postgres/index.ts'
  );
  const { postgresOutbox } = await import('../../../shared/engines/postgres/index.ts');
  onTestFinished(closeConnections);
  const produce = (work, on = box) => withTransaction(work, { context: on.context() });
  return {
    inboxHandler,
    postgresOutbox,
    produce,
    add: (given, on = box) => produce(({ outbox }) => outbox.add(given), on),
  };
}

async function inOwnTransaction(work, on = box) {
  const client = new pg.Client({ connectionString: on.url });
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

let warnings: () => string[];
beforeEach(async () => {
  warnings = watchWarnings();
  await Promise.all([box.reset(), otherBox.reset()]);
});

test.each([
  ['type', paid, /skipped "order.paid" for "orders", .* added "order.placed" for "orders"/],
  ['destination', { ...placed, destination: 'mail' }, /skipped "order.placed" for "mail"/],
])('an id that comes again with another %s is skipped, with one warning', async (_, second, text) => {
  const { add } = await newProcess();
  await add(placed);
  for (const _ of [1, 2])
    expect(await add({ ...second, id: id.toUpperCase() })).toEqual({ id, added: false });
  expect(warnings()).toEqual([expect.stringMatching(text)]);
  expect(JSON.stringify([warnings(), box.logs])).not.toContain('private');
});

test('a handler and an outbox in your own transaction know the ids of a producer', async () => {
  const { add, inboxHandler, postgresOutbox } = await newProcess();
  await add(placed);
  await box.deliver(
    inboxHandler({ messageType: 'pay' }, (_, { outbox }) => outbox.add(paid)),
    'pay',
    {},
  );
  await inOwnTransaction((client) => postgresOutbox().add(client, { ...placed, messageType: 'order.sent' }));
  expect(warnings()).toEqual([expect.stringContaining('order.paid'), expect.stringContaining('order.sent')]);
});

test("a skipped id is logged, and another process's id gets no warning", async () => {
  await (await newProcess()).add(placed);
  await (await newProcess()).add(paid);
  expect(box.logs).toMatchObject([
    { level: 'info', messageId: id, messageType: 'order.paid', destination: 'orders' },
  ]);
  expect(warnings()).toEqual([]);
});

test('repeats get no warning, also in parallel and with another payload', async () => {
  const { add } = await newProcess();
  const results = await Promise.all([1, 2, 3, 4].map((payload) => add({ ...placed, payload })));
  expect([results.filter(({ added }) => added).length, warnings()]).toEqual([1, []]);
});

test('a repeat gets no warning after a cancel, whether that commits or rolls back', async () => {
  const { add, produce } = await newProcess();
  const [first, second] = [placed, paid].map((message) => ({ ...message, delaySeconds: 600 }));
  const replace = ({ outbox }) => outbox.cancel(id).then(() => outbox.add(second));
  await add(first);
  await expect(
    produce((tools) => replace(tools).then(() => Promise.reject(new Error('down')))),
  ).rejects.toThrow('down');
  expect(await add(first)).toMatchObject({ added: false });
  await produce(replace);
  expect([await add(second), warnings()]).toEqual([{ id, added: false }, []]);
});

test('two databases may use one id for different messages', async () => {
  await (await newProcess()).add(paid, otherBox);
  const { add } = await newProcess();
  await add(placed);
  expect([await add(paid, otherBox), warnings()]).toEqual([{ id, added: false }, []]);
});

test('so may two databases that share an outbox', async () => {
  const outbox = (await newProcess()).postgresOutbox();
  for (const added of [true, false]) {
    expect(await inOwnTransaction((client) => outbox.add(client, placed))).toEqual({ id, added });
    expect(await inOwnTransaction((client) => outbox.add(client, paid), otherBox)).toEqual({ id, added });
  }
  expect(warnings()).toEqual([]);
});

test("one database's ids don't hide a mistake in the other", async () => {
  const { add } = await newProcess();
  await add(placed);
  await add(paid, otherBox);
  await add(paid);
  expect(warnings()).toHaveLength(1);
});

test('one list with an id for two types gets one warning', async () => {
  await (await newProcess()).add([placed, paid]);
  expect(warnings()).toEqual([expect.stringContaining('in its list')]);
});

test('a transaction logs at most 21 lines, and the next one logs again', async () => {
  const { add, produce } = await newProcess();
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
  const outbox = (await newProcess()).postgresOutbox({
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
  const outbox = (await newProcess()).postgresOutbox({ telemetry: { count() {}, logger } });
  const results = await inOwnTransaction((client) => outbox.add(client, [placed, placed]));
  expect(results.map(({ added }) => added)).toEqual([true, false]);
});

test('a process remembers only its latest ids', async () => {
  const { add } = await newProcess();
  const later = many(2_000);
  await add([placed, ...later]);
  await add(paid);
  expect(warnings()).toEqual([]);
  await add({ ...paid, id: later.at(-1_000).id });
  expect(warnings()).toHaveLength(1);
});

test('types that come from data cannot crowd out other warnings', async () => {
  const { add } = await newProcess();
  const messages = many(200);
  await add(messages);
  await add(messages.map((message, n) => ({ ...message, messageType: `type-${n}` })));
  expect(warnings()).toHaveLength(5);
});

test('each testTools has its own ids', async () => {
  const [first, second] = [testTools(), testTools()];
  await first.outbox.add(paid);
  await second.outbox.add(placed);
  expect(warnings()).toEqual([]);
  await second.outbox.add(paid);
  expect(warnings()).toHaveLength(1);
});

test('a remembered id or type does not keep the file from which it was cut', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc');
  const { add } = await newProcess();
  async function heapAfterImports(count) {
    for (const { id } of many(count)) {
      const file = `${id},shipment.delivered,shipments-of-today,${'x'.repeat(2e6)}`;
      const [cutId, messageType, destination] = file.split(',');
      await add({ id: cutId, messageType, destination, payload: {} });
    }
    collectGarbage();
    return process.memoryUsage().heapUsed;
  }
  const before = await heapAfterImports(1);
  expect((await heapAfterImports(40)) - before).toBeLessThan(20e6);
});
