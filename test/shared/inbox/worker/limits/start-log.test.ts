import { expect, test } from 'vitest';
import { StartLog } from '../../../../../shared/inbox/worker/limits/start-log.ts';

test.each([
  { max: 14, perSeconds: 1 },
  { max: 1_000, perSeconds: 1 },
  { max: 100, perSeconds: 3_600 },
])('a backlog gets close to $max per $perSeconds s, never more, and the log stays short', (rate) => {
  const windowMs = rate.perSeconds * 1000;
  const starts: number[] = [];
  let text: string | null = null;
  for (let nowMs = 0; nowMs < 10 * windowMs;) {
    const log: StartLog = new StartLog({ log: text, nowMs }, rate);
    const count = log.reserve('a', 4, 5_000);
    log.reserve('a', 0, 0);
    for (let n = 0; n < count; n++) log.record(nowMs);
    starts.push(...Array(count).fill(nowMs));
    text = log.text();
    expect(text.length).toBeLessThan(1_500);
    nowMs += Math.max(2, log.waitMs());
  }
  expect(starts.length).toBeGreaterThanOrEqual(0.97 * 10 * rate.max);
  expect(starts.filter((at, n) => at - (starts[n - rate.max] ?? -Infinity) < windowMs)).toEqual([]);
});

test('an abandoned reservation counts for a window after its end', () => {
  const rate = { max: 2, perSeconds: 10 };
  const first = new StartLog({ log: null, nowMs: 0 }, rate);
  expect(first.reserve('dead', 5, 5_000)).toBe(2);
  const freeAt = (nowMs: number) => new StartLog({ log: first.text(), nowMs }, rate).reserve('other', 5, 0);
  expect([freeAt(14_999), freeAt(15_000)]).toEqual([0, 2]);
});

test('an abandoned option keeps its starts free until its end, and counts no longer', () => {
  const rate = { max: 2, perSeconds: 86_400 };
  const first = new StartLog({ log: null, nowMs: 0 }, rate);
  expect(first.option('dead', 5, 5_000)).toBe(2);
  const freeAt = (nowMs: number) => new StartLog({ log: first.text(), nowMs }, rate).reserve('other', 5, 0);
  expect([first.waitMs(), freeAt(4_999), freeAt(5_000)]).toEqual([5_000, 0, 2]);
});

test.each(['', 'text', '{"entries":7}'])('the unreadable log %j starts again', (log) => {
  expect(new StartLog({ log, nowMs: 0 }, { max: 1, perSeconds: 1 }).reserve('a', 1, 0)).toBe(1);
});
