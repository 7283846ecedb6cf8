import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { NotYet, Rejected, Throttled, Unavailable } from '../../../../shared/core/errors.ts';
import type { TraceResponse } from '../../../../shared/operations/responses/index.ts';
import { spansOf, spanText } from '../../../../shared/operations/wording/timeline.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { daysAgo, secondsFromNow } from '../../../support/engine/values.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
afterAll(() => db.drop());
beforeEach(() => db.clear());

const handle = (work: () => unknown = () => sleep(50)) =>
  handlingOn(db).handlerOf(db.inbox)(work, { deadline: Deadline.in(LONG_MS) });
const oldJob = { message_type: 'order.placed', created_at_utc: daysAgo(3) };

const now = async () => (await db.operations.traffic.access()).now;

/** Runs one attempt that throws, and then ends every wait that it began. The sleeps give each phase a length. */
async function throwOnce(error: Error): Promise<void> {
  const retry = { firstSeconds: 3600, factor: 1, maxSeconds: 3600 };
  await handlingOn(db).handlerOf(db.inbox)(() => Promise.reject(error), {
    deadline: Deadline.in(LONG_MS),
    retry,
  });
  await sleep(5);
  await db.update('inbox', { next_attempt_at_utc: secondsFromNow(0) }, { state: 0 });
  await db.clear('inboxLanes');
  await sleep(5);
}

async function phasesOf(id: unknown): Promise<string[]> {
  const { messages } = await ask({ command: 'trace', id });
  return messages.flatMap((message) => spansOf(message, messages, Date.now()).map(({ kind }) => kind));
}

it('tells a delay from the wait and from the handler', async () => {
  const id = await db.insert('inbox', { ...oldJob, next_attempt_at_utc: secondsFromNow(-7200) });
  await handle();
  const { stdout } = await cli(['trace', id, '--url', db.url]);
  expect(stdout).toMatch(/3 d delayed, 2 h waiting, [\d.]+ m?s in its handler/);
  expect(stdout).toContain('The longest step: order.placed, 2 h waiting.');
});

it('has the times of messages with a key', async () => {
  await db.inbox.ingest(['a', 'b', 'b'].map((partitionKey) => inboxRow({ partitionKey })));
  await handle();
  for (const { id } of await db.rows('inbox')) expect(await phasesOf(id)).toEqual(['waiting', 'running']);
});

it('forgets the times at a replay, also if an earlier release then handles the message', async () => {
  const id = await db.insert('inbox', oldJob);
  const replay = () => ask({ command: 'replay', ids: [id], by: 'Ada', reason: 'a test' });
  await handle();
  await replay();
  await handle();
  expect(await phasesOf(id)).toEqual(['untold', 'waiting', 'running']);
  await replay();
  await db.update('inbox', { state: 2, processed_at_utc: daysAgo(0), next_attempt_at_utc: null });
  expect(await phasesOf(id)).toEqual(['untold']);
});

it('does not take the days before a requeue for a wait', async () => {
  const id = await db.insert('inbox', oldJob);
  await handle(() => Promise.reject(new Rejected('no')));
  await sleep(5);
  await ask({ command: 'requeue', ids: [id] });
  await handle();
  expect(await phasesOf(id)).toEqual(['untold', 'failing', 'running']);
});

it('calls a delayed message failing only from its first failure on', async () => {
  const id = await db.insert('inbox', { ...oldJob, next_attempt_at_utc: secondsFromNow(0) });
  const before = await now();
  await throwOnce(new Error('502'));
  const between = await now();
  await throwOnce(new Error('502'));
  await handle();
  const { json } = await cli(['trace', id, '--json', '--url', db.url]);
  const failingSince = Date.parse((json() as TraceResponse).messages[0]?.failingSince ?? '');
  expect([before <= failingSince, failingSince <= between]).toEqual([true, true]);
  expect(await phasesOf(id)).toEqual(['untold', 'failing', 'waiting', 'running']);
});

it('does not call an outage a delay, during it or after it', async () => {
  const id = await db.insert('inbox', oldJob);
  await throwOnce(new Unavailable('stripe'));
  await throwOnce(new Unavailable('stripe'));
  expect(await phasesOf(id)).toEqual(['untold', 'failing', 'waiting']);
  await handle();
  expect(await phasesOf(id)).toEqual(['untold', 'failing', 'waiting', 'running']);
  await ask({ command: 'erase', ids: [id], by: 'Ada', reason: 'a test' });
  expect(await phasesOf(id)).toEqual(['untold', 'waiting', 'running']);
});

it('calls the hold after Throttled a delay, and only the time after it a wait', async () => {
  const id = await db.insert('inbox', oldJob);
  await handle(() => Promise.reject(new Throttled(3600)));
  await sleep(5);
  expect(await phasesOf(id)).toEqual(['delayed']);

  const { messages } = await ask({ command: 'trace', id });
  const inThreeHours = (await now()) + 3 * 3_600_000;
  const spans = messages.flatMap((message) => spansOf(message, messages, inThreeHours));
  expect(spans.map(spanText)).toEqual(['3 d delayed', '2 h waiting']);
  expect((await cli(['trace', id, '--json', '--url', db.url])).stdout).toContain('heldUntil');
});

it.for([
  [new NotYet(3600, { maxTimes: 9 }), ['waiting', 'running']],
  // The row does not say when a hold was ended early.
  [new Throttled(3600), ['running']],
] as const)('calls %s a delay, unless a failure came first', async ([wait, rest]) => {
  const waited = await db.insert('inbox', oldJob);
  await throwOnce(wait);
  await handle();
  expect(await phasesOf(waited)).toEqual(['delayed', ...rest]);

  const failed = await db.insert('inbox', oldJob);
  await throwOnce(new Error('502'));
  await throwOnce(wait);
  await handle();
  expect(await phasesOf(failed)).toEqual(['untold', 'mixed', ...rest]);
  expect((await cli(['trace', failed, '--json', '--url', db.url])).stdout).toContain('alsoWaited');
});

it('does not guess when a message failed, if its row does not say', async () => {
  const retried = { ...oldJob, retry_count: 1, last_error: '502', next_attempt_at_utc: daysAgo(-1) };
  expect(await phasesOf(await db.insert('inbox', retried))).toEqual(['untold']);
  expect(await phasesOf(await db.insert('outbox', retried))).toEqual(['mixed']);
  const failed = { ...oldJob, state: 3, processed_at_utc: daysAgo(0), last_error: '502' };
  expect(await phasesOf(await db.insert('inbox', failed))).toEqual(['untold']);
});
