import { BATCH_SIZE } from '../contenders/effects.ts';
import { pgBossSpeed } from '../contenders/pg-boss-workers.ts';
import { relayboxSpeed } from '../contenders/relaybox-workers.ts';
import { PG_BOSS } from '../report.ts';
import type { Scenario } from '../scenario.ts';

/** `inboxBatchHandler` beside pg-boss's transactional workers. Each backlog takes a few seconds. */
export const scenario: Scenario = async (bench) => {
  for (const [per, messages, limit] of [
    ['batch', bench.size(20_000), 1.3],
    ['message', bench.size(4_000), 0.85],
  ] as const) {
    const how = `one statement per ${per}`;
    const rows = await bench.race(`Batches, ${how}`, {
      '`inboxBatchHandler`': await relayboxSpeed(bench, 'batch', per, messages),
      [PG_BOSS]: await pgBossSpeed(bench, BATCH_SIZE, per, messages),
    });
    bench.limit(`Batch handler, ${how}, against pg-boss`, rows[PG_BOSS].ratio, 'at least', limit);
  }
};
