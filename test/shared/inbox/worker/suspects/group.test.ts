import { setImmediate as nextTick } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { GroupMember, IsolationGroup } from '../../../../../shared/inbox/worker/suspects/group.ts';

const { signal } = new AbortController();

/** `waiting` has given a message back, because `busy` has a claim open. */
function crowded() {
  const group = new IsolationGroup();
  const [busy, waiting] = [new GroupMember(group), new GroupMember(group)];
  busy.open();
  waiting.open();
  expect(waiting.admit('a', true)).toBe(false);
  waiting.close();
  return { busy, waiting };
}

test('a run starts only when the others have ended, so it has its full time', async () => {
  const { busy, waiting } = crowded();
  const run = vi.fn(async () => expect(GroupMember.current().waitingType).toBe('a'));
  const taken = waiting.runInTurn(run, signal);
  await nextTick();
  expect([run.mock.calls.length, busy.mayClaim]).toEqual([0, false]);
  busy.close();
  await taken;
  expect(run).toHaveBeenCalledOnce();
});

test.each([
  ['makes no claim', async () => undefined],
  ['throws', () => Promise.reject(new Error('no database'))],
])('a member whose run %s loses its turn', async (_, run) => {
  const { busy, waiting } = crowded();
  busy.close();
  await Promise.allSettled([waiting.runInTurn(run, signal)]);
  expect(busy.mayClaim).toBe(true);
});

/** `waiting` has waited a second for its turn. `claim` answers whether `busy` may go on after that claim's work. */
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

test('a member keeps its turn for as long as it waited, so that many such messages share one wait', () => {
  const claim = afterWaiting();
  expect([400, 400, 400, 400].map((ms) => claim(true, ms))).toEqual([false, false, false, true]);
});

test('a member gives up its turn with the first claim that does not need it', () => {
  const claim = afterWaiting();
  expect([claim(true, 1), claim(false, 1), claim(true, 1)]).toEqual([false, true, true]);
});
