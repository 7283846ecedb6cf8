/** What Lambda gets from a deployed consumer or ingest, whatever the application has put around it. */
import { randomUUID } from 'node:crypto';
import middy from '@middy/core';
import type { Context } from 'aws-lambda';
import { afterAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ingestFor } from '../../../../shared/lambda/functions/ingest.ts';
import { withKeptRecords } from '../../../../shared/lambda/functions/kept-records.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import type { SqsRecord } from '../../../../shared/message/envelope/record.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine, reachableEngine } from '../../../support/engine/lambda.ts';
import { LONG_MS } from '../../../support/patience.ts';

const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_INBOX_SOURCE: 'orders' });
let lines: string[] = [];
let handled: string[] = [];
let flakyHasFailed = false;

beforeEach(async () => {
  lines = [];
  const stderr = vi.spyOn(process.stderr, 'write').mockImplementation((line) => {
    if (String(line).includes('"The function answered')) lines.push(JSON.parse(String(line)).message);
    return true;
  });
  onTestFinished(() => stderr.mockRestore());
  handled = [];
  flakyHasFailed = false;
  await db.clear('inbox');
});
afterAll(async () => {
  await closeConnections();
  await db.drop();
});

const consume = sqsConsumerFor(reachableEngine)({ settings, raw: true }, ({ payload }) => {
  if (String(payload).startsWith('bad')) throw new Error('declined');
  if (payload === 'flaky' && !flakyHasFailed) {
    flakyHasFailed = true;
    throw new Error('busy');
  }
  handled.push(String(payload));
});
/** Each of its calls throws, because it has no source. */
const brokenIngest = ingestFor(lambdaEngine)({ settings: readSettings({ RELAYBOX_DATABASE_URL: db.url }) });

type Event = { Records: SqsRecord[] };
type Handler = (event: Event, context: Context) => unknown;

/** Its body is also its id. */
function record(body: string, group?: string): SqsRecord {
  const messageAttributes = {
    'relaybox-id': { stringValue: randomUUID() },
    'relaybox-type': { stringValue: 'paid' },
  };
  return { messageId: body, body, attributes: { MessageGroupId: group }, messageAttributes };
}

function invoke(handler: Handler, event: unknown): Promise<unknown> {
  const context = { awsRequestId: 'r', getRemainingTimeInMillis: () => LONG_MS } as Context;
  const wrapped = withKeptRecords((given) => handler(given as Event, context));
  return wrapped(event);
}

const batchOf = (...bodies: string[]): Event => ({ Records: bodies.map((body) => record(body)) });
const failed = (...ids: string[]) => ({
  batchItemFailures: ids.map((itemIdentifier) => ({ itemIdentifier })),
});

const forgetful: Handler = async (event, context) => {
  await consume(event, context);
};
const oneByOne: Handler = async ({ Records }, context) => {
  for (const each of Records) await consume({ Records: [each] }, context);
};
const twice: Handler = async (event, context) => {
  await consume(event, context);
  await consume(event, context);
};

describe('Lambda gets the failed record from a wrapper that', () => {
  test.each<[string, Handler]>([
    ['returns nothing', forgetful],
    [
      'returns something else',
      async (event, context) => ({ statusCode: 200, body: await consume(event, context) }),
    ],
    ['drops the context', async (event) => void (await consume(event))],
    [
      'copies the event and the context',
      (event, context) => forgetful(structuredClone(event), { ...context }),
    ],
    ['passes each record alone', oneByOne],
    ['tries twice', twice],
    ['empties the event', (event, context) => forgetful({ Records: event.Records.splice(0) }, context)],
    ['empties the list', async (event) => void (await consume(event)).batchItemFailures.splice(0)],
  ])('%s', async (_, handler) => {
    expect(await invoke(handler, batchOf('one', 'bad', 'two'))).toEqual(failed('bad'));
    expect(handled.sort()).toEqual(['one', 'two']);
    expect(lines).toEqual([expect.stringContaining('"return await consume(event, context)"')]);
  });

  test.each<[string, Handler]>([
    ['the call', (event, context) => void consume(event, context)],
    ['its loop', (event, context) => void oneByOne(event, context)],
    ['middy', (event, context) => void middy(consume).before(async () => {})(event, context)],
  ])('does not await %s', async (_, handler) => {
    expect(await invoke(handler, batchOf('one', 'bad', 'two'))).toEqual(failed('bad'));
    expect(handled.sort()).toEqual(['one', 'two']);
    expect(lines).toEqual([expect.stringContaining('answered before its records were handled')]);
  });

  test('skips another record, which is deleted', async () => {
    const handler: Handler = ({ Records }, context) => forgetful({ Records: Records.slice(1) }, context);
    expect(await invoke(handler, batchOf('skipped', 'bad', 'one'))).toEqual(failed('bad'));
  });

  test('gives it to a second consumer, which succeeds', async () => {
    const audit = sqsConsumerFor(reachableEngine)({ settings, raw: true, consumer: 'audit' }, () => {});
    const handler: Handler = async (event, context) => {
      await consume(event, context);
      await audit(event, context);
    };
    expect(await invoke(handler, batchOf('one', 'bad'))).toEqual(failed('bad'));
  });

  test('splits it into parts, of which the last succeeds', async () => {
    const Records = ['bad', 'one'].map((body) => ({ ...record(body), messageId: 'both' }));
    expect(await invoke((_, context) => oneByOne({ Records }, context), batchOf('both'))).toEqual(
      failed('both'),
    );
  });

  test('stops at it, and the rest of its FIFO group stays too', async () => {
    const handler: Handler = ({ Records }, context) => oneByOne({ Records: Records.slice(1, 3) }, context);
    const Records = [record('skipped', 'x'), record('one', 'y'), record('bad', 'x'), record('next', 'x')];
    expect(await invoke(handler, { Records })).toEqual(failed('bad', 'next'));
  });

  test('runs beside another invocation', async () => {
    const batches = [batchOf('bad 1', 'one'), batchOf('two'), batchOf('bad 3')];
    const answers = await Promise.all(batches.map((batch) => invoke(forgetful, batch)));
    expect(answers).toEqual([failed('bad 1'), undefined, failed('bad 3')]);
  });
});

describe('a record that may not be done stays, if the wrapper', () => {
  test.each<[string, Handler]>([
    ['catches the error of a call', (event) => brokenIngest(event).catch(() => {})],
    [
      'catches an error that ends its loop',
      ({ Records }) => brokenIngest({ Records: [Records[0]] }).catch(() => {}),
    ],
    ['catches the refusal of a wrong event', ({ Records }) => consume(Records).catch(() => {})],
    ['makes up a record that fails', (_, context) => forgetful(batchOf('bad'), context)],
  ])('%s', async (_, handler) => {
    expect(await invoke(handler, batchOf('one', 'two'))).toEqual(failed('one', 'two'));
    expect(lines).toHaveLength(1);
  });

  test('answers before it has passed that record on', async () => {
    const handler: Handler = ({ Records }, context) => void consume({ Records: [Records[0]] }, context);
    expect(await invoke(handler, batchOf('one', 'two'))).toEqual(failed('two'));
  });
});

describe("under a middleware that turns another's error into a response", () => {
  const answering = (response: object): Handler =>
    middy(consume)
      .before(() => Promise.reject(new Error('no secret')))
      .onError((request) => void Object.assign(request, { response }));

  test.each([400, 500, '503'])('the status %j fails the invocation', async (statusCode) => {
    const invoked = invoke(answering({ statusCode, body: 'private' }), batchOf('one'));
    await expect(invoked).rejects.toThrow(new RegExp(`status ${statusCode}.*http-error-handler`));
    expect(lines).toEqual([expect.not.stringContaining('private')]);
  });

  test('an event without records gets that response', async () => {
    expect(await invoke(answering({ statusCode: 404 }), { path: '/' })).toEqual({ statusCode: 404 });
  });

  test('a failure that it has lost reaches Lambda, even with the status 200', async () => {
    const handler = middy(consume)
      .after(() => Promise.reject(new Error('no metrics')))
      .onError((request) => void Object.assign(request, { response: { statusCode: 200 } }));
    expect(await invoke(handler, batchOf('one', 'bad'))).toEqual(failed('bad'));
  });
});

describe('the answer stays as it is, and nothing is logged, if the wrapper', () => {
  test.each<[string, Handler, unknown]>([
    ['skips the batch', () => {}, undefined],
    ['returns the result', (event, context) => consume(event, context), failed('flaky')],
    ['settles the failed record itself', (event) => consume(event).then(() => failed()), failed()],
    [
      'has a list of its own beside a status',
      () => ({ ...failed(), statusCode: 500 }),
      { ...failed(), statusCode: 500 },
    ],
    ['repeats the call, which then succeeds', twice, undefined],
    ['loses an empty list', ({ Records }) => consume({ Records: [Records[0]] }).then(() => 'done'), 'done'],
  ])('%s', async (_, handler, answer) => {
    expect(await invoke(handler, batchOf('one', 'flaky'))).toEqual(answer);
    expect(lines).toEqual([]);
  });

  test("gets an ingest's sweep", async () => {
    const ingest = ingestFor(lambdaEngine)({ settings });
    expect(await invoke((event) => ingest(event).then(() => 'swept'), { sweep: true })).toBe('swept');
    expect(lines).toEqual([]);
  });

  test('throws', async () => {
    await expect(invoke((event) => brokenIngest(event), batchOf('one'))).rejects.toThrow(
      'RELAYBOX_INBOX_SOURCE',
    );
    expect(lines).toEqual([]);
  });
});
