import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { untilDeadline } from '../../../shared/core/time-limit.ts';
import { postgresInbox, postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import { replaceWaker } from '../../../shared/publish/wake.ts';
import type { WakerOptions } from '../../../shared/publish/waker.ts';
import { hang, stopClock } from '../../support/clock.ts';
import { createWaker } from '../../support/waker.ts';

let skip: (ms: number) => void;
beforeEach(() => {
  skip = stopClock();
});

/** A waker on a queue that gives these answers in turn, each after so many milliseconds. Then it hangs. */
function wakerOn(answers: (number | Error)[], options?: WakerOptions) {
  return createWaker(async () => {
    const answer = answers.shift() ?? (await hang());
    if (answer instanceof Error) throw answer;
    await new Promise((resolve) => setTimeout(resolve, answer));
  }, options);
}

/** How long the caller waits, on the virtual clock. */
async function waitedMs(wake: () => Promise<void>): Promise<number> {
  const started = Date.now();
  let ended: number | undefined;
  void wake().then(() => {
    ended = Date.now();
  });
  while (ended === undefined) await vi.advanceTimersByTimeAsync(10);
  return ended - started;
}

/** The ways to wake. The boxes put a limit of their own around the waker's. */
function callers(waker: ReturnType<typeof createWaker>) {
  const url = 'http://127.0.0.1/000000000000/wake';
  vi.stubEnv('AWS_ENDPOINT_URL_SQS', undefined);
  vi.stubEnv('RELAYBOX_WAKE_QUEUE_URL', url);
  vi.stubEnv('RELAYBOX_INBOX_WAKE_QUEUE_URLS', JSON.stringify({ job: url }));
  replaceWaker(url, waker);
  onTestFinished(() => {
    replaceWaker(url, undefined);
    vi.unstubAllEnvs();
  });
  return {
    'a wake': () => waker.wake(),
    'outbox.wake': () => postgresOutbox().wake(),
    'inbox.wake': () => postgresInbox().wake('job'),
  };
}

describe.each(['a wake', 'outbox.wake', 'inbox.wake'] as const)('%s', (name) => {
  test('waits for a slow first connection, and only briefly once it is warm', async () => {
    const wake = callers(wakerOn([900]))[name];
    expect([await waitedMs(wake), await waitedMs(wake)]).toEqual([900, 200]);
  });

  test('waits long only once for a queue that has been sick from the start', async () => {
    const wake = callers(wakerOn([]))[name];
    expect([await waitedMs(wake), await waitedMs(wake)]).toEqual([1_500, 200]);
    skip(3_600_000);
    expect(await waitedMs(wake)).toBe(200);
  });

  test('waits for a new connection once the idle socket has expired', async () => {
    const wake = callers(wakerOn([10, 900]))[name];
    await waitedMs(wake);
    skip(31_000);
    expect(await waitedMs(wake)).toBe(900);
  });

  test.each([1_000, 300])('leaves half of the last %i ms of an invocation', async (leftMs) => {
    const wake = callers(wakerOn([]))[name];
    expect(await waitedMs(() => untilDeadline(Deadline.in(leftMs), wake))).toBe(leftMs / 2);
  });
});

test.each([30, 3_600])('a first wake for %i s later waits for its connection too', async (seconds) => {
  expect(await waitedMs(() => wakerOn([900]).wakeIn(seconds))).toBe(900);
});

test('a queue that refused the last wake gets a brief wait, however long ago that was', async () => {
  const waker = wakerOn([new Error('refused')]);
  await waitedMs(waker.wake);
  skip(600_000);
  expect(await waitedMs(waker.wake)).toBe(200);
});

test('an answer that is only read after a freeze does not make the connection count as warm', async () => {
  const waker = wakerOn([10, 600_000, 900]);
  await waitedMs(waker.wake);
  await waitedMs(waker.wake);
  await vi.advanceTimersByTimeAsync(600_000);
  expect(await waitedMs(waker.wake)).toBe(900);
});

test('wakes for several queues of an unreachable endpoint wait long only once between them', async () => {
  const endpoint = {};
  const waits: number[] = [];
  for (let n = 0; n < 3; n++) waits.push(await waitedMs(wakerOn([], { endpoint }).wake));
  expect(waits).toEqual([1_500, 200, 200]);
  skip(600_000);
  expect(await waitedMs(wakerOn([900], { endpoint }).wake)).toBe(900);
});

test('an explicit timeout holds for the first wake too', async () => {
  expect(await waitedMs(wakerOn([], { timeoutMs: 40 }).wake)).toBe(40);
});

test("the application's own wake gets the brief wait", async () => {
  expect(await waitedMs(() => postgresOutbox({ wake: hang }).wake())).toBe(200);
});
