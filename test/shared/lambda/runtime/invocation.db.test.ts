/** A socket or a timer keeps the async context in which it was opened. A snapshot does the same here. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from 'vitest';
import { timeLimit, within } from '../../../../shared/core/time-limit.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import { closeIdleConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { invocation } from '../../../../shared/lambda/runtime/invocation.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { receivingFunctions } from '../../../support/engine/receiving.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const { db, settings } = await receivingFunctions();
const withTransaction = withTransactionFor(lambdaEngine);
const store = (id: string) =>
  withTransaction(({ inbox }) => inbox.add({ source: 'broker', id, messageType: 'late', payload: 1 }), {
    settings,
  });

it('a socket stores messages after the pool of the run that opened it was closed', async () => {
  const fromSocket = await invocation(undefined, async () => {
    await store('during');
    return AsyncLocalStorage.snapshot();
  });
  await closeIdleConnections();
  expect(await fromSocket(() => store('after'))).toMatchObject({ added: true });
});

it('a socket stores messages after the run that opened it ran out of time', async () => {
  const fromSocket = await invocation({ getRemainingTimeInMillis: () => 0 }, async () => {
    await expect(within(1, () => new Promise(() => {}))).rejects.toThrow('did not answer');
    expect(timeLimit(1_000)).toBe(0);
    return AsyncLocalStorage.snapshot();
  });
  expect(await fromSocket(() => store('after'))).toMatchObject({ added: true });
});

it("a socket that a wake has opened is not bound by its transaction's deadline", async () => {
  const opened = Promise.withResolvers<ReturnType<typeof AsyncLocalStorage.snapshot>>();
  await withTransaction(({ outbox }) => outbox.add({ destination: 'd', messageType: 't', payload: 1 }), {
    settings,
    wake: async () => opened.resolve(AsyncLocalStorage.snapshot()),
  });
  const fromSocket = await opened.promise;
  expect(fromSocket(() => timeLimit(Infinity))).toBe(Infinity);
});

it("a handler's timer still passes on its hops and correlation id", async () => {
  await db.inbox.ingest([inboxRow({ correlationId: 'chain', headers: { 'relaybox-hops': '7' } })]);
  let fromTimer = AsyncLocalStorage.snapshot();
  await inboxHandlerFor(lambdaEngine)({ messageType: 'order.placed', settings }, () => {
    fromTimer = AsyncLocalStorage.snapshot();
  })({});
  await fromTimer(() => store('late'));
  const late = (await db.rows('inbox')).at(-1);
  expect(late).toMatchObject({ message_type: 'late', correlation_id: 'chain' });
  expect(JSON.stringify(late?.headers)).toMatch(/relaybox-hops\W+8/);
});

it('a handler that was cut off cannot write after its run has returned', async () => {
  await db.inbox.ingest([inboxRow()]);
  const shutdown = new AbortController();
  const returned = Promise.withResolvers<void>();
  let writes: Promise<unknown> | undefined;
  await inboxHandlerFor(lambdaEngine)({ messageType: 'order.placed', settings }, (_, { tx, outbox }) => {
    writes = returned.promise.then(() =>
      Promise.allSettled([
        db.effects.write(tx, 'direct'),
        outbox.add({ destination: 'd', messageType: 't', payload: 1 }),
      ]),
    );
    shutdown.abort();
    return writes;
  })({}, { shutdown: shutdown.signal, drainMs: 0 });
  returned.resolve();
  expect(await writes).toMatchObject(Array(2).fill({ status: 'rejected' }));
  expect(await db.effects.all()).toEqual([]);
});
