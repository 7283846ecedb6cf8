import { describe, expect, test } from 'vitest';
import { cron } from '../../../shared/schedule/index.ts';
import {
  clockChanges,
  nextTimeOf,
  QUARTER_MS,
  type Rule,
  rulesAround,
} from '../../faults/job-history/times.ts';

/** Asks for the next time at each quarter of an hour around a change. */
function expectTimes(rule: Rule, at: string): void {
  const moments = Array.from({ length: 24 }, (_, n) => Date.parse(at) + (n - 12) * QUARTER_MS);
  expect(
    moments.map((after) => cron(rule.pattern, rule.zone).next(new Date(after))),
    rule.pattern,
  ).toEqual(moments.map((after) => new Date(nextTimeOf(rule, after))));
}

describe.each(clockChanges)('when the clocks of $zone change at $at', (change) => {
  const { zone, at, affected } = change;

  test('a daily time runs at the jump or only once, and a pattern for every hour keeps its intervals', () => {
    for (const rule of rulesAround(change)) expectTimes(rule, at);
  });

  test('a time that comes twice a day runs at the jump or only once', () => {
    expectTimes({ zone, pattern: `${affected},12 * * *` }, at);
  });
});
