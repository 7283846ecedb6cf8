/** What operators read about a message while a handler has it. The claim has already counted that attempt. */
import { afterAll, beforeEach, expect, it } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { NotYet, Throttled } from '../../../../shared/core/errors.ts';
import { spansOf } from '../../../../shared/operations/wording/timeline.ts';
import { cause } from '../../../../shared/operations/wording/trace.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { daysAgo, secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
afterAll(() => db.drop());

let id: string;
beforeEach(async () => {
  await db.clear();
  id = await db.insert('inbox', { message_type: 'order.placed', max_retries: 5, created_at_utc: daysAgo(3) });
});

const run = async (...args: string[]) => (await cli([...args, '--url', db.url])).stdout;

async function begin(): Promise<void> {
  const { messages } = await db.inbox.claim(claimRequest({ leaseMs: LONG_MS }));
  expect(messages).toHaveLength(1);
}

async function crash(): Promise<void> {
  await begin();
  await db.update('inbox', { locked_until_utc: secondsFromNow(-1) });
}

/** Runs one attempt that throws, and ends the wait that follows. */
async function throwOnce(error: Error): Promise<void> {
  await handlingOn(db).handlerOf(db.inbox)(() => Promise.reject(error), {
    deadline: Deadline.in(LONG_MS),
    retry: { firstSeconds: 3_600, factor: 1, maxSeconds: 3_600 },
  });
  await db.update('inbox', { next_attempt_at_utc: secondsFromNow(-1) });
  await db.clear('inboxLanes');
}

async function traced() {
  const { messages } = await ask({ command: 'trace', id });
  return messages[0] ?? expect.fail('The trace is empty');
}

async function holdUp(): Promise<string | null> {
  const message = await traced();
  const { obstacle } = message;
  return obstacle && cause({ ...message, obstacle });
}

it('show and list count no failure in a first attempt, and JSON keeps its retryCount', async () => {
  await begin();
  expect(await run('show', id)).toMatch(/^failed +0 times/m);
  expect(await run('list', '--inbox', '--state', 'pending')).toMatch(/ 0( +-)?$/m);
  expect(await traced()).toMatchObject({ place: 'leased', retryCount: 1, obstacle: null });
});

it('show counts an attempt once its lease has expired', async () => {
  await crash();
  expect(await run('show', id)).toMatch(/^failed +1 time,/m);
});

it('trace names the failure before a running retry', async () => {
  await throwOnce(new TypeError('no rate'));
  await begin();
  expect(await holdUp()).toBe('Failed 1 time, and is being retried: TypeError: no rate');
});

it.for([
  ['from its first attempt', undefined, 3],
  ['after an error', new TypeError('no rate'), 4],
  ['after NotYet', new NotYet(3_600, { maxTimes: 5 }), 3],
] as const)('trace names the lost lease of a message that keeps crashing %s', async ([, error, count]) => {
  if (error) await throwOnce(error);
  for (let crashes = 0; crashes < 3; crashes++) await crash();
  await begin();
  expect(await holdUp()).toContain(`Failed ${count} times, and is being retried: The lease expired`);
});

it.for([
  ['NotYet', new NotYet(3_600, { maxTimes: 5 })],
  ['Throttled', new Throttled(3_600)],
] as const)('a message that runs again after %s is not held up', async ([, wait]) => {
  await throwOnce(wait);
  await begin();
  expect(await holdUp()).toBeNull();
});

it('the time before the first attempt of a running job is its delay', async () => {
  await db.update('inbox', { next_attempt_at_utc: daysAgo(1) });
  await begin();
  const message = await traced();
  expect(spansOf(message, [message], Date.now())[0]?.kind).toBe('delayed');
});

it("another program's claim of an outbox message counts no attempt, so none is left out", async () => {
  id = await db.insert('outbox', { state: 1, retry_count: 2, locked_until_utc: secondsFromNow(3_600) });
  expect(await holdUp()).toContain('Failed 2 times, and is being retried');
});
