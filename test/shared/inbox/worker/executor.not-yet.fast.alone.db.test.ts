import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { NotYet, Unavailable } from '../../../../shared/core/errors.ts';
import { inboxBatchHandlerFor } from '../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { inboxHandler as ownHandler } from '../../../../shared/lambda/own/index.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { replaceWaker } from '../../../../shared/publish/wake.ts';
import { readWake } from '../../../../shared/publish/waker.ts';
import { sqsEvent, testMessage } from '../../../../shared/testing/events.ts';
import { Functions } from '../../../../shared/testing/functions.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { daysAgo } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';
import { createWaker } from '../../../support/waker.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const functions = new Functions(() => settings, engine.name);
afterAll(() => db.drop());
afterEach(closeConnections);
beforeEach(async () => {
  functions.logs.length = 0;
  await db.clear();
});

const HOUR = 3_600;
const inboxHandler = inboxHandlerFor(lambdaEngine);
const { ask } = operatingOn(db);
const lane = { consumer: '', messageType: 'order.placed' };
const options = { ...lane, retry: { firstSeconds: HOUR, maxSeconds: HOUR } };
const notYet = (maxTimes = 100, seconds = HOUR) => new NotYet(seconds, { maxTimes, reason: 'rendering' });
const throwing = (error: unknown) => () => Promise.reject(error);
const run = (handler, harness = {}) => handler({}, functions.context({ timeoutSeconds: 900 }, harness));
const complaints = () => functions.logs.filter(({ level }) => level === 'warn' || level === 'error');
const add = (ids: string[], fields = {}) =>
  db.inbox.ingest(ids.map((externalMessageId) => inboxRow({ externalMessageId, ...fields })));
const endWaits = () => ask({ command: 'requeue', now: true, all: true, ...lane });

async function shown(id = 'job') {
  const [row] = await db.rows('inbox', { external_message_id: id });
  return (await ask({ command: 'show', id: row.id })).messages[0];
}

/** Runs the waiting messages once for each error. */
async function throwInTurn(errors: readonly unknown[], more = {}): Promise<void> {
  for (const error of errors) {
    await endWaits();
    await run(inboxHandler({ ...options, ...more }, throwing(error)));
  }
}

test('a wait rolls back, holds up only its own key, and logs no warning', async () => {
  await add(['job', 'behind'], { partitionKey: 'k' });
  await add(['beside'], { partitionKey: 'other' });
  await add(['mail'], { messageType: 'mail' });
  async function handle({ id }, { outbox }) {
    await outbox.add({ destination: 'orders', messageType: id, payload: {} });
    if (id === 'job') throw notYet();
  }
  await run(inboxHandler({ 'order.placed': { handle }, mail: { handle } }));
  expect((await db.rows('outbox')).map((row) => row.message_type).sort()).toEqual(['beside', 'mail']);
  expect(await shown()).toMatchObject({
    place: 'waiting',
    retryCount: 0,
    lastError: 'Not yet (wait 1 of 100): rendering',
  });
  expect(await shown('behind')).toMatchObject({ place: 'parked' });
  expect(await db.inbox.secondsToNextDue(lane)).toBeCloseTo(HOUR, -3);
  expect(complaints()).toEqual([]);
});

test('a message that waits 100 times and then fails still has all its retries', async () => {
  await add(['job']);
  const attempts: number[] = [];
  await run(
    inboxHandler({ ...lane, maxRetries: 5, retry: { firstSeconds: 0 } }, ({ attempt }) => {
      throw attempts.push(attempt) <= 100 ? notYet(100, 0) : new Error('a bug');
    }),
  );
  expect(attempts).toEqual([...Array(100).fill(1), 1, 2, 3, 4, 5, 6]);
});

test.each([0, 2])(
  'after %i allowed waits, the next one fails the message and runs onFailed',
  async (maxTimes) => {
    await add(['job']);
    const reasons: string[] = [];
    const more = { maxRetries: 0, onFailed: (_, { reason }) => void reasons.push(reason) };
    await throwInTurn(Array(maxTimes).fill(notYet(maxTimes)), more);
    expect(reasons).toEqual([]);
    await throwInTurn([notYet(maxTimes)], more);
    expect(reasons).toEqual([`Still not ready after ${maxTimes} waits: rendering`]);
    expect(await shown()).toMatchObject({ place: 'failed' });
  },
);

test('waits in a row share one entry, so an error stays in the history', async () => {
  await add(['job']);
  await throwInTurn([new Error('a bug'), ...Array(6).fill(notYet())]);
  const reasons = (await shown()).attempts.map(({ reason }) => reason);
  expect(reasons).toEqual(['Not yet (wait 6 of 100): rendering', 'Error: a bug']);
});

describe.each([null, 'k'])('the count of waits, with the key %s,', (partitionKey) => {
  beforeEach(async () => {
    await add(['job'], { partitionKey, maxRetries: 20 });
    await throwInTurn([notYet(), notYet()]);
  });

  async function nextWait(): Promise<string> {
    await throwInTurn([notYet()]);
    return (await shown()).lastError;
  }

  test('survives more errors than the history holds', async () => {
    await throwInTurn(Array(6).fill(new Error('a bug')));
    expect(await nextWait()).toContain('wait 3 of');
  });

  test('survives more lost leases than the history holds', async () => {
    await endWaits();
    for (let n = 0; n < 6; n++) {
      expect((await db.inbox.claim(claimRequest(lane))).messages).toHaveLength(1);
      for (const table of ['inbox', 'keys']) await db.update(table, { locked_until_utc: daysAgo(1) }, {});
    }
    expect(await nextWait()).toContain('wait 3 of');
  });

  test.each([{}, { onFailed() {} }])('starts again after a requeue: %o', async (more) => {
    await throwInTurn([notYet(2)], more);
    await ask({ command: 'requeue', ids: [(await shown()).id], afterOnFailed: true });
    expect(await nextWait()).toContain('wait 1 of');
  });

  test('starts again after a replay', async () => {
    await endWaits();
    await run(inboxHandler(options, () => undefined));
    await ask({ command: 'replay', ids: [(await shown()).id], reason: 'again', by: 'test' });
    expect(await nextWait()).toContain('wait 1 of');
  });
});

test('a probe that is not ready ends the outage, and the age that the outage gave it', async () => {
  await add(['job']);
  await db.update('inbox', { created_at_utc: daysAgo(1) }, {});
  const status = async () => (await ask({ command: 'status' })).lanes[0];
  await throwInTurn([new Unavailable('renderer')]);
  expect((await status()).oldestDueSeconds).toBeGreaterThan(HOUR);
  await db.update('inboxLanes', { unavailable_until_utc: daysAgo(1) }, {});
  await throwInTurn([notYet()], { isUnavailable: () => true });
  expect(await status()).toMatchObject({ state: 'ready', oldestDueSeconds: null });
});

test('a run of nothing but waits is no wake without progress', async () => {
  const bodies: string[] = [];
  replaceWaker(
    'wakes',
    createWaker(async (body) => void bodies.push(body)),
  );
  onTestFinished(() => replaceWaker('wakes', undefined));
  await add(['job']);
  const handler = inboxHandler(options, throwing(notYet(100, 4)));
  await run(handler, { settings: { ...settings, inboxWakeQueueUrls: { 'order.placed': 'wakes' } } });
  expect(bodies.map(readWake)).toEqual([{ wakeHops: 0 }]);
});

describe('in a batch', () => {
  const ids = [...'abcdefgh'];
  const batchHandler = (more = {}) =>
    inboxBatchHandlerFor(lambdaEngine)({ ...options, parallelism: 1, ...more }, (messages) => {
      if (messages.some(({ id }) => 'abe'.includes(id))) throw notYet();
    });

  async function expectThreeToWait(): Promise<void> {
    expect(await db.count('inbox', { state: 2 })).toBe(5);
    expect(
      await db.count('inbox', { retry_count: 0, last_error: 'Not yet (wait 1 of 100): rendering' }),
    ).toBe(3);
    expect(complaints()).toEqual([]);
  }

  test('only the messages that are not ready wait', async () => {
    await add(ids);
    await run(batchHandler());
    await expectThreeToWait();
  });

  test('the same holds if the rate interrupts the halving', async () => {
    await add(ids);
    const handler = batchHandler({ rate: { max: 8, perSeconds: HOUR } });
    await run(handler);
    expect((await shown('h')).lastError).toBe('Not yet (in a batch of 8): rendering');
    await db.update('inboxLanes', { start_log: null }, {});
    await run(handler);
    await expectThreeToWait();
  });
});

test('it acts as RetryAfter where waits cannot be counted, and warns once', async () => {
  const warnings = watchWarnings();
  await add(['own store']);
  await run(ownHandler({ ...lane, store: db.inbox }, throwing(notYet(0))));
  expect(await shown('own store')).toMatchObject({ place: 'waiting', retryCount: 1, lastError: 'rendering' });
  expect(await db.inbox.secondsToNextDue(lane)).toBeCloseTo(HOUR, -3);

  await add(['onFailed']);
  await run(inboxHandler({ ...options, onFailed: throwing(notYet(100, 0)) }, throwing(notYet(0))));
  const { place, attempts } = await shown('onFailed');
  expect([place, attempts.filter(({ reason }) => reason === 'onFailed: rendering').length]).toEqual([
    'failed',
    3,
  ]);

  const handler = sqsConsumerFor(lambdaEngine)({ consumer: 'billing' }, throwing(notYet(0)));
  const consumer = await functions.target({ handler });
  const { delaySeconds } = await consumer.invoke(
    sqsEvent(testMessage({ messageType: 'order.placed', payload: {} })),
  );
  expect(delaySeconds).toBeCloseTo(HOUR, -3);
  expect(warnings()).toEqual([expect.stringContaining('Each wait uses up an attempt or a receive')]);
});

test.each([undefined, 'a reason', { maxTimes: Infinity }, { maxTimes: -1 }, { maxTimes: '3' }])(
  'with %o in place of a limit, the attempt fails and says what is missing',
  async (given) => {
    await add(['job']);
    await run(inboxHandler(options, () => Promise.reject(new NotYet(30, given))));
    expect(await shown()).toMatchObject({
      retryCount: 1,
      lastError: expect.stringContaining('NotYet needs maxTimes'),
    });
  },
);

test.each([
  ["another copy's NotYet", 0, Object.assign(new Error('rendering'), { ...notYet() })],
  ['one whose limit was removed', 1, Object.assign(notYet(), { maxTimes: Infinity })],
  ['an error that only wraps one', 1, new Error('wrapped', { cause: notYet() })],
])('%s uses %i attempts', async (_, retryCount, error) => {
  await add(['job']);
  await throwInTurn([error]);
  expect(await shown()).toMatchObject({ place: 'waiting', retryCount });
});
