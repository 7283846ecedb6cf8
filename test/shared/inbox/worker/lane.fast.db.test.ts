import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { Unavailable } from '../../../../shared/core/errors.ts';
import { noticeMs } from '../../../../shared/inbox/attempt/slots.ts';
import { POLL_MS } from '../../../../shared/inbox/worker/wakes/due-tracker.ts';
import { steadyClock, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { handleTypes } from '../../../support/handle-types.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
// The real check gives up after 5 s of real time.
db.inbox.reachable = async () => true;

const { bind, handlerOf, write } = handlingOn(db);
const ingest = (names: readonly string[], messageType = 'a') =>
  db.inbox.ingest(names.map((externalMessageId) => inboxRow({ externalMessageId, messageType })));
const handled = (count: number) => until(db.effects.all, ({ length }) => length >= count, 20_000);

/** Handles the types `a` and `b`. The message `slow` runs until `finish` is called. */
function besideSlow(handle = write, options = {}) {
  const [started, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const handler = async (message, tools) => {
    if (message.id !== 'slow') return await handle(message, tools);
    started.resolve();
    await gate.promise;
    await write(message, tools);
  };
  const shared = {
    store: db.inbox,
    handler: bind(handler),
    parallelism: 2,
    deadline: Deadline.in(60_000),
    ...options,
  };
  const report = handleTypes(shared, ['a', 'b']);
  return {
    started: started.promise,
    finish() {
      gate.resolve();
      return report;
    },
  };
}

test('a free slot works through the backlog of every type while one message hangs', async () => {
  const many = Array.from({ length: 60 }, (_, n) => `m${n}`);
  await ingest(['slow', ...many.slice(0, 30)]);
  await ingest(many.slice(30), 'b');
  const run = besideSlow();
  expect((await handled(60)).sort()).toEqual(many.sort());
  expect(await run.finish()).toMatchObject({ handled: 61, workLeft: false });
});

test('a message that arrives while another hangs does not wait for it', async () => {
  await ingest(['slow']);
  const run = besideSlow();
  await run.started;
  await ingest(['late'], 'b');
  expect(await handled(1)).toEqual(['late']);
  await run.finish();
});

test('an outage is stored, and ends, while another message of its claim hangs', async () => {
  steadyClock();
  await ingest(['slow', 'calls']);
  let down = true;
  const run = besideSlow((message, tools) =>
    down ? Promise.reject(new Unavailable('x')) : write(message, tools),
  );
  await until(
    () => db.count('inboxLanes', { failures: 1 }),
    (count) => count === 1,
    20_000,
  );
  down = false;
  expect(await handled(1)).toEqual(['calls']);
  await run.finish();
});

test('a message that lost its lease is given back while others run, and then runs alone', async () => {
  await ingest(['suspect'], 'b');
  await db.inbox.claim(claimRequest({ messageType: 'b' }));
  await ingest(['slow']);
  const run = besideSlow();
  await run.started;
  await db.expireInboxLeases({ external_message_id: 'suspect' });
  const givenBack = { external_message_id: 'suspect', state: 0, retry_count: 1, lost_leases: 1 };
  await until(
    () => db.count('inbox', givenBack),
    (count) => count === 1,
    20_000,
  );
  expect(await run.finish()).toMatchObject({ handled: 2, released: 1 });
  expect(await db.effects.all()).toEqual(['slow', 'suspect']);
});

test('a message is not started if the slowest one of an earlier run would not fit', async () => {
  await ingest(['slow']);
  const skip = stopClock();
  let leftMs = 60_000;
  using survey = vi.spyOn(db.inbox, 'surveyTypes');
  const run = besideSlow(write, {
    remembered: { slowestMs: 40_000 },
    deadline: { remainingMs: () => leftMs },
  });
  await run.started;
  leftMs = 30_000;
  await ingest(['late']);
  survey.mockClear();
  using claim = vi.spyOn(db.inbox, 'claim');
  skip(POLL_MS);
  // A poll sends its statement before the event loop's next turn.
  await setImmediate();
  expect(survey).not.toHaveBeenCalled();
  expect(claim).not.toHaveBeenCalled();
  await run.finish();
});

test('a message that the end of the invocation interrupts is not started again in it', async () => {
  await ingest(['quick', 'hangs']);
  let leftMs = 60_000;
  let starts = 0;
  const skip = stopClock();
  const handler = async ({ id }, { signal }) => {
    if (id === 'quick') leftMs = 40_000;
    else {
      skip(leftMs - noticeMs(leftMs));
      leftMs = ++starts === 1 ? 900 : 0;
      signal.throwIfAborted();
    }
  };
  const time = { deadline: { remainingMs: () => leftMs }, marginMs: 0 };
  const report = await handleTypes({
    store: db.inbox,
    messageType: 'a',
    handler: bind(handler),
    parallelism: 1,
    ...time,
  });
  expect([starts, report.workLeft]).toEqual([1, true]);
});

test('a probe that fails keeps its type unavailable, also if an older message has just failed', async () => {
  steadyClock();
  await ingest(['older']);
  const [started, probed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const stop = new AbortController();
  const handler = async ({ id }) => {
    if (id === 'older') {
      started.resolve();
      await probed.promise;
    } else {
      probed.resolve();
      const refunded = () => db.count('inbox', { external_message_id: 'older', state: 0 });
      await until(refunded, (count) => count === 1, 20_000);
      stop.abort();
    }
    throw new Unavailable('x');
  };
  const lane = { consumer: '', messageType: 'a' };
  const deadline = Deadline.in(60_000);
  const run = handleTypes({
    ...lane,
    store: db.inbox,
    handler: bind(handler),
    deadline,
    signal: stop.signal,
  });
  await started.promise;
  await db.inbox.markUnavailable(lane, { failures: 1, reason: 'seen elsewhere', retryInSeconds: 0 });
  await ingest(['probe']);
  await run;
  expect(await db.rows('inboxLanes')).toMatchObject([{ failures: 2 }]);
});

test.each([
  { batchMs: 10, ahead: true },
  { batchMs: 5_000, ahead: false },
])('batches of $batchMs ms are claimed while every slot is busy: $ahead', async ({ batchMs, ahead }) => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  await ingest(Array.from({ length: 10 }, (_, n) => `m${n}`));
  let unhandled = 0;
  const beside: boolean[] = [];
  const claim = async (request) => {
    beside.push(unhandled > 0);
    const claimed = await db.inbox.claim(request);
    unhandled += claimed.messages.length;
    return claimed;
  };
  const handler = ({ length }) => {
    vi.advanceTimersByTime(batchMs);
    unhandled -= length;
  };
  const options = { batched: true, batchSize: 2, parallelism: 1, deadline: Deadline.in(900_000) };
  expect(await handlerOf({ ...db.inbox, claim })(handler, { ...options, messageType: 'a' })).toMatchObject({
    handled: 10,
  });
  expect(beside.includes(true)).toBe(ahead);
});
