import { describe, expect, onTestFinished, test } from 'vitest';
import { ROUTES, type Route, usageOf } from '../../scripts/cost/counts.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import type { Load } from './everyday/measurements.ts';
import { inThread } from './everyday/thread.ts';

async function newDatabase(): Promise<string> {
  const { url, drop } = await createMigratedDatabase();
  onTestFinished(drop);
  return url;
}

async function measure(route: Route, load: Load) {
  const [usage] = await inThread('usage', await newDatabase(), route, [load]);
  return usage ?? expect.fail('Nothing was measured');
}

test.each(ROUTES)('a message to %s takes about what the cost estimate assumes', async (route) => {
  const measured = await measure(route, [1, 30]);
  for (const count of ['invocations', 'queueCalls', 'roundTrips', 'p50Ms'] as const) {
    const recorded = usageOf(route, 1)[count];
    const advice = `${count} has changed. Run npm run bench -- --docs`;
    expect(Math.abs(measured[count] / recorded - 1), advice).toBeLessThan(0.2);
  }
});

// An instance that meets another's lease reads its end on PostgreSQL's real clock. These runs have no such meeting.
describe('the figures are the same in every run', () => {
  test('for functions that overlap, and take no lease', async () => {
    const [one, other] = await Promise.all([1, 2].map(() => measure('by hand', [100, 40])));
    expect(one).toEqual(other);
  });

  test('for a handler with one instance', async () => {
    const burst = { messages: 100, handlerMs: 10, maxConcurrency: 1, parallelism: 4 };
    const [one, other] = await Promise.all(
      [1, 2].map(async () => inThread('burst', await newDatabase(), burst)),
    );
    expect(one).toEqual(other);
  });
});
