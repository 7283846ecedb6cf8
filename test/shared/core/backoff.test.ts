import { expect, test } from 'vitest';
import { backoffSeconds } from '../../../shared/core/backoff.ts';
import { laneSettings } from '../../../shared/inbox/worker/options.ts';

test('a first wait of zero stays zero after any number of failures', () => {
  expect(backoffSeconds(2_000, { firstSeconds: 0, factor: 2, maxSeconds: 300 })).toBe(0);
});

test.each([
  [{ firstSeconds: 3_600 }, 3_600],
  [{ firstSeconds: 60, maxSeconds: undefined }, 60],
  [{ maxSeconds: 2 }, 2],
])('the retry option %j waits %i s at first', (retry, seconds) => {
  expect(backoffSeconds(1, laneSettings({}, { retry }).retry, () => 0)).toBe(seconds);
});
