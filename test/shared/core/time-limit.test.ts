import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { giveUpAfter, untilDeadline, within } from '../../../shared/core/time-limit.ts';
import { LoopWatch } from '../../../shared/inbox/attempt/blocked-loop.ts';
import { errorWith } from '../../support/errors.ts';

test('a call that had no time to start is not blamed for the delay', () =>
  untilDeadline(Deadline.in(0), async () => {
    const silence = () => new Promise(() => {});
    await expect(within(1, silence)).rejects.toThrow(
      errorWith('RELAYBOX_DATABASE_UNAVAILABLE', /^The database/),
    );
    await expect(within(1, silence, 'Secrets Manager did not answer')).rejects.toThrow(
      errorWith('RELAYBOX_DATABASE_UNAVAILABLE', /^The invocation/),
    );
  }));

test.each([
  { lateMs: 0, deadlineMs: 60_000, extraMs: 0 },
  { lateMs: 400, deadlineMs: 60_000, extraMs: 400 },
  { lateMs: 20_000, deadlineMs: 60_000, extraMs: 1_000 },
  { lateMs: 20_000, deadlineMs: 22_800, extraMs: 300 },
  { lateMs: 20_000, deadlineMs: 10_000, extraMs: 0 },
])(
  'a timer that is $lateMs ms late waits $extraMs ms more, with a deadline at $deadlineMs ms',
  async ({ lateMs, deadlineMs, extraMs }) => {
    vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    onTestFinished(() => {
      now.mockRestore();
      vi.useRealTimers();
    });
    const giveUp = vi.fn();
    await untilDeadline(Deadline.in(deadlineMs), async () => {
      giveUpAfter(2_000, giveUp);
      now.mockReturnValue(2_000 + lateMs);
      vi.advanceTimersByTime(2_000);
      expect(giveUp).not.toHaveBeenCalled();
      const began = Date.now();
      vi.runAllTimers();
      await nextTurn();
      expect([Date.now() - began, giveUp.mock.calls.length]).toEqual([extraMs, 1]);
    });
  },
);

test("calls and jobs run where the global timers are a browser's, as in Jest with jsdom", async () => {
  const { signal } = new AbortController();
  for (const name of ['setImmediate', 'clearImmediate']) vi.stubGlobal(name, undefined);
  vi.stubGlobal('setInterval', () => 1);
  const watched = async () => {
    new LoopWatch(1, signal).end();
    return 'job';
  };
  const both = Promise.all([within(60_000, async () => 'call'), watched()]);
  expect(await both.finally(vi.unstubAllGlobals)).toEqual(['call', 'job']);
});
