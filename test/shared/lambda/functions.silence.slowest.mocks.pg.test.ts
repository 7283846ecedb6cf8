/** The clock is fake, so the bound holds on a machine of any speed. The server, the sockets and the SDK are real. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { workers } from '../../../shared/engines/common/grants.ts';
import { migrateFor } from '../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings, type Settings } from '../../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../../shared/testing/events.ts';
import { adminEngine } from '../../support/engine/lambda.ts';
import { postgres } from '../../support/engine/postgres.ts';
import { everyFunction, order, settingsAt } from '../../support/engine/tour.ts';
import { inboxRow } from '../../support/inbox-rows.ts';
import { serveSecrets } from '../../support/secrets-manager.ts';
import { tcpProxy } from '../../support/tcp-proxy.ts';

vi.mock('node:timers/promises', async (original) => ({
  ...(await original<object>()),
  setTimeout: (ms: number, value: unknown, { signal }: { signal?: AbortSignal } = {}) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      signal?.addEventListener('abort', () => reject(signal.reason));
      setTimeout(resolve, ms, value);
    }),
}));

const db = await postgres.createDatabase();
const kinds = [...workers, 'doctor', 'discard', 'migrate'] as const;
type Kind = (typeof kinds)[number];
/** These repeat one mechanism hundreds of times, so a sample will do. */
const strides: Partial<Record<Kind, number>> = { maintain: 2, doctor: 7, migrate: 23 };
const messages = [order('published', 'a'), order('failed')];

/** Stands in for all three brokers. An empty answer is enough to take a function to its next call. */
const brokers = createServer((request, response) => request.resume().on('end', () => response.end('{}')));
await once(brokers.listen(0, '127.0.0.1'), 'listening');

beforeEach(() => {
  for (const name of ['AWS_REGION', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']) vi.stubEnv(name, 'test');
});
afterEach(() => vi.useRealTimers());
afterAll(async () => {
  brokers.close();
  await db.drop();
});

/** Gives every function work, and puts a proxy in front of the database and of the brokers. */
async function arrange() {
  await db.clear();
  await db.add(messages);
  await db.insert('outbox', { state: 3 });
  await db.inbox.ingest([
    inboxRow({ partitionKey: 'a' }),
    inboxRow({ partitionKey: 'a', messageType: 'order.paid' }),
    inboxRow({ payload: '"failed"' }),
  ]);
  const database = await tcpProxy(db.url);
  const broker = await tcpProxy(`http://127.0.0.1:${(brokers.address() as AddressInfo).port}`);
  const queue = () => `${broker.url}1/${crypto.randomUUID()}`;
  const settings: Settings = {
    ...settingsAt(database.url),
    source: 'shop',
    endpoints: { sqs: broker.url, sns: broker.url, eventBridge: broker.url },
    wakeQueueUrl: queue(),
    inboxWakeQueueUrls: { 'order.placed': queue(), 'order.paid': queue() },
    destinations: {
      queue: { type: 'sqs', url: queue(), fifo: false },
      topic: { type: 'sns', topicArn: 'arn:aws:sns:us-east-1:1:topic', fifo: false },
      bus: { type: 'eventbridge', bus: 'bus' },
    },
  };
  const close = () => Promise.all([database.close(), broker.close()]).then(closeConnections);
  return { database, broker, settings, close };
}

function invoke(kind: Kind, settings: Settings, timeoutSeconds: number): Promise<unknown> {
  const context = lambdaContext<never>({ timeoutSeconds });
  const functions = everyFunction(() => settings);
  if (kind === 'producer') return functions.producer(messages, context);
  if (kind === 'doctor') return functions.maintain({ command: kind }, context);
  if (kind === 'discard')
    return functions.maintain(
      { command: kind, destination: 'orders', all: true, by: 'me', reason: 'test' },
      context,
    );
  if (kind === 'migrate')
    return migrateFor(adminEngine)({ settings: { ...settings, tables: { schema: crypto.randomUUID() } } })(
      {},
      context,
    );
  return functions[kind](
    kind === 'ingest' || kind === 'consumer' ? sqsEvent([...messages, order('later')]) : {},
    context,
  );
}

/** Time stands still until the silence begins. Returns how far the function overran, or nothing if it finished before. */
async function overrunMs(
  kind: Kind,
  settings: Settings,
  seconds: number,
  silence: Promise<void>,
): Promise<number | undefined> {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date', 'performance'],
  });
  const deadline = Date.now() + seconds * 1000;
  const running = invoke(kind, settings, seconds);
  let ended = false;
  void Promise.allSettled([running]).then(() => {
    ended = true;
  });
  const finished = await Promise.race([running.then(() => true), silence]);
  while (!finished && !ended && Date.now() < deadline + 5_000) {
    vi.advanceTimersByTime(Date.now() < deadline - 1_000 ? 200 : 10);
    for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate);
  }
  const overrun = Date.now() - deadline;
  vi.useRealTimers();
  return finished ? undefined : overrun;
}

describe.each(kinds)('%s ends within 200 ms of its deadline', (kind) => {
  test('whichever request the database leaves unanswered, with the brokers silent from then on', async () => {
    for (let request = 1; ; request += strides[kind] ?? 1) {
      const { database, broker, settings, close } = await arrange();
      const silence = database.darkFrom(request).then(() => void broker.darkFrom(1));
      // One timeout is shorter than our own limits, and the other lets several of them add up.
      const overrun = await overrunMs(kind, settings, request % 3 === 0 ? 40 : 4, silence);
      await close();
      if (overrun === undefined) return expect(request).toBeGreaterThan(6);
      expect.soft(overrun, `request ${request}`).toBeLessThanOrEqual(200);
    }
  });

  test.each([1, 2])('when Secrets Manager is silent from request %i on', async (request) => {
    const asked = Promise.withResolvers<void>();
    let requests = 0;
    // A refused password makes the function read the secret again, as in a rotation.
    await serveSecrets(() =>
      ++requests < request ? { username: 'old', password: 'old' } : void asked.resolve(),
    );
    const port = Number(new URL(db.url).port);
    const RELAYBOX_DATABASE = JSON.stringify({
      host: '127.0.0.1',
      port,
      database: 'app',
      tls: false,
      // A process remembers each secret, and every case must start cold.
      secretArn: crypto.randomUUID(),
    });
    const settings = readSettings({ RELAYBOX_DATABASE, RELAYBOX_INBOX_SOURCE: 'shop' });
    expect(await overrunMs(kind, settings, 4, asked.promise)).toBeLessThanOrEqual(200);
    await closeConnections();
  });
});

test.each<[Kind, string, number, string?]>([
  ['producer', 'its wake', 1],
  ['ingest', 'its wake', 1],
  ['discard', 'its wake', 1],
  ['handler', 'its wakes', 4],
  ['consumer', 'wakes and RetryAfter', 4],
  ['relay', 'sends to SQS', 4, 'queue'],
  ['relay', 'sends to SNS', 40, 'topic'],
  ['relay', 'lookups and sends to EventBridge', 4, 'bus'],
  ['relay', 'probes', 40, 'bus'],
])(
  '%s ends in time if a broker goes silent at any request of %s',
  async (kind, phase, seconds, destination) => {
    for (let request = 1; ; request++) {
      const { broker, settings, close } = await arrange();
      if (destination) await db.add([{ ...order(), destination }]);
      if (phase === 'probes')
        await db.outbox.markUnavailable({ destination: 'bus', reason: 'down', pauseSeconds: 0, tried: [] });
      const overrun = await overrunMs(kind, settings, seconds, broker.darkFrom(request));
      await close();
      if (overrun === undefined) return expect(request).toBeGreaterThan(1);
      // Work that is committed must not end as a timeout just because of its wake.
      expect.soft(overrun, `request ${request}`).toBeLessThanOrEqual(phase === 'its wake' ? 0 : 200);
    }
  },
);
