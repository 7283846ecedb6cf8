// The times in test/simulation/README.md, with the default settings. They span minutes, so the clock is simulated and the
// store is the in-memory one. test/faults/relay.fast.db.test.ts has the same situations on a real database.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { silent } from '../../../shared/core/telemetry.ts';
import type { OutgoingMessage } from '../../../shared/message/message.ts';
import { runRelay } from '../../../shared/outbox/relay.ts';
import { relayDefaults } from '../../../shared/outbox/relay-options.ts';
import type { Publisher } from '../../../shared/publish/publisher.ts';
import { memoryOutbox } from '../../../shared/store-suite/index.ts';
import { outboxRow } from '../../../shared/store-suite/outbox/harness.ts';

beforeEach(
  () =>
    void vi.useFakeTimers({ loopLimit: 1e6, toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] }),
);
afterEach(() => void vi.useRealTimers());

const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const times = (count: number, payload: 'poison' | 'good'): string[] => Array(count).fill(payload);

/** Invokes a relay as its wakes would. Returns the seconds until the last good message has arrived. */
async function secondsToDeliver(
  payloads: readonly string[],
  how: string,
  later: readonly string[] = [],
): Promise<number> {
  const { store } = await memoryOutbox();
  let [left, lastArrival] = [0, 0];
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1e6, ordered: false },
    prepare: (entry) => ({ entry, bytes: 100 }),
    async send(entries) {
      const poisoned = entries.some(({ payload }) => payload === 'poison');
      await wait(poisoned && how === 'time out' ? 11_000 : 20);
      if (poisoned && how !== 'fail their entry') throw new Error('500');
      return entries.map(({ payload }) => {
        if (payload === 'poison') return { kind: 'unavailable', reason: 'InternalError' };
        [left, lastArrival] = [left - 1, performance.now()];
        return { kind: 'published' };
      });
    },
    classify: () => ({ kind: 'unavailable', reason: '500' }),
  };
  const context = {
    store,
    destinations: new Map([['orders', publisher]]),
    signal: new AbortController().signal,
    telemetry: silent,
    options: relayDefaults,
  };
  async function phase(added: readonly string[]): Promise<number> {
    await store.add(added.map((payload, n) => outboxRow({ payload, id: `${payload} ${n}` })));
    const [started, good] = [performance.now(), added.filter((payload) => payload === 'good').length];
    for (left = good; (left > 0 || good === 0) && performance.now() - started < 3_600_000;) {
      const { workLeft, nextDueSeconds = 60 } = await runRelay({ ...context, deadline: Deadline.in(58_000) });
      await wait(50 + (workLeft ? 0 : 1000 * Math.ceil(Math.max(0, nextDueSeconds))));
    }
    return left > 0 ? Number.POSITIVE_INFINITY : (lastArrival - started) / 1000;
  }
  const running = phase(payloads).then((seconds) => (later.length > 0 ? phase(later) : seconds));
  await vi.runAllTimersAsync();
  return running;
}

const [poison, good] = [times(200, 'poison'), times(200, 'good')];

describe.each([
  { how: 'fail their call', seconds: 15, between: 30 },
  { how: 'fail their entry', seconds: 15, between: 30 },
  { how: 'time out', seconds: 120, between: 180 },
])('with poison messages that $how', ({ how, seconds, between }) => {
  it.each([
    ['behind 200 of them', [...poison, ...good]],
    ['behind 1,000 of them', [...times(1_000, 'poison'), ...good]],
    ['in front of 200 of them', [...good, ...poison]],
    ['taking turns with 200 of them', poison.flatMap((each) => ['good', each])],
  ])(`200 good ones %s arrive within ${seconds} s`, async (_, payloads) => {
    expect(await secondsToDeliver(payloads, how)).toBeLessThan(seconds);
  });

  it.each([
    [200, 200, between],
    [2_000, 2_000, between],
    [500, 100, 15 * 60],
  ])('200 good ones between %i and %i of them arrive within %i s', async (before, after, limit) => {
    // The bound must hold without luck: every random probe meets poison, and no wait is shortened.
    using _ = vi.spyOn(Math, 'random').mockReturnValue(1e-9);
    const payloads = [...times(before, 'poison'), ...good, ...times(after, 'poison')];
    expect(await secondsToDeliver(payloads, how)).toBeLessThan(limit);
  });

  it('a good one that is added after an hour of poison arrives within two probes', async () => {
    expect(await secondsToDeliver(poison, how, ['good'])).toBeLessThan(120);
  });
});

it('a call in which only some entries fail gets the good ones out without waiting for a probe', async () => {
  const payloads = poison.flatMap((each) => ['good', each]);
  expect(await secondsToDeliver(payloads, 'fail their entry')).toBeLessThan(1);
});
