import { bundled } from '../contenders/child.ts';
import { checkEffects } from '../contenders/effects.ts';
import { benchInbox } from '../contenders/inbox.ts';
import { ratio, type Scenario, upTo } from '../scenario.ts';

/** A batch handler's memory must not grow with its backlog. */
export const scenario: Scenario = async (bench) => {
  const { peakMegabytes } = await bundled(bench, 'test/bench/programs/batch-handler.ts');
  const contender = async (count: number) => {
    const { admin, environment, fill } = await benchInbox(bench);
    return async () => {
      await fill(count);
      const peak = await peakMegabytes(environment);
      await checkEffects(admin, upTo(count));
      return peak;
    };
  };
  const { small, large } = await bench.compare(3, {
    small: await contender(bench.size(6_000)),
    large: await contender(bench.size(60_000)),
  });
  bench.limit("A batch handler's peak memory at ten times the backlog", ratio(large, small), 'at most', 1.3);
  bench.record('costs', { 'Peak memory of a batch handler': large }, 'MB');
};
