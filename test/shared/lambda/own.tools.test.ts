import { randomUUID } from 'node:crypto';
import { build } from 'esbuild';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { startSqs } from '../../../local/stand-ins/sqs.ts';
import manifest from '../../../package.json' with { type: 'json' };
import { methodsOf } from '../../../shared/core/methods.ts';
import { startHandlers, startIngest, startRelay } from '../../../shared/host/own.ts';
import { receiveRecords } from '../../../shared/host/records.ts';
import { ConfigurationError, Rejected, Throttled } from '../../../shared/index.ts';
import { createIngest, createRelay, inboxHandler, sqsConsumer } from '../../../shared/lambda/own/index.ts';
import { regionOf } from '../../../shared/publish/client.ts';
import { sqsClient } from '../../../shared/publish/sqs.ts';
import { memoryInbox, memoryOutbox, type OutboxRow } from '../../../shared/store-suite/index.ts';
import { sqsEvent } from '../../../shared/testing/index.ts';
import { extract } from '../../support/guides.ts';
import { justAfter } from '../../support/just-after.ts';
import { useLocalCredentials } from '../../support/topics.ts';
import { until } from '../../support/until.ts';

useLocalCredentials();
const sqs = await startSqs();
afterAll(() => sqs.stop());

const messageType = 'order.placed';
const row = (): OutboxRow => ({
  id: randomUUID(),
  destination: 'orders',
  messageType,
  payload: '{}',
  headers: null,
  correlationId: null,
  partitionKey: null,
  delaySeconds: null,
  maxRetries: 5,
});

async function ordersQueue() {
  const queue = await sqs.createQueue(randomUUID());
  vi.stubEnv('AWS_ENDPOINT_URL_SQS', sqs.endpoint);
  vi.stubEnv('RELAYBOX_DESTINATIONS', JSON.stringify({ orders: { type: 'sqs', url: queue.url } }));
  return queue;
}

/** The store without some of its methods. */
const without = <Store extends object>(store: Store, ...names: string[]): Store =>
  Object.assign(methodsOf(store), Object.fromEntries(names.map((name) => [name, undefined])));

test("the guide's functions carry a message the whole way, and handle a redelivery once", async () => {
  const queue = await ordersQueue();
  const { outbox, inbox, relay, ingest, invoice, email } = await import(
    `${extract('use-your-own-publisher')}/functions.ts`
  );
  const [kept, undone] = [row(), row()];
  for (const [each, end] of [
    [kept, 'commit'],
    [undone, 'rollback'],
  ] as const) {
    const transaction = await outbox.begin();
    await transaction.add([each]);
    await transaction[end]();
  }
  await relay({});
  const client = sqsClient({ endpoint: sqs.endpoint, region: regionOf(queue.url) });
  const Records = await receiveRecords(client, queue, 1);
  for (const _delivery of [1, 2]) {
    expect(await ingest({ Records })).toEqual({ batchItemFailures: [] });
    await invoice({});
    expect(await email({ Records })).toEqual({ batchItemFailures: [] });
  }
  expect(await inbox.effects()).toEqual([`invoice ${kept.id}`, `email ${kept.id}`]);
});

test('hosts carry a message the whole way', async () => {
  const { url: queueUrl } = await ordersQueue();
  const [outbox, inbox] = [await memoryOutbox(), await memoryInbox()];
  const { store } = inbox;
  const handler = inboxHandler({ [messageType]: { handle: ({ id }, { tx }) => tx.write(id) } }, { store });
  const quick = { pollSeconds: 0.05, stopOnSignals: false };
  const hosts = [
    await startRelay({ store: outbox.store, ...quick }),
    await startIngest({ store, queueUrl, source: 'orders', ...quick }),
    await startHandlers({ handlers: [handler], ...quick }),
  ];
  onTestFinished(async () => void (await Promise.all(hosts.map((host) => host.stop()))));
  const message = row();
  await outbox.store.add([message]);
  expect(await until(inbox.effects, (effects) => effects.length > 0, 30_000)).toEqual([message.id]);
});

test('two stores in one process stay apart', async () => {
  const inboxes = [await memoryInbox(), await memoryInbox()];
  for (const [index, { store }] of inboxes.entries())
    await sqsConsumer({ store }, (_, { tx }) => tx.write(`${index}`))(sqsEvent({ messageType, payload: {} }));
  expect(await Promise.all(inboxes.map(({ effects }) => effects()))).toEqual([['0'], ['1']]);
});

test("a failed attempt's writes are undone, and those of onFailed commit", async () => {
  const { store, effects } = await memoryInbox();
  await createIngest({ store, source: 'orders' })(sqsEvent({ messageType, payload: {} }));
  const handler = inboxHandler(
    { store, messageType, onFailed: (_, { tx }) => tx.write('ended') },
    (_, { tx }) => {
      tx.write('undone');
      throw new Rejected('no stock');
    },
  );
  await handler({});
  await handler({});
  expect(await effects()).toEqual(['ended']);
});

test('a refused result runs no onFailed', async () => {
  const { store, effects } = await memoryInbox();
  await createIngest({ store, source: 'orders' })(sqsEvent({ messageType, payload: {} }));
  const handler = inboxHandler({ store, messageType, onFailed: (_, { tx }) => tx.write('ended') }, () => ({
    ok: false,
  }));
  expect(await handler({})).toMatchObject({ failed: 1 });
  await handler({});
  expect(await effects()).toEqual([]);
});

test('a handler adds a job in its transaction, if the store has add', async () => {
  const { store, effects } = await memoryInbox();
  const [job, event] = [
    { source: 'me', id: 'job-1', messageType: 'job', payload: 1 },
    { messageType, payload: {} },
  ];
  const errors: unknown[] = [];
  for (const each of [without(store, 'add'), store, store]) {
    await sqsConsumer({ store: each }, async (_, { inbox }) => {
      await inbox.add(job).catch((error) => errors.push(error));
    })(sqsEvent(event));
  }
  await inboxHandler({ store, messageType: 'job' }, ({ id }, { tx }) => tx.write(id))({});
  expect(errors).toEqual([expect.any(ConfigurationError)]);
  expect(await effects()).toEqual(['job-1']);
});

test('an add that arrives just after the return commits nothing', async () => {
  const { store, effects } = await memoryInbox();
  const job = { source: 'me', id: 'job-1', messageType: 'job', payload: 1 };
  const { batchItemFailures } = await sqsConsumer({ store }, (_, { tx, inbox }) => {
    tx.write('undone');
    justAfter(() => inbox.add(job)).catch(() => undefined);
  })(sqsEvent({ messageType, payload: {} }));
  expect([batchItemFailures.length, await effects()]).toEqual([1, []]);
});

test('a delay and a cancel are refused, because the store would run the job at once', async () => {
  const { store } = await memoryInbox();
  const job = { source: 'me', id: 'job-1', messageType: 'job', payload: 1 };
  const errors: unknown[] = [];
  const note = (error: unknown) => errors.push(error);
  await sqsConsumer({ store }, async (_, { inbox }) => {
    await inbox.add({ ...job, delaySeconds: 60 }).catch(note);
    await inbox.add({ ...job, sendAt: new Date() }).catch(note);
    await Object(inbox).cancel(job).catch(note);
  })(sqsEvent({ messageType, payload: {} }));
  expect(errors).toMatchObject([
    { field: 'delaySeconds' },
    { field: 'sendAt' },
    { name: 'ConfigurationError' },
  ]);
});

test('on a store without throttle, a throttled message waits alone and keeps its attempt', async () => {
  const inbox = await memoryInbox();
  const { throttle, ...store } = methodsOf(inbox.store);
  await createIngest({ store, source: 'orders' })(sqsEvent({ messageType, payload: {} }));
  const handler = inboxHandler({ store, messageType, maxRetries: 0 }, () =>
    Promise.reject(new Throttled(600)),
  );
  expect(await handler({})).toMatchObject({ claimed: 1, released: 1, failed: 0 });
  expect(await store.secondsToNextDue({ consumer: '', messageType })).toBeGreaterThan(500);
});

test('a handler that uses outbox fails, and commits nothing', async () => {
  const { store, effects } = await memoryInbox();
  const errors: unknown[] = [];
  const { batchItemFailures } = await sqsConsumer({ store }, async (_, tools) => {
    tools.tx.write('undone');
    await tools.outbox.add({}).catch((error) => Promise.reject(errors.push(error) && error));
  })(sqsEvent({ messageType, payload: {} }));
  expect(errors).toEqual([expect.any(ConfigurationError)]);
  expect([batchItemFailures.length, await effects()]).toEqual([1, []]);
});

const [{ store: outboxStore }, { store }] = [await memoryOutbox(), await memoryInbox()];
const handle = () => undefined;
const noEnd = without(store, 'markEnded');

test.each([
  ['no options', () => createRelay()],
  ['no store', () => sqsConsumer({}, handle)],
  ['a store that was not awaited', () => createIngest({ store: Promise.resolve(store) })],
  ['the other kind of store', () => createRelay({ store })],
  ['a store that cannot list its lanes', () => createRelay({ store: without(outboxStore, 'survey') })],
  ['a misspelt option', () => inboxHandler({ store, messageType, maxRetrys: 1 }, handle)],
  ['onFailed without markEnded', () => inboxHandler({ store: noEnd, messageType, onFailed: handle }, handle)],
  [
    'a rate without swapStarts',
    () =>
      inboxHandler(
        { store: without(store, 'swapStarts'), messageType, rate: { max: 1, perSeconds: 1 } },
        handle,
      ),
  ],
  [
    "a type's onFailed without markEnded",
    () => inboxHandler({ a: { handle, onFailed: handle } }, { store: noEnd }),
  ],
])('refuses %s when the function is created', (_, create) => {
  expect(create).toThrow(ConfigurationError);
});

test.each(['./lambda', './host'] as const)('the entry %s imports no driver', async (entry) => {
  const { metafile } = await build({
    entryPoints: [manifest.exports[entry].module.replace(/dist\/(.*)\.js/, '$1.ts')],
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    metafile: true,
    write: false,
  });
  const imported = Object.values(metafile.inputs).flatMap(({ imports }) => imports.map(({ path }) => path));
  expect(imported).toContain('shared/lambda/functions/relay.ts');
  expect(imported.filter((path) => /^(pg|mssql|tedious)\b|engines\/(postgres|sqlserver)/.test(path))).toEqual(
    [],
  );
});
