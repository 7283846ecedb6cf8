import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { Deadline } from '../../../../../shared/core/deadline.ts';
import { stopClock } from '../../../../support/clock.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { handlingOn } from '../../../../support/engine/handling.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const ingest = (length: number) => db.inbox.ingest(Array.from({ length }, () => inboxRow()));

test.each([
  { handlerMs: 1, sizes: [1, 4, 2, 0] },
  { handlerMs: 3_000, sizes: [1, 3, 3, 0] },
  { handlerMs: 20_000, sizes: [1, 1, 1, 1, 1, 1, 1, 0] },
])(
  'a claim takes what starts within ten seconds, at $handlerMs ms a message',
  async ({ handlerMs, sizes }) => {
    await ingest(7);
    const skip = stopClock();
    const claim = vi.fn(db.inbox.claim);
    const handle = handlingOn(db).handlerOf({ ...db.inbox, claim });
    await handle(() => skip(handlerMs), {
      parallelism: 1,
      deadline: Deadline.in(900_000),
    });
    expect(claim.mock.settledResults.map(({ value }) => value.messages.length)).toEqual(sizes);
  },
);

test('a batch handler holds no more messages that run singly than start within ten seconds', async () => {
  await ingest(12);
  await db.update('inbox', { last_error: 'requeued' }, {});
  const skip = stopClock();
  const [claim, release] = [vi.fn(db.inbox.claim), vi.fn(db.inbox.release)];
  const leased: number[] = [];
  const handler = async () => {
    await Promise.all(release.mock.results.map(({ value }) => value));
    leased.push(await db.count('inbox', { state: 1 }));
    skip(20_000);
  };
  const options = { batched: true, parallelism: 1, deadline: Deadline.in(900_000) };
  await handlingOn(db).handlerOf({ ...db.inbox, claim, release })(handler, options);
  expect(leased).toEqual(Array(12).fill(1));
  expect(claim.mock.settledResults.map(({ value }) => value.messages.length)).toEqual([
    12,
    ...Array(11).fill(1),
    0,
  ]);
});

test.each([
  { jobs: 'quick jobs', handlerMs: 1, options: {}, ahead: true },
  { jobs: 'slow jobs', handlerMs: 500, options: {}, ahead: false },
  { jobs: 'jobs that a crash would fail', handlerMs: 1, options: { onLeaseLost: 'fail' }, ahead: false },
  { jobs: 'jobs with a batchSize of 1', handlerMs: 1, options: { batchSize: 1 }, ahead: false },
])('$jobs are claimed while the slot is still busy: $ahead', async ({ handlerMs, options, ahead }) => {
  await ingest(20);
  const skip = stopClock();
  const pending = [];
  let open = 0;
  async function claim(request) {
    pending.push(open);
    const claimed = await db.inbox.claim(request);
    open += claimed.messages.length;
    return claimed;
  }
  async function handler() {
    await setImmediate();
    skip(handlerMs);
    open--;
  }
  const limits = { parallelism: 1, batchSize: 4, deadline: Deadline.in(900_000) };
  await handlingOn(db).handlerOf({ ...db.inbox, claim })(handler, { ...limits, ...options });
  expect(Math.max(...pending)).toBe(ahead ? 1 : 0);
});
