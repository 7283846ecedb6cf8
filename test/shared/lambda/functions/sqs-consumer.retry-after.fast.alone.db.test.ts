import { setImmediate as nextTurn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { ReceiveMessageCommand, SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import type { SQSRecord } from 'aws-lambda';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { FunctionHost } from '../../../../local/processes/host.ts';
import { type Fault, type FaultGate, openGate } from '../../../../local/stand-ins/faults.ts';
import { type LocalQueue, type LocalSqs, startSqs } from '../../../../local/stand-ins/sqs.ts';
import { QueueTrigger } from '../../../../local/triggers/queue.ts';
import { RetryAfter } from '../../../../shared/core/errors.ts';
import { toRecord } from '../../../../shared/host/records.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { hang, steadyClock, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { reachableEngine } from '../../../support/engine/lambda.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
const log: string[] = [];
const changes: { QueueUrl: string; Entries: { VisibilityTimeout: number }[] }[] = [];
let sqs: LocalSqs;
let gate: FaultGate;
let client: SQSClient;
let stopWatching: () => void;

beforeAll(async () => {
  vi.stubEnv('AWS_REGION', 'us-east-1');
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  sqs = await startSqs();
  gate = await openGate(sqs.endpoint);
  client = new SQSClient({ endpoint: sqs.endpoint });
});
beforeEach(async () => {
  await db.clear();
  for (const stream of [process.stdout, process.stderr]) {
    vi.spyOn(stream, 'write').mockImplementation((line) => log.push(String(line)) > 0);
  }
  watch();
});
afterEach(async () => {
  stopWatching();
  vi.restoreAllMocks();
  await closeConnections();
});
afterAll(async () => {
  vi.unstubAllEnvs();
  client.destroy();
  await gate.stop();
  await sqs.stop();
  await db.drop();
});

/** Records the calls to SQS, and can make them fail. */
function watch(fault: Fault = { kind: 'delay', ms: 0 }): void {
  stopWatching?.();
  changes.length = 0;
  log.length = 0;
  stopWatching = gate.inject({
    fault,
    match: ({ target }) => target.endsWith('ChangeMessageVisibilityBatch'),
    onHit: ({ body }) => changes.push(JSON.parse(body)),
  });
}

const names = (
  (made = 0) =>
  () =>
    `emails-${++made}`
)();

const sent: string[] = [];

async function send(queue: LocalQueue, ...ids: string[]): Promise<void> {
  sent.push(...ids);
  const attribute = (StringValue: string) => ({ DataType: 'String', StringValue });
  for (const id of ids) {
    await client.send(
      new SendMessageCommand({
        QueueUrl: queue.url,
        MessageBody: '{}',
        MessageAttributes: {
          'relaybox-id': attribute(id),
          'relaybox-type': attribute('order.placed'),
        },
        ...(queue.name.endsWith('.fifo') && { MessageGroupId: id, MessageDeduplicationId: id }),
      }),
    );
  }
}

/** What is visible now, as a trigger would hand it over. */
async function receive(queue: LocalQueue): Promise<SQSRecord[]> {
  const records: SQSRecord[] = [];
  for (;;) {
    const { Messages: messages = [] } = await client.send(
      new ReceiveMessageCommand({
        QueueUrl: queue.url,
        MaxNumberOfMessages: 10,
        MessageAttributeNames: ['All'],
        MessageSystemAttributeNames: ['All'],
      }),
    );
    // A standard queue shuffles its messages.
    if (messages.length === 0)
      return records.sort((a, b) => sent.lastIndexOf(idOf(a)) - sent.lastIndexOf(idOf(b)));
    records.push(...messages.map((message) => toRecord(message, queue)));
  }
}

const idOf = (record: SQSRecord) => record.messageAttributes['relaybox-id']?.stringValue ?? '';
const visible = async (queue: LocalQueue) => (await receive(queue)).map(idOf).sort();

/** Receives that many messages, in the order in which they become visible. */
async function seen(queue: LocalQueue, count: number): Promise<string[]> {
  const ids: string[] = [];
  return await until(
    async () => {
      ids.push(...(await receive(queue)).map(idOf));
      return ids;
    },
    (list) => list.length >= count,
  );
}

const settings = () =>
  readSettings({
    RELAYBOX_DATABASE_URL: db.url,
    AWS_ENDPOINT_URL_SQS: gate.url,
    RELAYBOX_INBOX_SOURCE: 'shop',
  });
const context = (ms = LONG_MS) => {
  const end = Date.now() + ms;
  return { getRemainingTimeInMillis: () => end - Date.now() };
};

/** A consumer that throws `RetryAfter` with the seconds given for each id. */
const consumerOf = (seconds: Readonly<Record<string, number>>) =>
  sqsConsumerFor(reachableEngine)({ consumer: 'emails', settings: settings() }, async ({ id }, { tx }) => {
    await db.effects.write(tx, id);
    const wait = seconds[id];
    if (wait !== undefined) throw new RetryAfter(wait);
  });
const answer = (...records: SQSRecord[]) => ({
  batchItemFailures: records.map(({ messageId }) => ({ itemIdentifier: messageId })),
});

describe('RetryAfter in an sqsConsumer chooses when the message comes again', () => {
  it('sooner than the visibility timeout, for each message separately', async () => {
    const queue = await sqs.createQueue(names(), { visibilitySeconds: 60 });
    await send(queue, 'last', 'soon', 'at once', 'fine');
    const Records = await receive(queue);
    const [last, soon, atOnce] = Records as [SQSRecord, SQSRecord, SQSRecord];
    const skip = stopClock();
    const handler = consumerOf({ last: 3, soon: 0.7, 'at once': 0 });
    expect(await handler({ Records }, context())).toEqual(answer(last, soon, atOnce));
    expect(await db.effects.all()).toEqual(['fine']);
    expect(await visible(queue)).toEqual(['at once']);
    skip(1_000);
    expect(await visible(queue)).toEqual(['soon']);
    skip(1_999);
    expect(await visible(queue)).toEqual([]);
    skip(1);
    expect(await visible(queue)).toEqual(['last']);
  });

  it('later than the visibility timeout', async () => {
    const queue = await sqs.createQueue(names(), { visibilitySeconds: 2 });
    await send(queue, 'a');
    const skip = stopClock();
    await consumerOf({ a: 4 })({ Records: await receive(queue) }, context());
    skip(3_999);
    expect(await receive(queue)).toEqual([]);
    skip(1);
    expect(await seen(queue, 1)).toEqual(['a']);
  });

  it('from when it was thrown, not from the end of the batch', async () => {
    const queue = await sqs.createQueue(names());
    await send(queue, 'a');
    await send(queue, 'slow');
    const skip = stopClock();
    const thrown = Promise.withResolvers<void>();
    const handler = sqsConsumerFor(reachableEngine)(
      { consumer: 'emails', settings: settings(), parallelism: 2 },
      async ({ id }) => {
        if (id === 'slow') {
          await thrown.promise;
          // It is caught, and timed, in the same turn.
          await nextTurn();
          skip(3_100);
          return;
        }
        thrown.resolve();
        throw new RetryAfter(10);
      },
    );
    await handler({ Records: await receive(queue) }, context());
    const [seconds] = changes.flatMap(({ Entries }) => Entries.map((entry) => entry.VisibilityTimeout));
    expect(seconds).toBe(7);
  });

  it('with one call per ten records, and none if no handler asks', async () => {
    const queue = await sqs.createQueue(names());
    const ids = Array.from({ length: 13 }, (_, index) => `m${index}`);
    await send(queue, ...ids);
    const Records = await receive(queue);
    stopClock();
    const handler = consumerOf(Object.fromEntries(ids.slice(0, 12).map((id) => [id, 100])));
    expect((await handler({ Records }, context())).batchItemFailures).toHaveLength(12);
    expect(changes.map(({ Entries }) => Entries.length).sort()).toEqual([10, 2]);
    expect(changes[0]?.QueueUrl).toBe(`${gate.url}/000000000000/${queue.name}`);
    changes.length = 0;
    const failing = sqsConsumerFor(reachableEngine)({ consumer: 'other', settings: settings() }, () => {
      throw new Error('no');
    });
    expect(await failing({ Records: Records.slice(0, 1) }, context())).toEqual(
      answer(Records[0] as SQSRecord),
    );
    expect(changes).toEqual([]);
  });

  it('up to eleven hours and forty minutes: SQS refuses what is more than twelve hours after the receipt', async () => {
    const queue = await sqs.createQueue(names());
    await send(queue, 'a');
    stopClock();
    await consumerOf({ a: 86_400 })({ Records: await receive(queue) }, context());
    expect(changes.map(({ Entries }) => Entries[0]?.VisibilityTimeout)).toEqual([42_000]);
  });

  it('less than that after a run of more than 15 minutes', async () => {
    const queue = await sqs.createQueue(names(), { visibilitySeconds: 4 * 3600 });
    await send(queue, 'a');
    const skip = stopClock();
    const slow = sqsConsumerFor(reachableEngine)({ consumer: 'emails', settings: settings() }, () => {
      skip(25 * 60_000);
      throw new RetryAfter(86_400);
    });
    await slow({ Records: await receive(queue) }, context(90 * 60_000));
    expect(changes.map(({ Entries }) => Entries[0]?.VisibilityTimeout)).toEqual([41_400]);
  });
});

describe('on a FIFO queue', () => {
  it('the rest of the group in the batch waits as long without running, and other groups continue', async () => {
    const queue = await sqs.createQueue(names(), { fifo: true, visibilitySeconds: 60 });
    await send(queue, 'a1', 'a2', 'b1');
    // The emulator hands over one message of a group at a time, where SQS hands over all that fit.
    const Records = (await receive(queue)).map((record) => {
      const attributes = { ...record.attributes, MessageGroupId: idOf(record).slice(0, 1) };
      return { ...record, attributes };
    });
    const [first, second] = Records as [SQSRecord, SQSRecord];
    const skip = stopClock();
    expect(await consumerOf({ a1: 1 })({ Records }, context())).toEqual(answer(first, second));
    expect(await db.effects.all()).toEqual(['b1']);
    expect(await visible(queue)).toEqual([]);
    skip(1_000);
    expect(await visible(queue)).toEqual(['a1', 'a2']);
  });

  it('the group’s messages that are still in the queue wait with it', async () => {
    const queue = await sqs.createQueue(names(), { fifo: true, visibilitySeconds: 2 });
    const group = { MessageBody: 'second', MessageGroupId: 'a', MessageDeduplicationId: 'second' };
    await send(queue, 'a');
    await client.send(new SendMessageCommand({ QueueUrl: queue.url, ...group }));
    const skip = stopClock();
    const [head] = await receive(queue);
    await consumerOf({ a: 4 })({ Records: [head] }, context());
    skip(3_999);
    expect(await receive(queue)).toEqual([]);
    skip(1);
    expect(await seen(queue, 1)).toEqual(['a']);
  });
});

describe('if the delay cannot be set', () => {
  it.each<[string, Fault]>([
    ['SQS can’t be reached', { kind: 'reset' }],
    ['SQS refuses it', { kind: 'status', status: 400 }],
    ['SQS refuses each entry', { kind: 'entries' }],
  ])(
    '%s: the function still responds, and the message returns after the visibility timeout',
    async (_, fault) => {
      watch(fault);
      steadyClock();
      const queue = await sqs.createQueue(names(), { visibilitySeconds: 1 });
      await send(queue, 'a');
      const Records = await receive(queue);
      expect(await consumerOf({ a: 60 })({ Records }, context())).toEqual(answer(...Records));
      expect(changes.length).toBeGreaterThan(0);
      expect(log.join('')).toMatch(/Could not apply RetryAfter/);
      expect(await seen(queue, 1)).toEqual(['a']);
    },
  );

  it('SQS doesn’t answer: the invocation ends in time all the same', async () => {
    watch({ kind: 'hold', when: 'before', until: hang });
    const queue = await sqs.createQueue(names());
    await send(queue, 'a');
    const Records = await receive(queue);
    const skip = stopClock();
    const handler = sqsConsumerFor(reachableEngine)({ consumer: 'emails', settings: settings() }, () => {
      // Leave less time than the SQS client's own timeout.
      vi.setSystemTime(Date.now() + LONG_MS - 4_000);
      throw new RetryAfter(60);
    });
    const response = handler({ Records }, context());
    await until(() => changes.length, Boolean);
    skip(3_999);
    expect(await response).toEqual(answer(...Records));
    expect(log.join('')).toMatch(/SQS did not answer/);
  });

  it('a record that names no queue is reported like any other', async () => {
    const queue = await sqs.createQueue(names());
    await send(queue, 'a');
    const [record] = (await receive(queue)) as [SQSRecord];
    const { eventSourceARN: _, ...unnamed } = record;
    expect(await consumerOf({ a: 60 })({ Records: [unnamed] }, context())).toEqual(answer(record));
    expect(log.join('')).toMatch(/eventSourceARN/);
  });
});

describe('on a laptop', () => {
  it('a function on its local trigger gets the message when its handler said', async () => {
    const queue = await sqs.createQueue(names(), { visibilitySeconds: 60 });
    const host = new FunctionHost();
    await host.add({
      name: 'emails',
      entry: fileURLToPath(new URL('../../../fixtures/impatient-function.ts', import.meta.url)),
      env: { RELAYBOX_DATABASE_URL: db.url, AWS_ENDPOINT_URL_SQS: sqs.endpoint },
      timeoutMs: LONG_MS,
    });
    const began = performance.now();
    const attempts: { at: number; delivered: boolean }[] = [];
    const onDelivery = (_: SQSRecord, delivered: boolean) =>
      attempts.push({ at: performance.now(), delivered });
    await send(queue, 'a');
    const where = { host, functionName: 'emails', queue, endpoint: sqs.endpoint };
    const trigger = new QueueTrigger({ ...where, onDelivery });
    await until(
      () => attempts,
      (list) => list.length === 2,
    );
    await trigger.stop();
    await host.stop();
    expect(attempts.map(({ delivered }) => delivered)).toEqual([false, true]);
    expect(attempts[1]?.at).toBeGreaterThan(began + 900);
    expect(await db.effects.all()).toEqual(['a']);
  });
});
