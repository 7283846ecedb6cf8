import { expect, test } from 'vitest';
import { timesAround } from '../../../../shared/inbox/schedules/schedule.ts';

test('the times around a moment are those that a walk finds, for any gaps', () => {
  const all = Array.from({ length: 60 }, (_, n) => n ** 3 + 7 * (n % 5) + 1).sort((a, b) => a - b);
  const firstAfter = (after: number) => all.find((time) => time > after);
  const schedule = {
    next: (after: Date) => (firstAfter(+after) ? new Date(Number(firstAfter(+after))) : undefined),
  };
  for (const after of [0, 9, 1_000])
    for (const now of [1_000, ...all.flatMap((time) => [time - 1, time, time + 1])].filter(
      (at) => at >= after,
    ))
      expect(timesAround(schedule, after, now)).toEqual({
        due: all.findLast((time) => time > after && time <= now),
        next: firstAfter(now) ?? Infinity,
      });
});

test('a schedule that counts from its last time keeps its rhythm through an outage', () => {
  const next = (after: Date) => new Date(+after + 1_000);
  expect(timesAround({ next }, 7, 987_654)).toEqual({ due: 987_007, next: 988_007 });
});

test("a year's missed minutes take few calls", () => {
  let calls = 0;
  function next(after: Date): Date {
    calls++;
    return new Date((Math.floor(+after / 60_000) + 1) * 60_000);
  }
  const year = 365 * 86_400_000;
  expect(timesAround({ next }, 0, year + 5)).toEqual({ due: year, next: year + 60_000 });
  expect(calls).toBeLessThan(50);
});

test.each([(after: Date) => after, () => new Date(Number.NaN), () => 5, () => new Date(8e15)])(
  'a time that no schedule can wait for is an error: %s',
  (next) => {
    expect(() => timesAround({ next } as never, 0, 10)).toThrow('must return a Date that is later');
  },
);
