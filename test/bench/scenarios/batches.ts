import { BATCH_SIZE } from '../contenders/effects.ts';
import { graphileSpeed } from '../contenders/graphile-workers.ts';
import { pgBossSpeed } from '../contenders/pg-boss-workers.ts';
import { relayboxSpeed } from '../contenders/relaybox-workers.ts';
import { BATCHES, GRAPHILE_TUNED, PG_BOSS } from '../report.ts';
import type { Scenario } from '../scenario.ts';

/** `inboxBatchHandler` beside pg-boss's transactional workers. Each backlog takes a few seconds. */
export const scenario: Scenario = async (bench) => {
  for (const [per, messages, limit] of [
    ['batch', bench.size(20_000), 1.3],
    ['message', bench.size(4_000), 0.85],
  ] as const) {
    const rows = await bench.race(BATCHES[per], {
      '`inboxBatchHandler`': await relayboxSpeed(bench, 'batch', per, messages),
      [PG_BOSS]: await pgBossSpeed(bench, BATCH_SIZE, per, messages),
      // graphile-worker gives a task one job, so it can only join where each message has its own statement.
      ...(per === 'message' && { [GRAPHILE_TUNED]: await graphileSpeed(bench, 'once, tuned', messages) }),
    });
    const name = `Batch handler, one statement per ${per}, against pg-boss`;
    bench.limit(name, rows[PG_BOSS].ratio, 'at least', limit);
  }
};
