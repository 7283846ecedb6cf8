import { beforeEach, describe, expect, test, vi } from 'vitest';
import { readWake, wakeBody, wakeTypes } from '../../../shared/publish/waker.ts';
import { hang, stopClock } from '../../support/clock.ts';
import { createWaker } from '../../support/waker.ts';

let skip: (ms: number) => void;
beforeEach(() => {
  skip = stopClock();
});

function recorder(send: () => Promise<void> = async () => undefined) {
  const sent: { hops: number; delay: number }[] = [];
  const waker = createWaker(
    async (body, delay) => {
      sent.push({ hops: readWake(body)?.wakeHops ?? Number.NaN, delay });
      await send();
    },
    { timeoutMs: 40 },
  );
  return { sent, waker };
}

/** A waker that has spent its credit, on a queue that behaves as `send` from then on. */
async function exhausted(send: () => Promise<void> = async () => undefined) {
  let spent = false;
  const { sent, waker } = recorder(async () => (spent ? await send() : undefined));
  for (let n = 0; n < 20; n++) await waker.wake();
  expect(sent.splice(0)).toEqual(Array(20).fill({ hops: 0, delay: 0 }));
  spent = true;
  return { sent, waker, delays: () => sent.map(({ delay }) => delay) };
}

describe('wakes are throttled, and every commit has one that arrives after it', () => {
  test('twenty go at once, one more goes delayed by a second, and the rest share it', async () => {
    const { waker, delays } = await exhausted();
    for (let n = 0; n < 50; n++) await waker.wake();
    expect(delays()).toEqual([1]);
  });

  test.each([
    [1_000, 13],
    [3_600_000, 20],
  ])('%i ms earn %i more', async (ms, earned) => {
    const { waker, delays } = await exhausted();
    skip(ms);
    for (let n = 0; n < 50; n++) await waker.wake();
    expect(delays()).toEqual([...Array(earned).fill(0), 1]);
  });

  test('ten commits a second never wait, even in pairs', async () => {
    const { sent, waker } = recorder();
    for (let n = 0; n < 1_000; n++) {
      await waker.wake();
      skip(n % 2 === 0 ? 1 : 199);
    }
    expect(sent).toEqual(Array(1_000).fill({ hops: 0, delay: 0 }));
  });

  test.each([
    ['runs on', 0],
    ['is set back', -3_600_000],
  ])('a busy process sends 15 a second at most, while the wall clock %s', async (_, jumpMs) => {
    const arrivals: number[] = [];
    const waker = createWaker(async (_body, delay) => void arrivals.push(performance.now() + delay * 1000));
    for (let n = 0; n < 2_000; n++) {
      if (n % 300 === 0) vi.setSystemTime(Date.now() + jumpMs);
      await waker.wake();
      expect(Math.max(...arrivals)).toBeGreaterThanOrEqual(performance.now());
      skip(5);
    }
    expect(arrivals.length).toBeGreaterThan(13 * 10);
    expect(arrivals.length).toBeLessThanOrEqual(20 + 15 * 10);
  });

  test('a trailing wake from before a freeze is not shared after it', async () => {
    const { waker, delays } = await exhausted();
    await waker.wake();
    vi.setSystemTime(Date.now() + 1_000);
    for (let n = 0; n < 20; n++) await waker.wake();
    expect(delays().filter(Boolean)).toEqual([1, 1]);
  });

  test('a failed trailing wake does not suppress later ones', async () => {
    const { waker, delays } = await exhausted(() => Promise.reject(new Error('no queue')));
    await waker.wake();
    await waker.wake();
    expect(delays()).toEqual([1, 1]);
  });

  test('if a slow trailing wake fails, those who shared it send one more between them', async () => {
    const slow = Promise.withResolvers<void>();
    const { waker, delays } = await exhausted(() => slow.promise);
    const waking = Promise.all([waker.wake(), waker.wake(), waker.wake(), waker.wake()]);
    expect(delays()).toEqual([1]);
    slow.reject(new Error('no queue'));
    await waking;
    expect(delays()).toEqual([1, 1]);
  });

  test('a trailing wake that hangs keeps its callers no longer than their limit', async () => {
    const { waker } = await exhausted(hang);
    const waking = Promise.all([waker.wake(), waker.wake()]);
    skip(40);
    await expect(waking).resolves.toHaveLength(2);
  });

  test('fresh work is not covered by a wake that is near its hop limit', async () => {
    const { sent, waker } = await exhausted();
    await waker.wake(7);
    await waker.wake(7);
    await waker.wake(0);
    expect(sent).toEqual([
      { hops: 7, delay: 1 },
      { hops: 0, delay: 1 },
    ]);
  });
});

test('a chain without progress goes on at once only once, so a brief lock cannot take it to its limit', async () => {
  const { sent, waker } = recorder();
  for (let wakeHops = 1; wakeHops <= 4; wakeHops++) {
    await waker.wake(wakeHops);
    skip(30 + (sent.at(-1)?.delay ?? 0) * 1000);
  }
  await waker.wake();
  expect(sent.map(({ delay }) => delay)).toEqual([0, 1, 1, 1, 0]);
});

describe('in a backlog', () => {
  /** A waker that has sent the first twenty wakes of a backlog, and whose credit is full again. */
  async function behind(send: () => Promise<void> = async () => undefined) {
    const { sent, waker } = recorder(send);
    for (let n = 0; n < 20; n++) {
      await waker.wakeInBacklog(['invoice']);
      skip(100);
    }
    expect(sent.splice(0)).toEqual(Array(20).fill({ hops: 0, delay: 0 }));
    return { waker, delays: () => sent.map(({ delay }) => delay) };
  }

  test('every commit has a wake that arrives within a second after it', async () => {
    const arrivals: number[] = [];
    const waker = createWaker(async (_body, delay) => void arrivals.push(performance.now() + delay * 1000));
    for (let n = 0; n < 500; n++) {
      if (n % 70 === 0) vi.setSystemTime(Date.now() - 3_600_000);
      await waker.wakeInBacklog(['invoice']);
      const waitMs = Math.max(...arrivals) - performance.now();
      expect(waitMs).toBeGreaterThanOrEqual(0);
      expect(waitMs).toBeLessThanOrEqual(1_000);
      skip(100);
    }
    expect(arrivals).toHaveLength(20 + 480 / 8);
  });

  test('the first twenty wakes go at once, however busy the queue was before', async () => {
    const { sent, waker } = recorder();
    for (let n = 0; n < 50; n++) {
      await (n < 30 ? waker.wake() : waker.wakeInBacklog(['invoice']));
      skip(100);
    }
    expect(sent).toEqual(Array(50).fill({ hops: 0, delay: 0 }));
  });

  test.each([
    ['a pause', () => skip(800)],
    ['a freeze', () => vi.setSystemTime(Date.now() + 800)],
  ])('wakes go at once again after %s', async (_, wait) => {
    const { waker, delays } = await behind();
    await waker.wakeInBacklog(['invoice']);
    wait();
    await waker.wakeInBacklog(['invoice']);
    expect(delays()).toEqual([1, 0]);
  });

  test('a wake that has failed is not shared', async () => {
    const { waker, delays } = await behind(() => Promise.reject(new Error('no queue')));
    await waker.wakeInBacklog(['invoice']);
    await waker.wakeInBacklog(['invoice']);
    expect(delays()).toEqual([1, 1]);
  });
});

describe('a wake is a hint', () => {
  test('it never rejects, and costs its caller no more than its limit', async () => {
    const waking = recorder(hang).waker.wake();
    skip(40);
    await waking;
    const throwing = createWaker(() => {
      throw new Error('at once');
    });
    await expect(throwing.wake()).resolves.toBe(undefined);
  });

  test('a retry that is due soon gets a delayed wake', async () => {
    const { sent, waker } = recorder();
    await waker.wakeIn(4.2);
    await waker.wakeIn(900);
    await waker.wakeIn(Number.NaN);
    expect(sent.map(({ delay }) => delay)).toEqual([5, 900]);
  });

  test('a longer wait becomes a chain of wakes, into which the chains of later runs merge', async () => {
    using now = vi.spyOn(Date, 'now').mockReturnValue(0);
    const delays: number[] = [];
    const queue: { at: number; body: string }[] = [];
    const send = async (body: string, seconds: number) => {
      delays.push(seconds);
      queue.push({ at: Date.now() + seconds * 1000, body });
    };
    for (const seconds of [0, 60, 120]) {
      now.mockReturnValue(seconds * 1000);
      await createWaker(send).wakeIn(3_000 - seconds);
    }
    const worker = createWaker(send);
    for (const { at, body } of queue) {
      now.mockReturnValue(at);
      const dueAt = readWake(body)?.dueAt;
      if (dueAt) await worker.passOn(dueAt);
    }
    expect(delays).toEqual([300, 240, 180, 900, 900, 900]);
    expect(queue.at(-1)).toEqual({ at: 3_000_000, body: wakeBody(0) });
  });

  test('runs that end at different moments share the wake for one due time', async () => {
    const { sent, waker } = recorder();
    for (let ms = 4_500; ms > 0; ms -= 370) {
      await waker.wakeIn(ms / 1000);
      skip(370);
    }
    expect(sent).toHaveLength(1);
  });

  test('two wakes for the same time become one', async () => {
    const { sent, waker } = recorder();
    await waker.wakeIn(30);
    await waker.wakeIn(30);
    await waker.wakeIn(29.6);
    await waker.wakeIn(10);
    expect(sent.map(({ delay }) => delay)).toEqual([30, 10]);
  });

  test('chains at the hop limit merge into one, which goes on', async () => {
    const { sent, waker } = recorder();
    await waker.wakeIn(30);
    for (let second = 0; second < 12; second++) {
      await waker.wakeIn(5, 8);
      skip(1000);
    }
    expect(sent.map(({ delay }) => delay)).toEqual([30, 5, 5, 5]);
  });

  test('what is due already is a wake for now', async () => {
    const { sent, waker } = recorder();
    await waker.wakeIn(-3);
    expect(sent.map(({ delay }) => delay)).toEqual([0]);
  });

  test('types are woken once each, and one without a queue is left out', async () => {
    const orders = recorder();
    await wakeTypes(new Map([['order.placed', orders.waker]]), ['order.placed', 'order.placed', 'other']);
    expect(orders.sent).toHaveLength(1);
  });

  test("a wake's body carries the hop count, an empty object means zero, and anything else is not a wake", () => {
    expect(readWake(wakeBody(3))).toEqual({ wakeHops: 3 });
    for (const body of ['{}', '{"wakeHops":"3"}', '{"wakeHops":-1}', '{"wakeHops":1.5}']) {
      expect(readWake(body)).toEqual({ wakeHops: 0 });
    }
    for (const body of [
      '',
      'no JSON',
      'null',
      '[]',
      '5',
      '{"orderId":"42"}',
      '{"wakeHops":1,"id":2}',
      '{"dueAt":5}',
    ]) {
      expect(readWake(body)).toBeUndefined();
    }
  });
});
