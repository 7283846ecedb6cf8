import { statementPerBatch, statementPerMessage } from '../contenders/effects.ts';
import { BATCH_SIZE, batchHandler } from '../contenders/handlers.ts';
import { benchInbox } from '../contenders/inbox.ts';
import { pgBossSpeed } from '../contenders/pg-boss-workers.ts';
import { PG_BOSS } from '../report.ts';
import type { Scenario } from '../scenario.ts';

/** `inboxBatchHandler` beside pg-boss's transactional workers. Each backlog takes a few seconds. */
export const scenario: Scenario = async (bench) => {
  for (const [per, work, messages, goal] of [
    ['batch', statementPerBatch, bench.size(20_000), 1.3],
    ['message', statementPerMessage, bench.size(4_000), 0.95],
  ] as const) {
    const { settings, speedWith } = await benchInbox(bench);
    const how = `one statement per ${per}`;
    const rows = await bench.race(`Batches, ${how}`, {
      '`inboxBatchHandler`': await speedWith(batchHandler({ settings }, work), messages),
      [PG_BOSS]: await pgBossSpeed(bench, BATCH_SIZE, work, messages),
    });
    bench.goal(`Batch handler, ${how}, against pg-boss`, rows[PG_BOSS].ratio, 'at least', goal);
  }
};
