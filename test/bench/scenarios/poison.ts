import { statementPerBatch } from '../contenders/effects.ts';
import { batchHandler } from '../contenders/handlers.ts';
import { benchInbox } from '../contenders/inbox.ts';
import { ratio, type Scenario } from '../scenario.ts';

/** A batch that holds a poison message does its work and then throws, without saying which message was at fault. */
export const scenario: Scenario = async (bench) => {
  const contender = async (fails: (n: number) => boolean) => {
    const { settings, rateOf } = await benchInbox(bench);
    // No retry falls into a later round. A neighbour that was charged an attempt shows as a missing effect.
    const retry = { firstSeconds: 3_600 };
    const handler = batchHandler({ settings, retry }, async (query, numbers) => {
      await statementPerBatch(query, numbers);
      if (numbers.some(fails)) throw new Error('Poison');
    });
    return await rateOf(handler, bench.size(10_000), { fails });
  };
  const { none, poison } = await bench.compare(5, {
    none: await contender(() => false),
    poison: await contender((n) => n % 1_000 === 321),
  });
  bench.limit(
    'Batch handler with one poison message in 1,000, against none',
    ratio(poison, none),
    'at least',
    0.5,
  );
};
