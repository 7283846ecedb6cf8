import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { silent } from '../../../../shared/core/telemetry.ts';
import { ConfigurationError, Rejected, Throttled } from '../../../../shared/index.ts';
import { inboxBatchHandlerFor } from '../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { HARNESS } from '../../../../shared/lambda/runtime/harness.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { replaceWaker } from '../../../../shared/publish/wake.ts';
import { wakeBody } from '../../../../shared/publish/waker.ts';
import { sqsEvent } from '../../../../shared/testing/index.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { daysAgo } from '../../../support/engine/values.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const inboxHandler = inboxHandlerFor(lambdaEngine);
const inboxBatchHandler = inboxBatchHandlerFor(lambdaEngine);
const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const messageType = 'order.placed';
const lane = { consumer: '', messageType };
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const options = { settings, messageType };
const hourly = (max: number) => ({ max, perSeconds: 3_600 });
const { ask } = operatingOn(db);
const pass = () => undefined;
const slowDown = () => Promise.reject(new Throttled(600, 'too many requests'));
const status = async () => (await ask({ command: 'status' })).lanes[0];
const resume = () => ask({ command: 'resume', messageType, by: 'operator' });
const findings = async () =>
  (await ask({ command: 'doctor' })).findings.filter(({ check }) => check === 'lane');

async function receive(count: number, fields: Parameters<typeof inboxRow>[0] = {}): Promise<string[]> {
  const rows = Array.from({ length: count }, () => inboxRow(fields));
  await db.inbox.ingest(rows);
  return rows.map((row) => row.externalMessageId);
}

/** Settings with a wake queue, and the delayed wakes that it gets. */
function withWakes() {
  const waker = { wake: vi.fn(), wakeIn: vi.fn(), passOn: vi.fn() };
  replaceWaker('wakes', waker);
  onTestFinished(() => replaceWaker('wakes', undefined));
  return { waker, settings: { ...settings, inboxWakeQueueUrls: { [messageType]: 'wakes' } } };
}

describe('Throttled', () => {
  test('holds its type for a year at most, however far off the time that a service names', async () => {
    await receive(2, { maxRetries: 0 });
    const handler = inboxHandler({ ...options, parallelism: 1 }, () =>
      Promise.reject(new Throttled('9'.repeat(18))),
    );
    expect(await handler({})).toMatchObject({ claimed: 1, released: 1, failed: 0 });
    expect(await db.inbox.secondsToNextDue(lane)).toBeCloseTo(31_622_400, -3);
  });

  test('holds its type on every instance, and is no outage', async () => {
    await receive(6);
    await receive(1, { messageType: 'other' });
    const { waker, settings } = withWakes();
    const first = inboxHandler({ messageType, settings, parallelism: 1 }, slowDown);
    expect(await first({})).toMatchObject({ claimed: 1, released: 1, retried: 0, workLeft: false });
    expect(waker.wakeIn.mock.calls).toEqual([[expect.closeTo(600, -2), 0]]);

    const second = inboxHandler({ [messageType]: { handle: pass }, other: { handle: pass } }, { settings });
    expect(await second({})).toMatchObject({ claimed: 1, handled: 1 });
    expect(await status()).toMatchObject({
      state: 'throttled',
      breaker: null,
      throttled: { reason: expect.stringContaining('too many requests') },
    });
    expect(await findings()).toMatchObject([{ severity: 'warning' }]);
  });

  test('costs no attempt however often it is thrown, and keeps a key in order', async () => {
    const ids = await receive(3, { partitionKey: 'k', maxRetries: 0 });
    for (let n = 0; n < 8; n++) {
      expect(await inboxHandler(options, slowDown)({})).toMatchObject({ released: 1, failed: 0 });
      await resume();
    }
    const seen: unknown[] = [];
    await inboxHandler(options, ({ id, attempt }) => void seen.push([id, attempt]))({});
    expect(seen).toEqual(ids.map((id) => [id, 1]));
  });

  test('resume lifts a pause first, and the hold only when asked again', async () => {
    await receive(1);
    await inboxHandler(options, slowDown)({});
    await ask({ command: 'pause', messageType, reason: 'look', by: 'operator' });
    const resumed = async () => [(await resume()).changed, (await status())?.state];
    expect([await resumed(), await resumed(), await resumed()]).toEqual([
      [true, 'throttled'],
      [true, 'ready'],
      [false, 'ready'],
    ]);
  });

  test('messages that are always throttled let the others through', async () => {
    const bad = await receive(2);
    await receive(5);
    const handler = inboxHandler({ ...options, parallelism: 1 }, ({ id }) =>
      bad.includes(id) ? slowDown() : pass(),
    );
    for (let holds = 0; holds < 5; holds++) await handler({}).then(resume);
    expect(await db.count('inbox', { state: 2 })).toBe(5);
    expect(await db.count('inbox', { state: 0, retry_count: 0 })).toBe(2);
  });

  test.each([null, 'k'])(
    'a batch with the key %j is not halved, and comes back whole',
    async (partitionKey) => {
      const ids = await receive(6, { partitionKey, maxRetries: 0 });
      const batches: string[][] = [];
      const handler = inboxBatchHandler(options, (messages) =>
        batches.push(messages.map(({ id }) => id)) <= 2 ? slowDown() : pass(),
      );
      for (let runs = 0; runs < 3; runs++) await handler({}).then(resume);
      expect(batches).toEqual([ids, ids, ids]);
      expect(await db.count('inbox', { state: 2 })).toBe(6);
    },
  );

  test('a message that always throttles its batch lets the others through', async () => {
    const [bad] = await receive(6);
    const handler = inboxBatchHandler({ ...options, parallelism: 1 }, (messages) =>
      messages.some(({ id }) => id === bad) ? slowDown() : pass(),
    );
    for (let runs = 0; runs < 5; runs++) await handler({}).then(resume);
    expect(await db.count('inbox', { state: 2 })).toBe(5);
  });

  test('a throttled probe ends the outage, because the service answered', async () => {
    await receive(2);
    await db.inbox.markUnavailable(lane, { failures: 1, reason: 'down', retryInSeconds: 0 });
    expect(await inboxHandler(options, slowDown)({})).toMatchObject({ claimed: 1 });
    expect(await status()).toMatchObject({ state: 'throttled', breaker: null });
  });

  test('costs onFailed no try', async () => {
    await receive(1);
    const onFailed = vi.fn<() => unknown>(slowDown);
    const handler = inboxHandler({ ...options, onFailed }, () => Promise.reject(new Rejected('no')));
    for (let holds = 0; holds < 5; holds++) await handler({}).then(resume);
    onFailed.mockImplementation(pass);
    await handler({});
    expect(onFailed).toHaveBeenCalledTimes(6);
    expect(await db.rows('inbox')).toMatchObject([{ state: 3, final_attempt: null }]);
  });

  test('an sqsConsumer starts no further record, and delays them all', async () => {
    const [handle, delay] = [vi.fn(slowDown), vi.fn()];
    const Records = [1, 2, 3].flatMap((payload) => sqsEvent({ messageType, payload }).Records);
    const context = { [HARNESS]: { settings, telemetry: silent, delay } };
    const response = await sqsConsumerFor(lambdaEngine)({ parallelism: 1 }, handle)(
      { Records },
      context as object,
    );
    expect([handle.mock.calls.length, response.batchItemFailures.length]).toEqual([1, 3]);
    expect(delay.mock.calls.map(([delayed]) => delayed)).toEqual([
      Records.map((record) => ({ record, seconds: expect.closeTo(600, -2) })),
    ]);
  });
});

describe('rate', () => {
  test.each([
    { max: 0, perSeconds: 1 },
    { max: 1.5, perSeconds: 1 },
    { max: 1, perSeconds: 0 },
    { max: 1 },
    14,
  ])('refuses %j', (rate) => {
    expect(() => inboxHandler({ ...options, rate: rate as never }, pass)).toThrow(ConfigurationError);
  });

  test('no window holds more than max starts of two instances', async () => {
    await receive(30);
    await receive(12, { partitionKey: 'k' });
    const rate = { max: 7, perSeconds: 0.4 };
    // A start is counted between the schema check and the handler, and the process may stall on either side of that.
    const validate = () => ({ value: performance.now() });
    const schema = { '~standard': { version: 1 as const, vendor: 'test', validate } };
    const starts: { earliest: number; latest: number }[] = [];
    const instance = async (parallelism: number) => {
      const handler = inboxHandler(
        { ...options, rate, parallelism, schema },
        ({ payload }) => void starts.push({ earliest: payload, latest: performance.now() }),
      );
      while (starts.length < 42) await handler({});
    };
    await Promise.all([instance(3), instance(4)]);
    const inWindow = (from: number) =>
      starts.filter(({ earliest, latest }) => earliest >= from && latest < from + 400).length;
    expect(Math.max(...starts.map(({ earliest }) => inWindow(earliest)))).toBeLessThanOrEqual(rate.max);
    expect(await db.count('inbox', { state: 2 })).toBe(42);
  });

  test.each([null, 'k'])('each message of a batch with the key %j is one start', async (partitionKey) => {
    await receive(9, { partitionKey });
    expect(await inboxBatchHandler({ ...options, rate: hourly(5) }, pass)({})).toMatchObject({
      claimed: 5,
      handled: 5,
    });
  });

  test('a short wait is waited out inside the invocation', async () => {
    await receive(6);
    const handler = inboxHandler({ ...options, rate: { max: 2, perSeconds: 0.2 } }, pass);
    expect(await handler({})).toMatchObject({ claimed: 6, handled: 6, workLeft: false });
  });

  test('a long wait is left to a delayed wake, which is not one without progress', async () => {
    await receive(5);
    const { waker, settings } = withWakes();
    const handler = inboxHandler({ messageType, settings, rate: hourly(3) }, pass);
    expect(await handler({})).toMatchObject({ claimed: 3, handled: 3, workLeft: false });
    await handler({ Records: [{ messageId: 'wake', body: wakeBody(8) }] });
    expect(waker.wakeIn.mock.calls).toEqual(Array(2).fill([expect.closeTo(3_600, -2), 0]));
    expect(waker.wake).not.toHaveBeenCalled();
  });

  test('idle polls, and messages that never reach the handler, use nothing up', async () => {
    const handler = inboxHandler({ ...options, rate: hourly(3) }, pass);
    for (let polls = 0; polls < 4; polls++) await handler({});
    await receive(2, { payload: 'not JSON' });
    expect(await handler({})).toMatchObject({ failed: 2 });
    expect((await status())?.rate).toEqual({ ...hourly(3), used: 0 });
    await receive(4);
    expect(await handler({})).toMatchObject({ handled: 3 });
  });

  test("each type has its own count, and can override the function's rate", async () => {
    for (const messageType of ['a', 'b', 'c']) await receive(5, { messageType });
    const types = { a: { handle: pass }, b: { handle: pass }, c: { handle: pass, rate: hourly(4) } };
    await inboxHandler(types, { settings, rate: hourly(1) })({});
    const handled = (await db.rows('inbox', { state: 2 })).map((row) => row.message_type);
    expect(handled.toSorted().join('')).toBe('abcccc');
  });

  test('a changed or removed rate applies at once', async () => {
    await receive(9);
    const under = async (rate?: ReturnType<typeof hourly>) => [
      await inboxHandler({ ...options, rate }, pass)({}).then((report) => Object(report).handled),
      (await status())?.rate?.max,
    ];
    expect(await under(hourly(2))).toEqual([2, 2]);
    expect(await under(hourly(1))).toEqual([0, 1]);
    expect(await under(hourly(5))).toEqual([3, 5]);
    expect(await under()).toEqual([4, undefined]);
  });

  test('doctor, health and trace name the rate as the cause of a backlog', async () => {
    const ids = await receive(3);
    await db.update('inbox', { created_at_utc: daysAgo(1) }, {});
    await inboxHandler({ ...options, rate: hourly(1) }, pass)({});
    expect(await findings()).toMatchObject([
      { severity: 'warning', what: expect.stringContaining('1 per 3600 s') },
    ]);
    const { checks } = await ask({ command: 'health' });
    expect(checks.find(({ name }) => name === 'flow')?.detail).toContain('1 per 3600 s');
    const { messages } = await ask({ command: 'trace', id: ids[2] });
    expect(messages).toMatchObject([{ obstacle: { kind: 'rate' } }]);
  });

  test('a type without a rate never reads the log', async () => {
    await receive(3);
    const readStarts = vi.fn();
    expect(await handlingOn(db).handlerOf({ ...db.inbox, readStarts })(pass)).toMatchObject({ handled: 3 });
    expect(readStarts).not.toHaveBeenCalled();
  });
});
