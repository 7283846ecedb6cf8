import { setImmediate as nextTick } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Quiet, Seat } from '../../../../shared/inbox/worker/quiet.ts';

const { signal } = new AbortController();

/** `waiting` has given a message back, because `busy` has a claim open. */
function crowded() {
  const quiet = new Quiet();
  const [busy, waiting] = [new Seat(quiet), new Seat(quiet)];
  busy.open();
  waiting.open();
  expect(waiting.admit('a', true)).toBe(false);
  waiting.close();
  return { busy, waiting };
}

test('a run starts only when the others have ended, so it has its full time', async () => {
  const { busy, waiting } = crowded();
  const run = vi.fn(async () => expect(Seat.current().waitingType).toBe('a'));
  const taken = waiting.take(run, signal);
  await nextTick();
  expect([run.mock.calls.length, busy.mayClaim]).toEqual([0, false]);
  busy.close();
  await taken;
  expect(run).toHaveBeenCalledOnce();
});

test.each([
  ['makes no claim', async () => undefined],
  ['throws', () => Promise.reject(new Error('no database'))],
])('a seat whose run %s loses its turn', async (_, run) => {
  const { busy, waiting } = crowded();
  busy.close();
  await Promise.allSettled([waiting.take(run, signal)]);
  expect(busy.mayClaim).toBe(true);
});

/** `waiting` has waited a second for the quiet. `claim` answers whether `busy` may go on after that claim's work. */
function afterWaiting() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { busy, waiting } = crowded();
  vi.advanceTimersByTime(1_000);
  busy.close();
  return function claim(alone: boolean, ms: number): boolean {
    waiting.open();
    waiting.admit('a', alone);
    vi.advanceTimersByTime(ms);
    waiting.close();
    return busy.mayClaim;
  };
}

test('a seat keeps the quiet for as long as it waited, so that many such messages share one wait', () => {
  const claim = afterWaiting();
  expect([400, 400, 400, 400].map((ms) => claim(true, ms))).toEqual([false, false, false, true]);
});

test('a seat gives up the quiet with the first claim that does not need it', () => {
  const claim = afterWaiting();
  expect([claim(true, 1), claim(false, 1), claim(true, 1)]).toEqual([false, true, true]);
});
