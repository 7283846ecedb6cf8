import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { Rejected } from '../../../../shared/core/errors.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const inboxHandler = inboxHandlerFor(lambdaEngine);
const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const shared = { settings: readSettings({ RELAYBOX_DATABASE_URL: db.url }), retry: { firstSeconds: 0 } };
const options = { ...shared, messageType: 'order.placed' };
const Placed = z.object({ orderId: z.coerce.number() });
const reject = () => Promise.reject(new Rejected('sold out'));

describe('several types in one function', () => {
  test('one invocation follows a key through its types, each with its own schema', async () => {
    const types = ['order.placed', 'order.cancelled', 'order.cancelled', 'order.placed'];
    await db.inbox.ingest(types.map((messageType) => inboxRow({ messageType, partitionKey: 'k' })));
    const seen: unknown[] = [];
    const handler = inboxHandler(
      {
        'order.placed': {
          schema: Placed,
          handle({ payload }) {
            seen.push(payload.orderId);
          },
        },
        'order.cancelled': { raw: true, handle: ({ payload }) => seen.push(payload) },
      },
      shared,
    );
    expect(await handler({})).toMatchObject({ handled: 4, workLeft: false });
    expect(seen).toEqual([1, '{"orderId":"1"}', '{"orderId":"1"}', 1]);
  });

  test('the jobs that a job adds start beside a long one, without a wake or a poll', async () => {
    await db.inbox.ingest(['long', 'a'].map((messageType) => inboxRow({ messageType })));
    stopClock();
    let steps = 0;
    const adds = (messageType: string) => ({
      async handle(_, { inbox }) {
        if (++steps < 6) await inbox.add({ source: 'app', id: `step ${steps}`, messageType, payload: {} });
      },
    });
    let stepsBeside = 0;
    async function long() {
      for (let waits = 0; steps < 6 && waits < 2_000; waits++) await sleep(10);
      stepsBeside = steps;
    }
    await inboxHandler({ a: adds('b'), b: adds('a'), long: { handle: long } }, shared)({});
    expect(stepsBeside).toBe(6);
  });

  test('types whose jobs are equally long take turns', async () => {
    await db.inbox.ingest([...'aaaabb'].map((messageType) => inboxRow({ messageType })));
    const skip = stopClock();
    let order = '';
    const handle = ({ messageType }: { messageType: string }) => {
      skip(100);
      order += messageType;
    };
    await inboxHandler({ a: { handle }, b: { handle } }, { ...shared, batchSize: 1, parallelism: 1 })({});
    expect(['ababaa', 'babaaa']).toContain(order);
  });

  test('each type can override the function’s options', async () => {
    await db.inbox.ingest(['a', 'b'].map((messageType) => inboxRow({ messageType })));
    let order = '';
    const handle = ({ messageType }: { messageType: string }) => {
      order += messageType;
      throw new Error('no');
    };
    await inboxHandler({ a: { handle, maxRetries: 3 }, b: { handle } }, { ...shared, maxRetries: 1 })({});
    expect([...order].sort().join('')).toBe('aaaabb');
  });

  test('a mistake names its type', () => {
    expect(() => inboxHandler({ a: { handler: reject } })).toThrow(/type "a".*did you mean handle\?/);
    expect(() => inboxHandler({})).toThrow('at least one message type');
  });
});

describe('onFailed', () => {
  /** Adds one message per try, and throws in the first `failures` of them. */
  function compensating(failures = 0) {
    const calls: unknown[] = [];
    const handle = vi.fn(reject);
    const handler = inboxHandler(
      {
        ...options,
        schema: Placed,
        onFailedKey: 'skip',
        async onFailed({ payload }, { outbox, reason }) {
          calls.push({ payload, reason });
          await outbox.add({ destination: 'events', messageType: 'order.refused', payload: {} });
          if (calls.length <= failures) throw new Error('not yet');
        },
      },
      handle,
    );
    return { calls, handle, sweep: () => handler({}) };
  }

  test('commits once per ending, even if it needs three tries', async () => {
    await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
    const { calls, handle, sweep } = compensating(2);
    expect(await sweep()).toMatchObject({ handled: 0, failed: 1 });
    expect(calls).toEqual(Array(3).fill({ payload: { orderId: 1 }, reason: 'sold out' }));
    const rows = await db.rows('inbox');
    expect(rows).toMatchObject([{ state: 3, retry_count: 1, last_error: 'sold out' }]);
    expect(await db.count('outbox')).toBe(1);

    await operatingOn(db).ask({ command: 'requeue', ids: [rows[0]?.id], afterOnFailed: true });
    await sweep();
    expect([handle.mock.calls.length, await db.count('outbox')]).toEqual([2, 2]);
  });

  test('is abandoned after three tries, and a requeue runs the handler again', async () => {
    await db.inbox.ingest([inboxRow()]);
    const { calls, handle, sweep } = compensating(3);
    expect(await sweep()).toMatchObject({ failed: 1 });
    expect([calls.length, await db.count('outbox')]).toEqual([3, 0]);
    expect(JSON.stringify(await operatingOn(db).ask({ command: 'doctor' }))).toContain('onFailed');
    const [row] = await db.rows('inbox', { state: 3 });
    await operatingOn(db).ask({ command: 'requeue', ids: [row?.id], dryRun: false });
    await sweep();
    expect(handle).toHaveBeenCalledTimes(2);
  });

  test('gets an invalid payload as it is', async () => {
    await db.inbox.ingest(['[1]', 'text'].map((payload) => inboxRow({ payload, partitionKey: 'k' })));
    const { calls, sweep } = compensating();
    expect(await sweep()).toMatchObject({ failed: 2 });
    expect(calls).toMatchObject([{ payload: [1] }, { payload: 'text' }]);
  });

  test('runs for a message that kept killing its function', async () => {
    await db.inbox.ingest([inboxRow({ maxRetries: 1 })]);
    for (let kill = 0; kill < 2; kill++) {
      await db.inbox.claim(claimRequest());
      await db.expireInboxLeases();
    }
    const { calls, handle, sweep } = compensating();
    expect(await sweep()).toMatchObject({ failed: 1 });
    expect(calls).toEqual([{ payload: { orderId: 1 }, reason: expect.stringContaining('killed') }]);
    expect([handle.mock.calls.length, await db.count('outbox')]).toEqual([0, 1]);
  });
});

test("onFailed can tell the schema's output from a payload that the schema refused", async () => {
  await db.inbox.ingest(['{"euros":12}', '{"euros":"x"}', '{'].map((payload) => inboxRow({ payload })));
  const seen: unknown[] = [];
  const schema = z.object({ euros: z.number() }).transform(({ euros }) => euros * 100);
  const onFailed = ({ payload }, { valid }) => seen.push([valid, payload]);
  await inboxHandler({ ...options, schema, onFailed, parallelism: 1 }, reject)({});
  expect(seen.sort()).toEqual([
    [false, { euros: 'x' }],
    [false, '{'],
    [true, 1200],
  ]);
});

test('closeConnections releases the messages of a running invocation, and costs them no attempt', async () => {
  await db.inbox.ingest(Array.from({ length: 6 }, () => inboxRow()));
  const second = Promise.withResolvers<void>();
  let calls = 0;
  const running = inboxHandler({ ...options, parallelism: 1 }, async () => {
    if (++calls < 2) return;
    second.resolve();
    await new Promise(() => {});
  })({});
  await second.promise;
  await Promise.allSettled([closeConnections(), running]);
  const { messages } = await db.inbox.claim(claimRequest());
  expect(messages.map(({ attempt }) => attempt)).toEqual([1, 1, 1, 1, 1]);
});
