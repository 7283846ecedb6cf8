import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ConfigurationError, Throttled } from '../../../../../shared/index.ts';
import { inboxBatchHandlerFor } from '../../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../../shared/lambda/functions/sqs-consumer.ts';
import { inboxHandler as ownInboxHandler } from '../../../../../shared/lambda/own/index.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { replaceWaker } from '../../../../../shared/publish/wake.ts';
import { sqsEvent } from '../../../../../shared/testing/index.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../../support/engine/lambda.ts';
import { not, secondsFromNow } from '../../../../support/engine/values.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';

const inboxHandler = inboxHandlerFor(lambdaEngine);
const inboxBatchHandler = inboxBatchHandlerFor(lambdaEngine);
const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const messageType = 'order.placed';
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const options = { settings, messageType };
const hold = (seconds = 600) => new Throttled(seconds, { scope: 'tenant', reason: 'too many requests' });
const endHolds = () => db.update('tenants', { held_until_utc: secondsFromNow(-1) });

async function receive(tenant, count, fieldsOf = (_n) => ({})) {
  const rows = Array.from({ length: count }, (_, n) =>
    inboxRow({ ...(tenant && { tenant }), ...fieldsOf(n) }),
  );
  await db.inbox.ingest(rows);
  return rows.map((row) => row.externalMessageId);
}

function withWakes() {
  const waker = { wake: vi.fn(), wakeIn: vi.fn(), passOn: vi.fn() };
  replaceWaker('wakes', waker);
  onTestFinished(() => replaceWaker('wakes', undefined));
  return { waker, settings: { ...settings, inboxWakeQueueUrls: { [messageType]: 'wakes', other: 'wakes' } } };
}

describe("Throttled with the tenant's scope", () => {
  test.each([
    ['single messages', (settings, handle) => inboxHandler({ messageType, settings }, handle)],
    [
      'two types',
      (settings, handle) => inboxHandler({ [messageType]: { handle }, other: { handle } }, { settings }),
    ],
    ['batches', (settings, handle) => inboxBatchHandler({ messageType, settings }, (all) => all.map(handle))],
  ])('holds only its tenant, for an hour at most, and ends by its own wake: %s', async (_, make) => {
    await receive('held', 30, (n) => ({ maxRetries: 0, partitionKey: n % 2 ? `k${n % 5}` : null }));
    await receive('other', 10);
    await receive(undefined, 1);
    const { waker, settings } = withWakes();
    let isHeld = true;
    const handler = make(settings, ({ tenant }) => {
      if (tenant === 'held' && isHeld) throw hold(31_536_000);
    });
    expect(await handler({})).toMatchObject({ handled: 11, retried: 0, failed: 0 });
    expect((await db.rows('inbox', { last_error: not(null) })).length).toBeLessThan(10);
    waker.wakeIn.mockClear();
    expect(await make(settings, () => undefined)({})).toMatchObject({ claimed: 0 });
    expect(waker.wakeIn.mock.calls).toEqual([[expect.closeTo(3_600, -3), 0]]);

    isHeld = false;
    await endHolds();
    expect(await handler({})).toMatchObject({ handled: 30, failed: 0 });
  });

  test("gives back the tenant's messages that are claimed and have not started", async () => {
    await receive('a', 20);
    let calls = 0;
    const handler = inboxHandler({ ...options, parallelism: 1 }, () => {
      if (++calls > 3) throw hold();
    });
    expect(await handler({})).toMatchObject({ handled: 3 });
    expect(calls).toBe(4);
  });

  test.each([
    ['no key', () => ({}), {}],
    ['keys and a cap', (n) => ({ partitionKey: `k${n}` }), { maxPerTenant: 1 }],
  ])('a message that always throws it lets the others go first, with %s', async (_, fieldsOf, more) => {
    const [first] = await receive('a', 8, fieldsOf);
    const handler = inboxHandler({ ...options, parallelism: 1, ...more }, ({ id }) => {
      if (id === first) throw hold();
    });
    expect(await handler({})).toMatchObject({ handled: 0 });
    await endHolds();
    expect(await handler({})).toMatchObject({ handled: 7, failed: 0 });
  });

  test('is a RetryAfter for a message without a tenant, so that message ends', async () => {
    await receive(undefined, 1);
    await receive(undefined, 1, () => ({ maxRetries: 0 }));
    expect(await inboxHandler(options, () => Promise.reject(hold()))({})).toMatchObject({
      retried: 1,
      failed: 1,
    });
    expect(await db.inbox.secondsToNextDue({ consumer: '', messageType })).toBeCloseTo(600, -2);
  });

  test("stops no other record of an sqsConsumer's batch", async () => {
    const event = sqsEvent([1, 2, 3].map((payload) => ({ messageType, payload })));
    const consumer = sqsConsumerFor(lambdaEngine)(
      { settings, consumer: 'c', parallelism: 1 },
      ({ payload }) => {
        if (payload === 1) throw hold(0);
      },
    );
    expect((await consumer(event)).batchItemFailures).toEqual([
      { itemIdentifier: event.Records[0].messageId },
    ]);
  });

  test('delays only its own message on a store that cannot hold a tenant, and uses no attempt', async () => {
    const [first] = await receive('a', 3, () => ({ maxRetries: 0 }));
    const store = { ...db.inbox, holdTenant: undefined };
    const handler = ownInboxHandler({ messageType, store }, ({ id }) => {
      if (id === first) throw hold();
    });
    expect(await handler({})).toMatchObject({ handled: 2, failed: 0 });
  });

  test.each([[{ scope: 'tenants' }], [{ scop: 'tenant' }], [{ tenant: 'a' }]])('refuses %j', (given) => {
    expect(() => new Throttled(1, given)).toThrow(RangeError);
  });
});

describe('maxPerTenant', () => {
  test('keeps a second instance idle, and the first goes on whenever a place is free', async () => {
    await receive('a', 12, (n) => ({ partitionKey: n % 2 ? `k${n}` : null }));
    const { waker, settings } = withWakes();
    const [started, gate] = [Promise.withResolvers(), Promise.withResolvers()];
    let [running, most] = [0, 0];
    const make = () =>
      inboxHandler({ messageType, settings, maxPerTenant: 2 }, async () => {
        most = Math.max(most, ++running);
        if (running === 2) started.resolve();
        await gate.promise;
        running--;
      });
    const first = make()({});
    await started.promise;
    expect(await make()({})).toMatchObject({ claimed: 0 });
    expect(waker.wakeIn.mock.calls.map(([seconds]) => seconds > 10)).toEqual([true]);
    gate.resolve();
    expect(await first).toMatchObject({ handled: 12 });
    expect(most).toBe(2);
  });

  test.each([
    ['a batch handler', () => inboxBatchHandler({ ...options, maxPerTenant: 1 }, () => {})],
    ['an own store', () => ownInboxHandler({ messageType, store: db.inbox, maxPerTenant: 1 }, () => {})],
    ['the number 0', () => inboxHandler({ ...options, maxPerTenant: 0 }, () => {})],
  ])('is refused with %s', (_, make) => {
    expect(make).toThrow(ConfigurationError);
    expect(make).toThrow(/maxPerTenant/);
  });
});

test.each([
  ['one tenant', () => ({})],
  ['one tenant with keys', (n) => ({ partitionKey: `k${n}` })],
  ['three tenants', (n) => ({ tenant: `hangs ${n % 3}` })],
])('calls of %s that hang leave a slot to a busy neighbour', async (_, fieldsOf) => {
  await receive('hangs', 9, fieldsOf);
  await receive('busy', 40);
  const neighbourIsDone = Promise.withResolvers();
  let done = 0;
  const handler = inboxHandler(options, async ({ tenant }) => {
    if (tenant !== 'busy') await neighbourIsDone.promise;
    else if (++done === 40) neighbourIsDone.resolve();
  });
  expect(await handler({})).toMatchObject({ handled: 49, retried: 0 });
});

test('a tenant that is alone uses every slot', async () => {
  await receive('a', 4);
  const allRun = Promise.withResolvers();
  let running = 0;
  const handler = inboxHandler(options, async () => {
    if (++running === 4) allRun.resolve();
    await allRun.promise;
  });
  expect(await handler({})).toMatchObject({ handled: 4, retried: 0 });
});
