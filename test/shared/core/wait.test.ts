import { runInNewContext } from 'node:vm';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { NotYet, RetryAfter, Throttled } from '../../../shared/core/errors.ts';
import { NOW, RETRY_AFTER } from '../../support/retry-after.ts';

beforeEach(() => {
  vi.setSystemTime(NOW);
  return () => vi.useRealTimers();
});

test.each([
  ['0', 1],
  [' 0.0 ', 1],
  ['0.5', 0.5],
  [0, 0],
])('NotYet reads %j as %d s, so that a header of 0 does not use up every wait at once', (given, seconds) => {
  expect(new NotYet(given, { maxTimes: 1 }).seconds).toBe(seconds);
});

describe.each([RetryAfter, Throttled])('$name', (Wait) => {
  test.each([
    ...RETRY_AFTER,
    [0, 0],
    ['0', 0],
    [0.25, 0.25],
    [999_999_999, 999_999_999],
    [NOW / 1000 + 30, 30],
    [NOW + 30_000, 30],
    [new Date(NOW + 30_000), 30],
    [runInNewContext(`new Date(${NOW + 30_000})`), 30],
    [new Date(Number.NaN), 60],
    [undefined, 60],
  ])('reads %j as %d s', (given, seconds) => {
    expect(new Wait(given)).toMatchObject({ seconds, message: expect.stringContaining(` ${seconds} s`) });
  });

  test.each([-1, Number.NaN, Infinity, true, {}])("refuses %o, which is the program's mistake", (given) => {
    expect(() => new Wait(given as number)).toThrow(RangeError);
  });
});
