import middy from '@middy/core';
import type { SQSBatchResponse, SQSEvent } from 'aws-lambda';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { type LocalQueue, type LocalSqs, startSqs } from '../../../local/stand-ins/sqs.ts';
import { Rejected, RetryAfter } from '../../../shared/core/errors.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../../shared/lambda/functions/ingest.ts';
import { sqsConsumerFor } from '../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings, type Settings } from '../../../shared/lambda/settings/environment.ts';
import { hang, stopClock } from '../../support/clock.ts';
import { engine } from '../../support/engine/engine.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { operatingOn } from '../../support/engine/operations.ts';
import type { Sql, TestTx } from '../../support/engine/test-engine.ts';
import { errorWith } from '../../support/errors.ts';
import { tcpProxy } from '../../support/tcp-proxy.ts';
import { sendUnseen } from '../../support/unseen-ending.ts';
import { until } from '../../support/until.ts';

const inboxHandler = inboxHandlerFor(lambdaEngine);
const sqsConsumer = sqsConsumerFor(lambdaEngine);
const createIngest = ingestFor(lambdaEngine);
const db = await engine.createDatabase();
let sqs: LocalSqs;
let wakes: LocalQueue;
let relayWakes: LocalQueue;
let settings: Settings;

const Placed = z.object({ orderId: z.string(), at: z.coerce.date() });
const placed = { orderId: '1', at: '2026-11-30T00:00:00.000Z' };

beforeAll(async () => {
  vi.stubEnv('AWS_REGION', 'us-east-1');
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  sqs = await startSqs();
});
beforeEach(async () => {
  const suffix = Math.random().toString(36).slice(2);
  wakes = await sqs.createQueue(`wakes-${suffix}`);
  relayWakes = await sqs.createQueue(`relay-${suffix}`);
  settings = readSettings({
    RELAYBOX_DATABASE_URL: db.url,
    RELAYBOX_INBOX_SOURCE: 'orders-service',
    RELAYBOX_WAKE_QUEUE_URL: relayWakes.url,
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ 'order.placed': wakes.url }),
    AWS_ENDPOINT_URL_SQS: sqs.endpoint,
  });
  await db.clear();
});
afterEach(closeConnections);
afterAll(async () => {
  vi.unstubAllEnvs();
  await sqs.stop();
  await db.drop();
});

const context = (remainingMs = 20_000) => {
  const end = Date.now() + remainingMs;
  return { awsRequestId: 'r', getRemainingTimeInMillis: () => end - Date.now() };
};

function record(id: string, payload: unknown = placed, messageType = 'order.placed') {
  const attribute = (stringValue: string) => ({ stringValue, dataType: 'String' });
  return {
    messageId: `sqs-${id}`,
    body: typeof payload === 'string' ? payload : JSON.stringify(payload),
    messageAttributes: {
      'relaybox-id': attribute(id),
      'relaybox-type': attribute(messageType),
      'relaybox-source': attribute('somebody'),
    },
  };
}

async function store(...records: ReturnType<typeof record>[]): Promise<void> {
  const answer = await createIngest({ settings })({ Records: records }, context());
  expect(answer).toEqual({ batchItemFailures: [] });
}

async function inbox(): Promise<Record<string, unknown>[]> {
  const rows = await db.rows('inbox');
  return rows.map(({ external_message_id: id, state, retry_count: retries, last_error: error }) => ({
    ...{ id, state, retries, error },
  }));
}

const effects = (): Promise<string[]> => db.effects.all();
const effect = (tx: TestTx, what: string) => db.effects.write(tx, what);
const savepoint = {
  postgres: 'SELECT 1; SAVEPOINT s; SELECT 2; ROLLBACK TO s',
  sqlserver: 'SELECT 1 AS n; SAVE TRANSACTION s; SELECT 2 AS n; ROLLBACK TRANSACTION s',
};
const wake = { Records: [{ messageId: 'w', body: '{"wakeHops":0}' }] };

describe('inboxHandler', () => {
  it('handles what ingest stored: effect, message and Processed mark together, then the relay is woken', async () => {
    await store(record('a'), record('b'));
    const handler = inboxHandler(
      { messageType: 'order.placed', schema: Placed, settings },
      async (message, { tx, outbox, signal, logger }) => {
        expect(signal.aborted).toBe(false);
        logger.debug('handling');
        await effect(tx, `${message.source} ${message.id} ${message.payload.at.getUTCFullYear()}`);
        await outbox.add({ destination: 'events', messageType: 'invoice.created', payload: message.id });
      },
    );
    expect(await handler(wake, context())).toEqual({ batchItemFailures: [] });
    expect((await effects()).sort()).toEqual(['orders-service a 2026', 'orders-service b 2026']);
    expect(await inbox()).toMatchObject([{ state: 2 }, { state: 2 }]);
    const hops = { headers: { 'relaybox-hops': '1' } };
    expect(await db.rows('outbox', {}, { columns: ['headers'] })).toEqual([hops, hops]);
    await expect.poll(() => sqs.bodies(relayWakes)).not.toEqual([]);
  });

  it('answers a sweep with what it did', async () => {
    await store(record('a'));
    const handler = inboxHandler({ messageType: 'order.placed', settings }, async () => undefined);
    expect(await handler({ source: 'aws.scheduler' }, context())).toMatchObject({ claimed: 1, handled: 1 });
  });

  it('refuses the messages of a queue that is not its wake queue, so that they stay there; what is due is handled', async () => {
    await store(record('a'));
    const handler = inboxHandler({ messageType: 'order.placed', settings }, ({ id }, { tx }) =>
      effect(tx, id),
    );
    const message = { messageId: 'm', body: '{"orderId":"42"}' };
    await expect(handler({ Records: [...wake.Records, message] }, context())).rejects.toThrow(
      errorWith('RELAYBOX_CONFIGURATION', /inboxHandler.*1 SQS record.*sqsConsumer/),
    );
    expect(await effects()).toEqual(['a']);
  });

  it('leaves nothing of an attempt that failed, and wakes itself when the retry is due', async () => {
    await store(record('a'));
    await expect.poll(() => sqs.bodies(wakes)).toHaveLength(1);
    let attempts = 0;
    const handler = inboxHandler(
      { messageType: 'order.placed', settings },
      async (message, { tx, outbox }) => {
        attempts = message.attempt;
        await effect(tx, 'half');
        await outbox.add({ destination: 'events', messageType: 'invoice.created', payload: 1 });
        throw new RetryAfter(40);
      },
    );
    await handler(wake, context());
    expect(attempts).toBe(1);
    expect(await effects()).toEqual([]);
    expect(await inbox()).toMatchObject([{ state: 0, retries: 1 }]);
    await expect.poll(async () => (await sqs.depth(wakes)).delayed).toBe(1);
    expect(await sqs.bodies(relayWakes)).toEqual([]);
  });

  it('ends at once what is rejected, or does not match the schema', async () => {
    await store(record('a', { ...placed, orderId: 'bad' }), record('b', { orderId: 7 }));
    const handler = inboxHandler(
      { messageType: 'order.placed', schema: Placed, settings },
      async ({ payload }) => {
        throw new Rejected(`no such order: ${payload.orderId}`);
      },
    );
    await handler({}, context());
    expect(await inbox()).toMatchObject([
      { id: 'a', state: 3, error: expect.stringContaining('no such order: bad') },
      { id: 'b', state: 3, error: expect.stringMatching(/schema.*orderId/) },
    ]);
    const [row] = await db.rows('inbox', { external_message_id: 'b' });
    const { messages } = await operatingOn(db).ask({ command: 'show', id: row?.id });
    expect(messages[0]?.attempts).toMatchObject([
      { reason: expect.stringContaining('expected string'), stack: null },
    ]);
  });

  it('refuses a handler that ends the transaction, or leaves a statement running', async () => {
    await store(record('a'), record('b'));
    let late: Promise<unknown> = Promise.resolve();
    const handler = inboxHandler(
      { messageType: 'order.placed', maxRetries: 0, settings },
      async (message, { tx }) => {
        await effect(tx, message.id);
        if (message.id === 'a') await tx.query('COMMIT', []);
        else late = Promise.all([db.dawdle(tx, 0.2), effect(tx, 'late')]).catch((error) => error);
      },
    );
    await handler({}, context());
    expect(await inbox()).toMatchObject([
      { id: 'a', state: 3, error: expect.stringContaining('COMMIT was refused') },
      { id: 'b', state: 3, error: expect.stringContaining('Await every statement') },
    ]);
    await expect(late).resolves.toBeInstanceOf(Error);
    expect(await effects()).toEqual([]);
  });

  const own = "INSERT INTO effects (id) VALUES ('own')";
  it.each<[string, Sql]>([
    ['a COMMIT', { postgres: `${own}; COMMIT`, sqlserver: `${own}; COMMIT` }],
    [
      'a COMMIT and a BEGIN',
      { postgres: `${own}; COMMIT; BEGIN`, sqlserver: `${own}; COMMIT; BEGIN TRANSACTION` },
    ],
    [
      'a COMMIT that begins the next',
      { postgres: `${own}; COMMIT AND CHAIN`, sqlserver: `${own}; COMMIT WORK; BEGIN TRAN` },
    ],
    [
      'a COMMIT, a BEGIN and an error',
      {
        postgres: `${own}; COMMIT; BEGIN; SELECT 1/0`,
        sqlserver: `${own}; COMMIT; BEGIN TRANSACTION; SELECT 1/0 AS n`,
      },
    ],
    [
      'a COMMIT and an error',
      { postgres: `${own}; COMMIT; SELECT no_such()`, sqlserver: `${own}; COMMIT; SELECT 1 FROM dbo.NoSuch` },
    ],
  ])(
    'a handler that ends its transaction unseen, by %s, goes no further, and is not tried again',
    async (_, text) => {
      await store(record('a'), record('b'));
      const seen: unknown[] = [];
      const handler = inboxHandler(
        { messageType: 'order.placed', retry: { firstSeconds: 0, maxSeconds: 0 }, settings },
        async (message, { tx, outbox }) => {
          await effect(tx, message.id);
          await sendUnseen(db, tx, message.id === 'a' ? text : savepoint).catch((error) => seen.push(error));
          await effect(tx, 'after').catch((error) => seen.push(error));
          await outbox
            .add({ destination: 'events', messageType: 'x', payload: 1 })
            .catch((error) => seen.push(error));
        },
      );
      await handler({}, context());
      expect(await inbox()).toMatchObject([
        { id: 'a', state: 3, error: expect.stringContaining('prematurely') },
        { id: 'b', state: 2 },
      ]);
      expect(seen.map((error) => (error as Error).name)).toEqual(Array(3).fill('TransactionError'));
      expect((await effects()).sort()).toEqual(['a', 'after', 'b', 'own']);
      expect(await db.count('outbox')).toBe(1);
    },
  );

  it('a handler that ended its transaction itself and then throws, or hangs, is not tried again either', async () => {
    await store(record('throws'), record('hangs'));
    const skip = stopClock();
    const handler = inboxHandler(
      { messageType: 'order.placed', retry: { firstSeconds: 0, maxSeconds: 0 }, settings },
      async (message, { tx }) => {
        const text = `INSERT INTO effects (id) VALUES ('${message.id}'); COMMIT`;
        await sendUnseen(db, tx, { postgres: text, sqlserver: text }).catch(() => undefined);
        if (message.id === 'throws') throw new Error('oops');
        await until(() => db.count('inbox', { state: 3 }), Boolean);
        skip(19_000);
        await hang();
      },
    );
    await handler({}, context());
    expect(await inbox()).toMatchObject([{ state: 3 }, { state: 3 }]);
    expect((await effects()).sort()).toEqual(['hangs', 'throws']);
  });

  it('a text with a COMMIT is not sent, and its message is Failed at once, whatever the handler does next', async () => {
    const reactions = ['rethrows', 'returns', 'throws another', 'hangs'];
    await store(...reactions.map((id) => record(id)));
    const skip = stopClock();
    const runs: string[] = [];
    const handler = inboxHandler(
      { messageType: 'order.placed', retry: { firstSeconds: 0, maxSeconds: 0 }, settings },
      async ({ id }, { tx }) => {
        runs.push(id);
        await effect(tx, id);
        const text = "INSERT INTO effects (id) VALUES ('own'); COMMIT; SELECT 1 AS n";
        const refusal = await db.sqlWithin(tx, { postgres: text, sqlserver: text }).catch((error) => error);
        if (id === 'rethrows') throw refusal;
        if (id === 'throws another') throw new RetryAfter(0);
        if (id === 'returns') return;
        await until(
          () => db.count('inbox', { state: 3 }),
          (failed) => failed === 3,
        );
        skip(19_000);
        await hang();
      },
    );
    await handler({}, context());
    const failed = { state: 3, error: expect.stringContaining('COMMIT was refused') };
    expect(await inbox()).toMatchObject(Array(4).fill(failed));
    expect([runs.toSorted(), await effects()]).toEqual([reactions.toSorted(), []]);
  });

  it('releases what it cannot finish in time, and continues at the next wake', async () => {
    await store(...Array.from({ length: 10 }, (_, index) => record(`m${index}`)));
    const skip = stopClock();
    const handler = inboxHandler(
      { messageType: 'order.placed', parallelism: 1, settings },
      async (message, { tx }) => {
        await effect(tx, message.id);
        skip(3_000);
      },
    );
    const report = await handler({}, context());
    expect(report).toMatchObject({ workLeft: true });
    const done = (await effects()).length;
    expect(done).toBeGreaterThan(0);
    expect(done).toBeLessThan(10);
    expect((await inbox()).filter(({ state }) => state === 0)).toMatchObject(
      Array.from({ length: 10 - done }, () => ({ retries: 0 })),
    );
    await expect.poll(() => sqs.bodies(wakes)).not.toEqual([]);
    await handler(wake, context());
    expect(new Set(await effects()).size).toBe(10);
  });

  it('works behind middy', async () => {
    await store(record('a'));
    const seen = vi.fn();
    const handler = middy<SQSEvent>()
      .use({ before: seen })
      .handler(inboxHandler({ messageType: 'order.placed', settings }, async (_, { tx }) => effect(tx, 'x')));
    await handler(wake as SQSEvent, context() as never);
    expect(seen).toHaveBeenCalledTimes(1);
    expect(await effects()).toEqual(['x']);
  });
});

describe('sqsConsumer', () => {
  it('handles each message once, acknowledging duplicates without running', async () => {
    const handler = sqsConsumer(
      { consumer: 'emails', schema: Placed, settings },
      async (message, { tx, outbox }) => {
        await effect(tx, `${message.source} ${message.id} ${message.payload.orderId}`);
        await outbox.add({ destination: 'events', messageType: 'email.sent', payload: 1 });
      },
    );
    const event = { Records: [record('a'), record('b')] };
    expect(await handler(event, context())).toEqual({ batchItemFailures: [] });
    expect(await handler({ Records: [record('b'), record('c')] }, context())).toEqual({
      batchItemFailures: [],
    });
    expect((await effects()).sort()).toEqual([
      'orders-service a 1',
      'orders-service b 1',
      'orders-service c 1',
    ]);
    await expect.poll(() => sqs.bodies(relayWakes)).not.toEqual([]);
  });

  it('reports what failed, and nothing else', async () => {
    const handler = sqsConsumer({ consumer: 'emails', settings }, async (message, { tx }) => {
      await effect(tx, message.id);
      if (message.id === 'b') throw new Error('no');
    });
    const event = { Records: [record('a'), record('b'), record('c')] };
    expect(await handler(event, context())).toEqual({ batchItemFailures: [{ itemIdentifier: 'sqs-b' }] });
    expect((await effects()).sort()).toEqual(['a', 'c']);
  });

  it('works behind middy, and says which event it needs', async () => {
    const consumer = sqsConsumer({ consumer: 'emails', settings }, async () => undefined);
    const handler = middy<SQSEvent, SQSBatchResponse>().handler(consumer);
    expect(await handler({ Records: [record('a')] } as never, context() as never)).toEqual({
      batchItemFailures: [],
    });
    await expect(consumer({}, context())).rejects.toThrow(errorWith('RELAYBOX_CONFIGURATION', 'SQS queue'));
  });
});

describe.runIf(engine.name === 'postgres')("the stack's connection budget", () => {
  const Records = Array.from({ length: 12 }, (_, at) => record(`m${at % 10}`));

  async function opened(work: (settings: Settings) => Promise<unknown>): Promise<number> {
    const proxy = await tcpProxy(db.url);
    onTestFinished(() => proxy.close());
    await work({ ...settings, database: { url: proxy.url } });
    return proxy.connections();
  }

  it('holds for ingest, which opens one connection', async () => {
    const count = await opened(async (settings) => {
      const ingest = createIngest({ settings });
      expect(await ingest({ Records }, context())).toEqual({ batchItemFailures: [] });
      await ingest({}, context());
    });
    expect(count).toBe(1);
  });

  it('holds for a consumer, which opens no more than its parallelism even when messages fail', async () => {
    const count = await opened(async (settings) => {
      const consumer = sqsConsumer(
        { consumer: 'emails', parallelism: 3, settings },
        async ({ id }, { tx }) => {
          await effect(tx, id);
          if (id > 'm4') throw new Error('no');
        },
      );
      expect((await consumer({ Records }, context())).batchItemFailures).toHaveLength(5);
    });
    expect(count).toBeLessThanOrEqual(3);
  });
});
