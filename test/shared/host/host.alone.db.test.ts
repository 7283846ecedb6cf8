import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { openGate } from '../../../local/stand-ins/faults.ts';
import { startSqs } from '../../../local/stand-ins/sqs.ts';
import type { Host } from '../../../shared/host/host.ts';
import { inboxBatchHandlerFor } from '../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { relayFor } from '../../../shared/lambda/functions/relay.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { freePort } from '../../../shared/testing/postgres.ts';
import { stopClock } from '../../support/clock.ts';
import { engine } from '../../support/engine/engine.ts';
import { allowIdleKeyLocks } from '../../support/engine/idle-limits.ts';
import { lambdaEngine, reachableEngine } from '../../support/engine/lambda.ts';
import { receivingFunctions, recordOf } from '../../support/engine/receiving.ts';
import { daysAgo } from '../../support/engine/values.ts';
import { inboxRow } from '../../support/inbox-rows.ts';
import { tcpProxy } from '../../support/tcp-proxy.ts';
import { useLocalCredentials } from '../../support/topics.ts';
import { until } from '../../support/until.ts';

const { startHandlers, startIngest, startMaintain, startRelay } =
  engine.name === 'postgres'
    ? await import('../../../shared/host/postgres.ts')
    : await import('../../../shared/host/sqlserver.ts');

useLocalCredentials();
const { db, ingest } = await receivingFunctions();
const sqs = await startSqs();
afterAll(() => sqs.stop());
beforeEach(allowIdleKeyLocks);

const renewals = new EventEmitter();
/** Reports the end of each renewal, once the worker has seen it. */
const watchedEngine: typeof lambdaEngine = {
  ...lambdaEngine,
  connect(settings, pool) {
    const connections = reachableEngine.connect(settings, pool);
    const { inbox } = connections;
    const renew: typeof inbox.renew = (messages, ms) =>
      inbox.renew(messages, ms).finally(() => setImmediate(() => renewals.emit('end')));
    return { ...connections, inbox: { ...inbox, renew } };
  },
};

const inboxHandler = inboxHandlerFor(watchedEngine);
const quick = { pollSeconds: 0.05 };
const order = { destination: 'orders', messageType: 'order.placed', payload: {} };
const status = async (port: number | undefined, path: string) =>
  (await fetch(`http://127.0.0.1:${port}${path}`)).status;
const eventually = (holds: () => unknown) => until(holds, Boolean, 120_000);
const reaches = (host: Host, wanted: string) =>
  eventually(() => host.health().workers.every(({ state }) => state === wanted));

async function system(more: Record<string, string> = {}) {
  const queue = await sqs.createQueue(randomUUID(), { fifo: true, visibilitySeconds: 2 });
  const env = {
    RELAYBOX_DATABASE_URL: db.url,
    RELAYBOX_DESTINATIONS: JSON.stringify({ orders: { type: 'sqs', url: queue.url } }),
    AWS_ENDPOINT_URL_SQS: sqs.endpoint,
    ...more,
  };
  return { queue, env, settings: readSettings(env) };
}

async function running(starting: Promise<Host>): Promise<Host> {
  const host = await starting;
  onTestFinished(() => host.stop());
  return host;
}

test('hosts and functions share the tables: each message takes effect once, in the order of its key', async () => {
  const { queue, settings } = await system();
  const handler = inboxHandler({ messageType: 'order.placed', settings }, ({ id }, { tx }) =>
    db.effects.write(tx, id),
  );
  await running(startRelay({ ...quick, settings }));
  await running(startIngest({ ...quick, settings, queueUrl: queue.url, source: 'shop' }));
  await running(startHandlers({ ...quick, handlers: [handler] }));
  const ids = await db.add(Array.from({ length: 40 }, () => ({ ...order, partitionKey: 'k' })));
  const relay = relayFor(lambdaEngine)({ settings });
  await eventually(async () => {
    await Promise.all([relay({}), handler({})]);
    return (await db.count('effects')) >= ids.length && (await sqs.bodies(queue)).length === 0;
  });
  expect(await db.effects.all()).toEqual(ids);
});

test('stop lets the running message commit, and leaves the others untouched', async () => {
  const { settings } = await system();
  await db.inbox.ingest([inboxRow(), inboxRow(), inboxRow()]);
  const [began, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const handler = inboxHandler({ messageType: 'order.placed', parallelism: 1, settings }, () => {
    began.resolve();
    return finish.promise;
  });
  const listeners = process.listenerCount('SIGTERM');
  const host = await startHandlers({ handlers: [handler], healthPort: 0 });
  await began.promise;
  void host.stop();
  expect(await status(host.healthPort, '/health')).toBe(503);
  finish.resolve();
  await host.stopped;
  expect(await db.rows('inbox')).toMatchObject([
    { state: 2 },
    { state: 0, retry_count: 0 },
    { state: 0, retry_count: 0 },
  ]);
  expect(process.listenerCount('SIGTERM')).toBe(listeners);
  await expect(status(host.healthPort, '/health')).rejects.toThrow();
});

test.for([60, 3_600])(
  'with drainSeconds 0, stop releases a running message without using an attempt (timeout %i s)',
  async (timeoutSeconds) => {
    const { settings } = await system();
    await db.inbox.ingest([inboxRow()]);
    const began = Promise.withResolvers<void>();
    const handler = inboxHandler({ messageType: 'order.placed', settings }, () => {
      began.resolve();
      // The default drain would let this commit.
      return sleep(20_000, undefined, { ref: false });
    });
    const host = await startHandlers({ handlers: [handler], drainSeconds: 0, timeoutSeconds });
    await began.promise;
    await host.stop();
    expect(await db.rows('inbox')).toMatchObject([{ state: 0, retry_count: 0 }]);
  },
);

test('while the database is down, ingest is unhealthy but live, leaves the queue alone, and then recovers', async () => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(() => proxy.close());
  const { queue, settings } = await system();
  proxy.down();
  await db.add([order]);
  await relayFor(lambdaEngine)({ settings })({});
  const viaProxy = { ...settings, database: { url: proxy.url } };
  const host = await running(
    startIngest({ ...quick, settings: viaProxy, queueUrl: queue.url, source: 'shop', healthPort: 0 }),
  );
  await reaches(host, 'failing');
  await sleep(300);
  expect([await status(host.healthPort, '/health'), await status(host.healthPort, '/live')]).toEqual([
    503, 200,
  ]);
  expect(await sqs.depth(queue)).toMatchObject({ ready: 1 });
  proxy.heal();
  await reaches(host, 'ok');
  expect([await status(host.healthPort, '/health'), await db.count('inbox')]).toEqual([200, 1]);
});

test('pollers read requeued records again in their order of arrival', async () => {
  const { queue, settings } = await system();
  const ids = Array.from({ length: 70 }, (_, n) => String(n));
  await ingest({ Records: ids.map((id) => recordOf(id)) });
  await db.update('inbox', { state: 0, processed_at_utc: null }, { state: 3 });
  const mapping = ({ body }: { body: string }) => ({ id: body, messageType: 't', payload: 1 });
  await reaches(
    await running(startIngest({ settings, queueUrl: queue.url, source: 'partner', mapping })),
    'ok',
  );
  expect((await db.rows('inbox', { message_type: 't' })).map((row) => row.external_message_id)).toEqual(ids);
});

test('polling does not fill the wake queue of the functions', async () => {
  const wakes = await sqs.createQueue(randomUUID());
  const { settings } = await system({
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ 'order.placed': wakes.url }),
  });
  const handler = inboxHandler({ messageType: 'order.placed', settings }, () =>
    Promise.reject(new Error('later')),
  );
  const host = await running(startHandlers({ ...quick, handlers: [handler] }));
  await reaches(host, 'ok');
  await db.inbox.ingest([inboxRow()]);
  await eventually(async () => (await db.rows('inbox'))[0]?.last_error);
  await host.stop();
  expect(await sqs.bodies(wakes)).toEqual([]);
});

test('a run that is long past its timeout fails the liveness check', async () => {
  const { promise, reject } = Promise.withResolvers<never>();
  const host = await running(startHandlers({ handlers: [() => promise], healthPort: 0 }));
  vi.setSystemTime(Date.now() + 151_000);
  const live = await status(host.healthPort, '/live').finally(() => vi.useRealTimers());
  reject(new Error('done'));
  expect(live).toBe(503);
});

/** A host renews after each eighth of a lease, by a timer that `stopClock` does not stop. */
const LEASE_MS = 16_000;
const shortLease = { RELAYBOX_MESSAGE_LEASE_SECONDS: String(LEASE_MS / 1000) };
/** A host stops its run after half a lease without a renewal. */
const UNDER_HALF_MS = 0.4 * LEASE_MS;

/** Lets more than a lease pass, in steps that each follow a renewal. Resolves to whether the database has extended the leases. */
async function outlastLease(skip: (ms: number) => void): Promise<boolean> {
  const leaseEnds = async () =>
    [...(await db.rows('inbox')), ...(await db.rows('keys'))].map((row) => String(row.locked_until_utc));
  const before = await leaseEnds();
  for (let ms = 0; ms <= LEASE_MS; ms += UNDER_HALF_MS) {
    await once(renewals, 'end');
    skip(UNDER_HALF_MS);
  }
  return (await leaseEnds()).every((end) => !before.includes(end));
}

/** Whether an open transaction has had the empty statement that restarts the server's idle timer. */
async function isKeptAlive(): Promise<boolean> {
  const pinged = await db.sql({
    postgres: "SELECT FROM pg_stat_activity WHERE datname = current_database() AND query = ';'",
    sqlserver: '',
  });
  return pinged.length > 0;
}

test('a host renews a short lease while a handler outlasts it', async () => {
  const { settings } = await system(shortLease);
  const skip = stopClock();
  await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
  let attempts = 0;
  let extended = false;
  let leaseLeft: number | undefined;
  const handler = inboxHandler({ messageType: 'order.placed', settings }, async () => {
    attempts += 1;
    extended = await outlastLease(skip);
    if (engine.endsIdleTransactions) await eventually(isKeptAlive);
    leaseLeft = await db.inbox.secondsToNextDue({ consumer: '', messageType: 'order.placed' });
  });
  await running(startHandlers({ pollSeconds: 0.2, timeoutSeconds: 3_600, handlers: [handler, handler] }));
  await eventually(() => db.count('inbox', { state: 2 }));
  expect([attempts, extended]).toEqual([1, true]);
  expect(leaseLeft).toBeLessThanOrEqual(LEASE_MS / 1000);
});

test.runIf(engine.name === 'postgres')(
  'a handler at REPEATABLE READ that outlasts a renewal commits in its second run',
  async () => {
    const { settings } = await system(shortLease);
    const skip = stopClock();
    await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
    const leaseLeft = () => db.inbox.secondsToNextDue({ consumer: '', messageType: 'order.placed' });
    const leases: unknown[] = [];
    const handler = inboxHandler({ messageType: 'order.placed', settings }, async ({ id }, { tx }) => {
      await tx.query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ');
      await db.effects.write(tx, id);
      leases.push(await leaseLeft());
      if (leases.length === 1) return void (await once(renewals, 'end'));
      // The second run outlasts half a lease, after which a run without renewals would be stopped.
      skip(UNDER_HALF_MS);
      // The host's timer was set earlier, so it fires before this one.
      await sleep(LEASE_MS / 8);
      skip(UNDER_HALF_MS);
    });
    await running(startHandlers({ ...quick, timeoutSeconds: 3_600, handlers: [handler] }));
    await eventually(() => db.count('inbox', { state: 2 }));
    expect(leases.map((seconds) => Number(seconds) > 3_000)).toEqual([false, true]);
  },
);

test('a host that cannot renew cancels its handler, and the message runs again', async () => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(() => proxy.close());
  const { settings } = await system({ ...shortLease, RELAYBOX_DATABASE_URL: proxy.url });
  const skip = stopClock();
  let cancelled = false;
  await db.inbox.ingest([inboxRow()]);
  let attempts = 0;
  const handler = inboxHandler({ messageType: 'order.placed', settings }, async (_, { signal }) => {
    if (++attempts > 1) return;
    proxy.down();
    skip(UNDER_HALF_MS);
    await once(renewals, 'end');
    skip(UNDER_HALF_MS);
    cancelled = signal.aborted;
    proxy.heal();
  });
  await running(startHandlers({ ...quick, timeoutSeconds: 3_600, handlers: [handler] }));
  await until(() => cancelled, Boolean);
  await eventually(() => {
    skip(quick.pollSeconds * 1000);
    return db.count('inbox', { state: 2 });
  });
  expect(attempts).toBe(2);
});

test.runIf(engine.endsIdleTransactions)('a frozen host loses its transaction with its lease', async () => {
  const { settings } = await system({ RELAYBOX_MESSAGE_LEASE_SECONDS: '3' });
  await db.inbox.ingest([inboxRow()]);
  let afterThaw: string | undefined;
  const handler = inboxHandler({ messageType: 'order.placed', settings }, async (_, { tx }) => {
    if (afterThaw) return;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4_000);
    const [write] = await Promise.allSettled([db.effects.write(tx, 'late')]);
    afterThaw = write.status;
  });
  await running(startHandlers({ ...quick, timeoutSeconds: 3_600, handlers: [handler] }));
  await eventually(() => db.count('inbox', { state: 2 }));
  expect(afterThaw).toBe('rejected');
});

test('maintenance deletes old rows, cycle after cycle', async () => {
  const { settings } = await system();
  await reaches(await running(startMaintain({ pollSeconds: 0.2, settings })), 'ok');
  await db.add([order]);
  await db.update('outbox', { state: 2, processed_at_utc: daysAgo(30) }, { state: 0 });
  await eventually(async () => (await db.count('outbox')) === 0);
});

test('mistakes are refused at the start', async () => {
  const { queue, settings } = await system();
  await expect(startIngest({ settings, queueUrl: queue.url })).rejects.toThrow('source must be set');
  await expect(startRelay({ settings, helthPort: 1 } as object)).rejects.toThrow('did you mean healthPort');
  await expect(startRelay({ settings, drainSeconds: -1 })).rejects.toThrow('drainSeconds must be');
  await expect(startHandlers({ handlers: [] })).rejects.toThrow('created with inboxHandler');
  await expect(startRelay({ settings, healthPort: Number(new URL(sqs.endpoint).port) })).rejects.toThrow(
    'EADDRINUSE',
  );
});

test.runIf(engine.name === 'postgres')(
  'the example carries an order through, and exits with 0 on SIGTERM',
  async () => {
    await db.sql({ postgres: readFileSync('examples/orders/tables.sql', 'utf8'), sqlserver: '' });
    const { queue, env } = await system();
    const port = await freePort();
    await db.add([{ ...order, payload: { orderId: randomUUID(), amountCents: 1 } }]);
    const child = spawn(process.execPath, ['examples/host/main.ts'], {
      env: { ...process.env, ...env, ORDERS_QUEUE_URL: queue.url, HEALTH_PORT: String(port) },
      stdio: 'inherit',
    });
    onTestFinished(() => void child.kill('SIGKILL'));
    await eventually(() => db.count('inbox', { state: 2 }));
    expect(await (await fetch(`http://127.0.0.1:${port}/health`)).json()).toMatchObject({
      healthy: true,
      workers: { length: 5 },
    });
    child.kill('SIGTERM');
    expect(await once(child, 'exit')).toEqual([0, null]);
  },
);

test.runIf(engine.name === 'postgres')('a second Ctrl-C ends the drain', async () => {
  const { env } = await system();
  await db.inbox.ingest([inboxRow()]);
  const program = `
    import { startHandlers } from './shared/host/postgres.ts';
    import { inboxHandler } from './shared/lambda/postgres/index.ts';
    const hang = () => new Promise((resolve) => process.send('running') && setTimeout(resolve, 600_000));
    await startHandlers({ handlers: [inboxHandler({ messageType: 'order.placed' }, hang)] });`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child, 'message');
  const pressing = setInterval(() => child.kill('SIGINT'), 200);
  expect(await once(child, 'exit').finally(() => clearInterval(pressing))).toEqual([null, 'SIGINT']);
});

test('ingest ends its poll before it stops, so SQS never answers a poll that has hung up', async () => {
  const gate = await openGate(sqs.endpoint);
  onTestFinished(() => gate.stop());
  const [polling, sent] = [Promise.withResolvers<void>(), Promise.withResolvers<'go on'>()];
  gate.inject({
    fault: { kind: 'hold', when: 'before', until: () => sent.promise },
    // A host's first poll is short, and so is its timeout.
    match: ({ body }) => JSON.parse(body).WaitTimeSeconds > 1,
    onHit: () => polling.resolve(),
  });
  const { queue, settings } = await system({ AWS_ENDPOINT_URL_SQS: gate.url });
  const host = await startIngest({ settings, queueUrl: queue.url, source: 'shop' });
  await polling.promise;
  const stopped = host.stop();
  const body = { specversion: '1.0', id: '1', source: '/shop', type: 'order.placed' };
  const client = new SQSClient({ endpoint: sqs.endpoint });
  const ids = { MessageGroupId: 'k', MessageDeduplicationId: '1' };
  await client.send(
    new SendMessageCommand({ QueueUrl: queue.url, MessageBody: JSON.stringify(body), ...ids }),
  );
  sent.resolve('go on');
  await stopped;
  expect(await db.count('inbox')).toBe(1);
});

test('a host renews the leases of a batch that outlasts them, and of its key', async () => {
  await db.clear();
  const { settings } = await system(shortLease);
  const skip = stopClock();
  const ids = ['a', 'b', 'c'];
  await db.inbox.ingest(ids.map((externalMessageId) => inboxRow({ externalMessageId, partitionKey: 'k' })));
  let extended = false;
  const batches: string[][] = [];
  const options = { settings, messageType: 'order.placed' };
  const handler = inboxBatchHandlerFor(watchedEngine)(options, async (messages, { tx }) => {
    batches.push(messages.map(({ id }) => id));
    extended = await outlastLease(skip);
    for (const { id } of messages) await db.effects.write(tx, id);
  });
  const host = await startHandlers({ ...quick, handlers: [handler, handler] });
  onTestFinished(() => host.stop());
  await eventually(async () => (await db.count('inbox', { state: 2 })) === 3);
  expect(batches).toEqual([ids]);
  expect(extended).toBe(true);
  expect(await db.effects.all()).toEqual(ids);
});
