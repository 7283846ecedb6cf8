/** Our functions beside middy's official packages. */
import { hash, randomUUID } from 'node:crypto';
import middy, { type MiddlewareObj } from '@middy/core';
import type { Context } from 'aws-lambda';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { ingest } from '../../../shared/inbox/sqs/ingest.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../../shared/lambda/functions/ingest.ts';
import { sqsConsumerFor } from '../../../shared/lambda/functions/sqs-consumer.ts';
import {
  type TransactionalContext,
  transactionalFor,
} from '../../../shared/lambda/functions/transactional.ts';
import { closeConnections, sharedConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings, type Settings } from '../../../shared/lambda/settings/environment.ts';
import type { Mapping } from '../../../shared/message/envelope/mapping.ts';
import type { SqsRecord } from '../../../shared/message/envelope/record.ts';
import { engine } from '../../support/engine/engine.ts';
import { lambdaEngine, reachableEngine } from '../../support/engine/lambda.ts';
import type { TestTx } from '../../support/engine/test-engine.ts';
import { official } from '../../support/middy.ts';
import { LONG_MS } from '../../support/patience.ts';
import { recorder } from '../../support/recorder.ts';
import { watchWarnings } from '../../support/warnings.ts';

const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_INBOX_SOURCE: 'orders' });
beforeEach(() => db.clear('effects', 'inbox'));
afterAll(async () => {
  await closeConnections();
  await db.drop();
});

const normalizer = await official('event-normalizer');
const partialBatch = await official('sqs-partial-batch-failure', { logger: false });
const cors = await official('http-cors', { origin: '*' });
const serializer = await official('http-response-serializer', {
  defaultContentType: 'application/json',
  serializers: [{ regex: /json/, serializer: ({ body }: { body: unknown }) => JSON.stringify(body) }],
});

type Handler = (
  event: { Records: SqsRecord[] },
  context: Context & TransactionalContext<TestTx>,
) => Promise<unknown>;

/** Returns the response as Lambda gets it. The first middleware is the outermost. */
async function invoke(middlewares: object[], handler: Handler, Records: SqsRecord[] = []): Promise<unknown> {
  const context = { awsRequestId: 'r', getRemainingTimeInMillis: () => LONG_MS } as Parameters<Handler>[1];
  const wrapped = middy(handler);
  for (const middleware of middlewares) wrapped.use(middleware as MiddlewareObj);
  return JSON.parse(JSON.stringify(await wrapped(structuredClone({ Records }), context)));
}

function record(messageId: string, body = '{}', group?: string) {
  return {
    messageId,
    body,
    md5OfBody: hash('md5', body),
    eventSource: 'aws:sqs',
    attributes: { MessageGroupId: group },
    messageAttributes: {
      'relaybox-id': { stringValue: randomUUID() },
      'relaybox-type': { stringValue: 'paid' },
    },
  };
}

const failed = (...ids: string[]) => ({
  batchItemFailures: ids.map((itemIdentifier) => ({ itemIdentifier })),
});
const payloads = async () =>
  (await db.rows('inbox', {}, { columns: ['payload'] })).map(({ payload }) => payload).sort();
const createIngest = (mapping?: Mapping) => ingestFor(lambdaEngine)({ settings, mapping });
const consumer = sqsConsumerFor(reachableEngine)({ settings, raw: true }, async ({ payload }, { tx }) => {
  if (payload === 'bad') throw new Error('declined');
  await db.effects.write(tx, String(payload));
});

describe('behind event-normalizer', () => {
  test('a handler acknowledges a wake, and still refuses a message', async () => {
    const handler = inboxHandlerFor(lambdaEngine)({ settings, messageType: 'paid' }, async () => {});
    expect(await invoke([normalizer], handler, [record('a', '{"wakeHops":0}')])).toEqual(failed());
    await expect(invoke([normalizer], handler, [record('a', '{"orderId":1}')])).rejects.toThrow('not a wake');
  });

  test('a parsed record stays on the queue, and arrives unchanged once the middleware is gone', async () => {
    const records = [record('a', '{"id":9007199254740993}')];
    expect(await invoke([normalizer], consumer, records)).toEqual(failed('a'));
    expect(await invoke([normalizer], createIngest(), records)).toEqual(failed('a'));
    expect(await invoke([], createIngest(), records)).toEqual(failed());
    expect(await payloads()).toEqual(['{"id":9007199254740993}']);
  });

  test('only the rest of its FIFO group stays with it, and the log names the middleware', async () => {
    const telemetry = recorder();
    const store = sharedConnections(lambdaEngine, settings, { max: 2 }).inbox;
    const handler: Handler = ({ Records }) =>
      ingest(Records, { store, consumer: '', source: 'orders', telemetry });
    const records = [
      record('a', '1', 'x'),
      record('b', '{}', 'x'),
      record('c', '3', 'x'),
      record('d', '4', 'y'),
    ];
    expect(await invoke([normalizer], handler, records)).toEqual(failed('b', 'c'));
    expect(await payloads()).toEqual(['1', '4']);
    expect(telemetry.lines).toEqual([expect.stringContaining("middy's event-normalizer")]);
  });

  test('a payload that is a string keeps its quotes, and plain text gains none', async () => {
    await invoke([normalizer], createIngest(), [record('a', '"17"'), record('b', '17')]);
    expect(await payloads()).toEqual(['"17"', '17']);
  });

  test('a mapping that reads the parsed body works, with a warning', async () => {
    const warnings = watchWarnings();
    const mapping: Mapping = ({ body }) =>
      Object(body).no && { id: Object(body).no, messageType: 'paid', payload: body };
    const records = [record('a'), record('b', '{"no":"7"}')];
    expect(await invoke([normalizer], createIngest(mapping), records)).toEqual(failed('a'));
    expect(await payloads()).toEqual(['{"no":"7"}']);
    expect(warnings()).toEqual([expect.stringContaining('large numbers may be rounded')]);
  });

  test('a record stays on the queue if its mapping expects text', async () => {
    const mapping: Mapping = ({ body }) => ({ id: JSON.parse(body).no, messageType: 'paid', payload: body });
    expect(await invoke([normalizer], createIngest(mapping), [record('a', '{"no":"7"}')])).toEqual(
      failed('a'),
    );
    expect(await payloads()).toEqual([]);
  });
});

test('a record also stays on the queue if a middleware has parsed its body to a number or a boolean', async () => {
  const parser: MiddlewareObj<{ Records: { body: string }[] }> = {
    before({ event }) {
      for (const each of event.Records) each.body = JSON.parse(each.body);
    },
  };
  const records = [record('a', '9007199254740993'), record('b', 'false')];
  expect(await invoke([parser], createIngest(), records)).toEqual(failed('a', 'b'));
  expect(await payloads()).toEqual([]);
});

describe("a consumer's response", () => {
  test('still lists its failed records behind HTTP middlewares', async () => {
    const records = [record('a', 'good'), record('b', 'bad')];
    expect(await invoke([cors, serializer], consumer, records)).toEqual(failed('b'));
  });

  test('warns of sqs-partial-batch-failure, which sends handled records back', async () => {
    const warnings = watchWarnings();
    const records = [record('a', 'good')];
    expect(await invoke([], consumer, records)).toStrictEqual(failed());
    expect(warnings()).toEqual([]);
    expect(await invoke([partialBatch], consumer, records)).toEqual(failed('a'));
    expect(warnings()).toEqual([expect.stringContaining('sqs-partial-batch-failure')]);
    expect(await db.effects.all()).toEqual(['good']);
  });
});

describe.each([
  ['a consumer', (broken: Settings) => sqsConsumerFor(lambdaEngine)({ settings: broken }, () => {})],
  ['ingest', (broken: Settings) => ingestFor(lambdaEngine)({ settings: broken })],
])('%s whose tables are missing', (_, create) => {
  const broken = create({ ...settings, tables: { schema: 'missing' } });
  const records = [record('a'), record('b')];

  test("keeps its batch behind middy's error handler", async () => {
    const errorHandler = {
      onError: (request) => void Object.assign(request, { response: { statusCode: 500 } }),
    };
    expect(await invoke([errorHandler], broken, records)).toEqual(failed('a', 'b'));
  });

  test('throws without middy, and asks Lambda for no callback', async () => {
    await expect(broken({ Records: records })).rejects.toMatchObject({ code: 'RELAYBOX_SCHEMA' });
    expect(broken).toHaveLength(2);
  });
});

describe('one transaction for a batch', () => {
  const committing = transactionalFor(lambdaEngine)({ settings });
  const rollingBack = transactionalFor(lambdaEngine)({
    settings,
    rollbackOn: (response) => Object(response).batchItemFailures.length > 0,
  });
  const [good, bad] = [record('good'), record('bad')];
  const each: Handler = ({ Records }, { relaybox: { tx } }) =>
    Promise.allSettled(
      Records.map(async ({ messageId }) => {
        await db.effects.write(tx, messageId);
        if (messageId === 'bad') throw new Error('declined');
      }),
    );

  test('commits if all records succeed', async () => {
    expect(await invoke([partialBatch, committing], each, [good])).toEqual(failed());
    expect(await db.effects.all()).toEqual(['good']);
  });

  test.each([
    ['would repeat the failed record', () => [partialBatch, committing]],
    ['would lose the acknowledged record', () => [rollingBack, partialBatch]],
  ])('fails all records where it %s', async (_, middlewares) => {
    expect(await invoke(middlewares(), each, [good, bad])).toEqual(failed('good', 'bad'));
    expect(await db.effects.all()).toEqual([]);
  });
});

test('a failing serializer rolls back inside transactional(), and causes a warning outside it', async () => {
  const warnings = watchWarnings();
  const transactional = transactionalFor(lambdaEngine)({ settings });
  const handler: Handler = async (_event, { relaybox: { tx } }) => {
    await db.effects.write(tx, 'order');
    return { statusCode: 201, body: { id: 1n } };
  };

  await expect(invoke([transactional, serializer], handler)).rejects.toThrow('BigInt');
  expect(await db.effects.all()).toEqual([]);
  expect(warnings()).toEqual([]);

  await expect(invoke([serializer, transactional], handler)).rejects.toThrow('BigInt');
  expect(await db.effects.all()).toEqual(['order']);
  expect(warnings()).toEqual([expect.stringContaining('after transactional() had committed')]);
});

test('an after hook that makes middy skip the commit fails the request, unless nothing is lost', async () => {
  const transactional = (rollbackOn?: () => boolean) =>
    transactionalFor(reachableEngine)({ settings, rollbackOn });
  const returning = { after: ({ response }) => response };
  const place: Handler = async (_, { relaybox }) => {
    await db.effects.write(relaybox.tx, randomUUID());
    return { statusCode: 201 };
  };
  const failing: Handler = (...args) => place(...args).then(() => Promise.reject(new Error('declined')));

  await invoke([returning, transactional()], place);
  await invoke([transactional(), { before: () => ({ statusCode: 200 }) }], place);
  await invoke([transactional(), { after: () => ({ statusCode: 403 }) }], place);
  await invoke([transactional(() => true), returning], place);
  await invoke([transactional(), { onError: () => ({ statusCode: 200 }) }], failing);
  await invoke([transactional(), returning], async () => ({ statusCode: 200 }));

  await expect(invoke([transactional(), returning], place)).rejects.toThrow('middy skipped the commit');
  expect(await db.effects.all()).toHaveLength(1);
});
