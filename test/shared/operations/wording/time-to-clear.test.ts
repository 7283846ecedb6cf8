import { expect, it } from 'vitest';
import { timeToClear } from '../../../../shared/operations/wording/time-to-clear.ts';

const at = (minute: number) => new Date(minute * 60_000).toISOString();

/** One backlog a minute, while `processed` messages a minute succeed. */
function secondsFor(backlogs: readonly (number | null)[], processed: number | null) {
  const rest = { failed: 0, retrying: 0, waitMs: null, runMs: null, waiting: null };
  const points = backlogs.map((backlog, minute) => ({ at: at(minute), backlog, processed, ...rest }));
  return timeToClear({ now: at(backlogs.length), stepSeconds: 60 }, points)?.seconds;
}

it('goes by the pace of the last three falls', () => {
  expect(secondsFor([0, 9000, 900, 800, 700, 600], 100)).toBe(360);
  expect(secondsFor([900, null, 800, null, 700, null, 600, null], 50)).toBe(720);
});

it.each([
  ['after only two falls', [800, 700, 600], 100],
  ['at a standstill', [900, 800, 700, 600, 600], 100],
  ['after a rise', [900, 700, 710, 600], 100],
  ['from a sample at the cap', [100_000, 99_900, 99_800, 99_700], 100],
  ['while every message fails', [900, 800, 700, 600], 0],
  ['while half of them fail', [900, 800, 700, 600], 50],
  ['after a bulk discard', [9000, 8900, 700, 600], 100],
  ['if processed messages are not counted', [900, 800, 700, 600], null],
  ['once maintain has stopped', [900, 800, 700, 600, null, null, null], 100],
  ['for a backlog that is gone', [300, 200, 100, 0], 100],
])('promises nothing %s', (_, backlogs, processed) => {
  expect(secondsFor(backlogs, processed)).toBeUndefined();
});
