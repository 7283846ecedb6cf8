/** The real ingest, handler and consumer on PostgreSQL, behind a model of the queues that the construct synthesises. */
import { Template } from 'aws-cdk-lib/assertions';
import type { CfnQueue } from 'aws-cdk-lib/aws-sqs';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../shared/lambda/functions/ingest.ts';
import { sqsConsumerFor } from '../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import type { Message } from '../../shared/message/message.ts';
import { asAdmin, urlAs } from '../support/database.ts';
import { engine } from '../support/engine/engine.ts';
import { lambdaEngine } from '../support/engine/lambda.ts';
import type { TestTx } from '../support/engine/test-engine.ts';
import { part, relayboxIn } from '../support/infra/checked-app.ts';
import { tcpProxy } from '../support/tcp-proxy.ts';
import { type QueueSettings, type Reader, TimedQueue } from './timed-queue.ts';

Object.assign(process.env, { POWERTOOLS_LOG_LEVEL: 'SILENT', POWERTOOLS_METRICS_DISABLED: 'true' });

function synthesised(fifo: boolean): QueueSettings {
  const parts = part();
  const [ingest] = relayboxIn(parts, { inboxes: [{ source: 'shop', fifo }] }).ingests;
  const id = parts.stack.getLogicalId(ingest?.queue.node.defaultChild as CfnQueue);
  const { Properties } = Template.fromStack(parts.stack).toJSON()['Resources'][id];
  return {
    fifo,
    visibilitySeconds: Properties.VisibilityTimeout,
    retentionSeconds: Properties.MessageRetentionPeriod,
    maxReceiveCount: Properties.RedrivePolicy.maxReceiveCount,
    batchSize: 10,
    enabled: true,
  };
}
const [fifo, standard] = [synthesised(true), synthesised(false)];

const db = await engine.createDatabase();
const sql = (text: string) => asAdmin(db.url, (admin) => admin.query(text));
const login = `${new URL(db.url).pathname.slice(1)}_app`;
await sql(`CREATE ROLE ${login} LOGIN PASSWORD 'secret' IN ROLE CURRENT_USER;
  CREATE TABLE steps (n serial, key text, step int)`);
const proxy = await tcpProxy(urlAs(db.url, login, 'secret'));
const settings = readSettings({ RELAYBOX_DATABASE_URL: proxy.url, RELAYBOX_INBOX_SOURCE: 'shop' });

async function alterLogin(change: string): Promise<void> {
  await sql(`ALTER ROLE ${login} ${change}`);
  proxy.down();
  proxy.heal();
}

const outages = {
  'is down': async () => proxy.down(),
  'is read-only': () => alterLogin('SET default_transaction_read_only = on'),
  'refuses the login': () => alterLogin('NOLOGIN'),
};

async function endOutage(): Promise<void> {
  await sql(`ALTER ROLE ${login} LOGIN; ALTER ROLE ${login} RESET ALL`);
  proxy.heal();
}

async function writeStep({ payload }: Message, { tx }: { tx: TestTx }): Promise<void> {
  const { key, step } = payload as { key: string; step: number };
  await tx.query('INSERT INTO steps (key, step) VALUES ($1, $2)', [key, step]);
}

const ingest = ingestFor(lambdaEngine)({ settings });
const handler = inboxHandlerFor(lambdaEngine)({ messageType: 'step', settings }, writeStep);
const consumer = sqsConsumerFor(lambdaEngine)({ settings }, writeStep);

/** Runs the handler, and returns each key's steps in the order in which they took effect. */
async function handled(): Promise<Record<string, number[]>> {
  await handler({});
  const steps: Record<string, number[]> = {};
  await asAdmin(db.url, async (admin) => {
    const { rows } = await admin.query(
      'SELECT key, array_agg(step ORDER BY n) AS steps FROM steps GROUP BY key',
    );
    for (const row of rows) steps[row.key] = row.steps;
  });
  return steps;
}

async function pass(minutes: number, queue: TimedQueue, reader: Reader = ingest): Promise<void> {
  for (let minute = 0; minute < minutes; minute++) {
    await queue.deliver(reader);
    vi.setSystemTime(Date.now() + 60_000);
  }
}

/** Two keys each get one step before the outage, four during it, and one after it. */
async function sendThroughOutage(
  queue: TimedQueue,
  begin: () => Promise<void>,
  minutes: number,
  reader: Reader = ingest,
) {
  async function sendStep(step: number, thenMinutes: number): Promise<void> {
    for (const key of ['a', 'b']) queue.send(key, step);
    await pass(thenMinutes, queue, reader);
  }
  await sendStep(0, 1);
  await begin();
  for (const step of [1, 2, 3, 4]) await sendStep(step, minutes / 4);
  await endOutage();
  expect(await handled()).toEqual(forEachKey([0]));
  await sendStep(5, 4);
}

const forEachKey = (steps: number[]) => ({ a: steps, b: steps });
const everything = forEachKey([0, 1, 2, 3, 4, 5]);

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  await db.clear('inbox', 'keys', 'receipts');
  await sql('TRUNCATE steps');
});

afterEach(async () => {
  vi.useRealTimers();
  await endOutage();
});

afterAll(async () => {
  await closeConnections();
  await proxy.close();
  await sql(`DROP ROLE ${login}`);
  await db.drop();
});

describe.each(Object.entries(outages))('if the database %s', (_, begin) => {
  describe.each([20, 6 * 60, 47 * 60])('for %i minutes', (minutes) => {
    test('a FIFO inbox handles every message once and in order, without an operator', async () => {
      const queue = new TimedQueue(fifo);
      await sendThroughOutage(queue, begin, minutes);
      expect(queue.deadLetters).toEqual([]);
      expect(await handled()).toEqual(everything);
    });

    test('a standard inbox handles every message once, without an operator', async () => {
      const queue = new TimedQueue(standard);
      await sendThroughOutage(queue, begin, minutes);
      expect(queue.deadLetters).toEqual([]);
      const steps = await handled();
      for (const ofKey of Object.values(steps)) ofKey.sort();
      expect(steps).toEqual(everything);
    });
  });
});

test('a dead letter loses its place in its key', async () => {
  const queue = new TimedQueue({ ...fifo, maxReceiveCount: 5 });
  await sendThroughOutage(queue, outages['is down'], 16);
  queue.redrive();
  await pass(1, queue);
  expect(await handled()).toEqual(forEachKey([0, 2, 3, 4, 5, 1]));
});

describe('the runbook', () => {
  test.each<[string, Reader]>([
    ['an inbox', ingest],
    ['an sqsConsumer', consumer],
  ])('takes %s with five receives through three days of planned downtime', async (_, reader) => {
    const queue = new TimedQueue({ ...fifo, maxReceiveCount: 5 });
    async function begin(): Promise<void> {
      queue.settings.enabled = false;
      proxy.down();
    }
    await sendThroughOutage(queue, begin, 3 * 24 * 60, reader);
    queue.settings.enabled = true;
    await pass(1, queue, reader);
    expect(await handled()).toEqual(everything);
  });

  test('frees the other groups from a record that crashes ingest, and then its own', async () => {
    const crashing: Reader = (event) =>
      event.Records.some(({ body }) => body === '{"key":"a","step":0}')
        ? Promise.reject(new Error('Runtime.OutOfMemory'))
        : ingest(event);
    const queue = new TimedQueue(fifo);
    for (const step of [0, 1]) for (const key of ['a', 'b', 'c']) queue.send(key, step);
    await pass(30, queue, crashing);
    expect(await handled()).toEqual({});

    queue.settings.batchSize = 1;
    queue.send('a', 2);
    await pass(3, queue, crashing);
    expect(await handled()).toEqual({ b: [0, 1], c: [0, 1] });

    queue.settings.maxReceiveCount = 5;
    await pass(3, queue, crashing);
    expect(queue.deadLetters).toMatchObject([
      { key: 'a', step: 0 },
      { key: 'a', step: 1 },
    ]);

    Object.assign(queue.settings, fifo);
    queue.redrive();
    await pass(1, queue);
    expect(await handled()).toEqual({ a: [2, 0, 1], b: [0, 1], c: [0, 1] });
  });
});
