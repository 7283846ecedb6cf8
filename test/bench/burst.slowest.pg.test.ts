import { expect, onTestFinished, test } from 'vitest';
import { createMigratedDatabase } from '../support/migrated.ts';
import { inThread } from './everyday/thread.ts';

test('a backlog with one wake reaches every instance that its trigger allows', async () => {
  const { url, drop } = await createMigratedDatabase();
  onTestFinished(drop);
  const burst = { messages: 150, handlerMs: 500, maxConcurrency: 6, parallelism: 1 };
  const { instances, seconds, floorSeconds } = await inThread('burst', url, burst);
  expect(instances).toBe(6);
  expect(seconds).toBeGreaterThan(floorSeconds);
  expect(seconds).toBeLessThan(2 * floorSeconds);
});
