import { AsyncLocalStorage } from 'node:async_hooks';
import middy from '@middy/core';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { transactionalFor } from '../../../../shared/lambda/functions/transactional.ts';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections, withOwnPools } from '../../../../shared/lambda/runtime/connections.ts';
import { lambdaContext, sqsEvent } from '../../../../shared/testing/events.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { everyFunction, order, settingsAt } from '../../../support/engine/tour.ts';
import { tcpProxy } from '../../../support/tcp-proxy.ts';

const db = await engine.createDatabase();
const settings = settingsAt(db.url);
const { producer, relay, ingest, handler, consumer, maintain } = everyFunction(() => settings);
const accepted = { batchItemFailures: [] };

beforeEach(() => db.clear());
afterEach(closeConnections);
afterAll(() => db.drop());

/** A handler that returns only once that many calls are running at the same time. */
function meeting(size: number): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let arrived = 0;
  return () => {
    if (++arrived === size) resolve();
    return promise;
  };
}

test("concurrent invocations of a consumer do not wait for each other's connections", async () => {
  const busy = sqsConsumerFor(lambdaEngine)({ settings, parallelism: 1 }, meeting(4));
  expect(await Promise.all([1, 2, 3, 4].map(() => busy(sqsEvent(order()))))).toEqual(Array(4).fill(accepted));
});

test("concurrent invocations of a handler do not wait for each other's connections", async () => {
  await ingest(sqsEvent([1, 2, 3, 4].map(() => order())));
  const busy = inboxHandlerFor(lambdaEngine)(
    { settings, messageType: 'order.placed', parallelism: 1, batchSize: 1 },
    meeting(4),
  );
  await Promise.all([1, 2, 3, 4].map(() => busy({})));
  expect(await db.count('inbox', { state: 2 })).toBe(4);
});

test("concurrent invocations of a producer do not wait for each other's connections", async () => {
  const meet = meeting(4);
  const busy = middy()
    .use(transactionalFor(lambdaEngine)({ settings }))
    .handler((_, { relaybox }) => relaybox.outbox.add(order()).finally(meet));
  await Promise.all([1, 2, 3, 4].map(() => busy({}, lambdaContext())));
  expect(await db.count('outbox')).toBe(4);
});

test('invocations that follow each other share one connection', async ({ onTestFinished }) => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(proxy.close);
  const warm = everyFunction(() => settingsAt(proxy.url));
  for (let round = 0; round < 3; round++) await warm.consumer(sqsEvent(order()));
  expect(proxy.connections()).toBe(1);
});

test('every function opens new connections after closeConnections', async () => {
  for (const round of [1, 2]) {
    await producer([order()], lambdaContext());
    for (const receiver of [ingest, consumer]) expect(await receiver(sqsEvent(order()))).toEqual(accepted);
    for (const worker of [handler, relay, maintain]) await worker({});
    expect(await db.count('outbox', { state: 2 })).toBe(3 * round);
    await closeConnections();
  }
});

test('a run whose connections are closed ends without waiting for its deadline', async () => {
  await ingest(sqsEvent([order(), order()]));
  let calls = 0;
  const closing = inboxHandlerFor(lambdaEngine)(
    { settings, messageType: 'order.placed', parallelism: 1 },
    async () => {
      calls++;
      void closeConnections();
      throw new Error('this failure can no longer be written');
    },
  );
  await Promise.allSettled([closing({}, lambdaContext({ timeoutSeconds: 900 }))]);
  expect(calls).toBe(1);
});

test('work in the context of invocations that have ended shares one pool', async ({ onTestFinished }) => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(proxy.close);
  const withTransaction = withTransactionFor(lambdaEngine);
  for (let round = 0; round < 3; round++) {
    const inEndedInvocation = await withOwnPools(async () => AsyncLocalStorage.snapshot());
    await inEndedInvocation(() =>
      withTransaction(({ tx }) => db.effects.write(tx, 'a'), { settings: settingsAt(proxy.url) }),
    );
  }
  expect(proxy.connections()).toBe(1);
});
