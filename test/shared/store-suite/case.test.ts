import { describe, expect, it } from 'vitest';
import { until } from '../../../shared/store-suite/case.ts';
import { stopClock } from '../../support/clock.ts';

describe('a case that waits for a store', () => {
  it('goes on after the process has stalled for longer than its limit', async () => {
    const skip = stopClock();
    let reads = 0;
    const read = async () => {
      if (++reads === 1) skip(30_000);
      return reads === 5 && 'published';
    };
    await expect(until('all are published', read)).resolves.toBe('published');
  });

  it('gives up on a slow store that never gets there', async () => {
    const skip = stopClock();
    await expect(until('all are published', async () => void skip(30_000))).rejects.toThrow(
      'did not happen within 10000 ms: all are published',
    );
  });
});
