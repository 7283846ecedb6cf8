import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { startHandlers } from '../../../../../shared/host/start.ts';
import { inboxHandlerFor } from '../../../../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { stopClock } from '../../../../support/clock.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../../support/engine/lambda.ts';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';
import { until } from '../../../../support/until.ts';

const inboxHandler = inboxHandlerFor(lambdaEngine);
const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
afterAll(() => closeConnections().then(() => db.drop()));
beforeEach(() => db.clear());

const ingest = (messageType: string, ...ids: string[]) =>
  db.inbox.ingest(ids.map((externalMessageId) => inboxRow({ externalMessageId, messageType })));
const reaches = (count: number, where: object) =>
  until(
    () => db.count('inbox', where),
    (found) => found === count,
  );

/** Leaves messages as a function does that is about to be killed. */
async function leased(messageType: string, ...ids: string[]): Promise<void> {
  await ingest(messageType, ...ids);
  await db.inbox.claim(claimRequest({ messageType }));
}

/** The same for messages whose previous lease was lost too. */
async function leasedAgain(messageType: string, ...ids: string[]): Promise<void> {
  await leased(messageType, ...ids);
  await db.update('inbox', { lost_leases: 1 }, { message_type: messageType });
}

async function host(...handlers): Promise<{ stop(): Promise<void> }> {
  const started = await startHandlers({ handlers, pollSeconds: 0.02, stopOnSignals: false });
  onTestFinished(() => started.stop());
  return started;
}

/** A host of type `b`, whose message `slow` runs until `finish` is called. */
async function busyHost(events: string[]) {
  const [started, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await ingest('b', 'slow');
  await host(
    inboxHandler({ messageType: 'b', settings }, async ({ id }) => {
      started.resolve();
      if (id === 'slow') await gate.promise;
      events.push(id);
    }),
  );
  onTestFinished(() => gate.resolve());
  await started.promise;
  return { finish: gate.resolve };
}

test("a message that lost one lease runs beside another handler's long job, and holds up no third", async () => {
  const events: string[] = [];
  await leased('a', 'suspect');
  await busyHost(events);
  await db.expireInboxLeases({ message_type: 'a' });
  const handle = ({ id }) => void events.push(id);
  await host(...['a', 'c'].map((messageType) => inboxHandler({ messageType, settings }, handle)));
  await reaches(1, { state: 2 });
  await ingest('c', 'payment');
  await reaches(2, { state: 2 });
  expect(events).toEqual(['suspect', 'payment']);
});

test('it still waits for the running messages of its own handler', async () => {
  const [events, gate] = [[] as string[], Promise.withResolvers<void>()];
  await leased('a', 'suspect');
  await ingest('b', 'slow');
  const handle = async ({ id }) => {
    if (id === 'slow') await db.expireInboxLeases({ message_type: 'a' }).then(() => gate.promise);
    events.push(id);
  };
  await host(inboxHandler({ a: { handle }, b: { handle } }, { settings }));
  onTestFinished(() => gate.resolve());
  await reaches(1, { message_type: 'a', state: 0, lost_leases: 1 });
  gate.resolve();
  await reaches(2, { state: 2 });
  expect(events).toEqual(['slow', 'suspect']);
});

test("a message that onLeaseLost fails does not wait for another handler's long job", async () => {
  await leased('a', 'suspect');
  await busyHost([]);
  await db.expireInboxLeases({ message_type: 'a' });
  const handle = vi.fn();
  await host(inboxHandler({ messageType: 'a', settings, onLeaseLost: 'fail', maxRetries: 0 }, handle));
  await reaches(1, { state: 3 });
  expect(handle).not.toHaveBeenCalled();
});

test.each([
  ['two leases in a row', leasedAgain, {}, 2],
  ['its lease before its last attempt', leased, { maxRetries: 1 }, 1],
])('a message that lost %s runs with no other claim open in its process', async (_, lease, options, lost) => {
  await lease('a', 'a1', 'a2');
  await lease('b', 'b1', 'b2');
  await ingest('c', ...Array.from({ length: 20 }, (_, n) => `c${n}`));
  await db.expireInboxLeases({ state: 1 });
  const leasedBeside: number[] = [];
  const handle = async ({ attempt }) => {
    if (attempt > 1) leasedBeside.push((await db.count('inbox', { state: 1, lost_leases: lost })) - 1);
    if (attempt > 1) leasedBeside.push(await db.count('inbox', { state: 1, message_type: 'c' }));
  };
  const [a, b, c] = ['a', 'b', 'c'].map((messageType) =>
    inboxHandler({ messageType, settings, ...options }, handle),
  );
  await Promise.all([host(a, c), host(b)]);
  await reaches(24, { state: 2 });
  expect(leasedBeside).toEqual(Array(8).fill(0));
});

test.each([
  ['', () => undefined],
  [
    ', also if it is a probe',
    () =>
      db.inbox.markUnavailable(
        { consumer: '', messageType: 'a' },
        { failures: 1, reason: 'down', retryInSeconds: 0 },
      ),
  ],
])('it waits uncharged for the running messages of another handler%s', async (_, arrange) => {
  // A poll that began before the suspect was seen could still claim `later`.
  stopClock();
  const events: string[] = [];
  await leasedAgain('a', 'suspect');
  const busy = await busyHost(events);
  await arrange();
  await db.expireInboxLeases({ message_type: 'a' });
  await host(
    inboxHandler({ messageType: 'a', settings }, ({ id, attempt }) => void events.push(`${id} ${attempt}`)),
  );
  await reaches(1, { message_type: 'a', state: 0, retry_count: 1, lost_leases: 2 });
  await ingest('b', 'later');
  busy.finish();
  await reaches(3, { state: 2 });
  expect(events).toEqual(['slow', 'suspect 2', 'later']);
});

test('a host that stops while it waits lets the other handlers go on', async () => {
  const events: string[] = [];
  await leasedAgain('a', 'suspect');
  await busyHost(events);
  await db.expireInboxLeases({ message_type: 'a' });
  const waiting = await host(inboxHandler({ messageType: 'a', settings }, () => undefined));
  await reaches(1, { message_type: 'a', state: 0 });
  await waiting.stop();
  await ingest('b', 'later');
  await reaches(1, { state: 2 });
  expect(events).toEqual(['later']);
});

test("once it has run, its function's types share the slots again", async () => {
  await leased('a', 'suspect');
  await db.expireInboxLeases({ state: 1 });
  const handled: string[] = [];
  const slow = async ({ id }) => {
    if (id === 'slow') await ingest('b', 'quick').then(() => reaches(2, { state: 2 }));
    handled.push(id);
  };
  // Both types are due for a poll when it ends, and `b` is then first in the queue.
  const suspect = async () => {
    await ingest('b', 'slow');
    skip(2_000);
  };
  const skip = skippableClock();
  await inboxHandler({ a: { handle: suspect }, b: { handle: slow } }, { settings })({});
  expect(handled).toEqual(['quick', 'slow']);
});

/** Moves `performance.now` ahead, and lets it run on. */
function skippableClock(): (ms: number) => void {
  const now = performance.now.bind(performance);
  let skipped = 0;
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => now() + skipped);
  onTestFinished(() => spy.mockRestore());
  return (ms) => {
    skipped += ms;
  };
}
