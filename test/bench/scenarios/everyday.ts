import { availableParallelism } from 'node:os';
import { type Counts, ROUTES, usageOf } from '../../../scripts/cost/counts.ts';
import { inParallel } from '../../../shared/core/parallel.ts';
import type { Load } from '../everyday/measurements.ts';
import { inThread } from '../everyday/thread.ts';
import type { Bench, Scenario } from '../scenario.ts';

/** The longest that the median may take at 1 and at 10 a second, so that a slow median can't hide a slow tail. */
const P50_MS = {
  inboxHandler: { 1: 99, 10: 140 },
  sqsConsumer: { 1: 67, 10: 68 },
  'inbox.add': { 1: 35, 10: 36 },
} as const;

/** Messages that arrive at random, far below any limit. The clock is virtual, so measurements can run side by side. */
export const scenario: Scenario = async (bench) => {
  // Each load must last long enough to use up a throttle's first burst.
  const loads: Load[] = [
    [1, bench.size(1_000)],
    [10, bench.size(1_500)],
    [100, bench.size(2_000)],
  ];
  const usage = await inParallel(ROUTES, availableParallelism(), async (route) =>
    inThread('usage', await bench.database(), route, loads),
  );
  const counts = {
    sweepLogBytes: await inThread('sweepLogBytes', await bench.database()),
    usage: usage.flat(),
  };
  bench.count(counts);
  latencyLimits(bench, counts);
  const { invocations } = usageOf('inboxHandler', 100, counts);
  bench.limit('`inboxHandler` at 100 a second: invocations per message', invocations, 'at most', 1.4);
  await manyTypes(bench);
};

function latencyLimits(bench: Bench, counts: Counts): void {
  for (const route of ['inboxHandler', 'sqsConsumer', 'inbox.add'] as const) {
    for (const rate of [1, 10] as const) {
      const { p50Ms, p99Ms } = usageOf(route, rate, counts);
      bench.limit(`\`${route}\` at ${rate} a second: p99 against p50`, p99Ms / p50Ms, 'at most', 1.5);
      bench.limit(`\`${route}\` at ${rate} a second: p50, in ms`, p50Ms, 'at most', P50_MS[route][rate]);
    }
  }
}

async function manyTypes(bench: Bench): Promise<void> {
  const tripsWith = async (types: number) => inThread('handlerTrips', await bench.database(), types);
  const [one, forty] = await Promise.all([tripsWith(1), tripsWith(40)]);
  bench.record('types', {
    'A wake for one message, one type': [one.wake],
    'A wake for one message, forty types': [forty.wake],
    'An idle sweep, one type': [one.sweep],
    'An idle sweep, forty types': [forty.sweep],
  });
  bench.limit('Round trips of a wake with forty types, against one', forty.wake / one.wake, 'at most', 1.5);
  bench.limit(
    'Round trips of an idle sweep with forty types, against one',
    forty.sweep / one.sweep,
    'at most',
    0.6,
  );
}
