import { graphileSpeed } from '../contenders/graphile-workers.ts';
import { singleHandler } from '../contenders/handlers.ts';
import { benchInbox } from '../contenders/inbox.ts';
import { pgBossSpeed } from '../contenders/pg-boss-workers.ts';
import { relayboxSpeed } from '../contenders/relaybox-workers.ts';
import { GRAPHILE, GRAPHILE_TUNED, GRAPHILE_TWICE, PG_BOSS, SINGLE } from '../report.ts';
import type { Bench, Scenario } from '../scenario.ts';

/** One transaction per message, beside peers with the same guarantee and one without it. */
export const scenario: Scenario = async (bench) => {
  const count = bench.size(1_500);
  const rows = await bench.race(SINGLE, {
    '`inboxHandler`': await relayboxSpeed(bench, 'single', 'message', count),
    '`sqsConsumer`, 100 records an invocation': await relayboxSpeed(bench, 'consumer', 'message', count),
    [PG_BOSS]: await pgBossSpeed(bench, 1, 'message', count),
    [GRAPHILE]: await graphileSpeed(bench, 'once', count),
    [GRAPHILE_TUNED]: await graphileSpeed(bench, 'once, tuned', count),
    [GRAPHILE_TWICE]: await graphileSpeed(bench, 'can write twice', count),
  });
  bench.limit('Round trips per message of `inboxHandler`', rows['`inboxHandler`'].trips, 'at most', 2.15);
  bench.limit('Single messages, against pg-boss', rows[PG_BOSS].ratio, 'at least', 2.5);
  bench.limit('Single messages, against graphile-worker', rows[GRAPHILE].ratio, 'at least', 0.9);
  bench.limit(
    'CPU for a single message, against the tuned graphile-worker',
    rows[GRAPHILE_TUNED].cpuRatio,
    'at most',
    2.8,
  );
  await busyKeys(bench);
};

/** One long round, because the snapshot's cost grows with each message of a key. */
async function busyKeys(bench: Bench): Promise<void> {
  const contender = async ({ snapshot = false }) => {
    const { settings, rateOf, holdSnapshot } = await benchInbox(bench);
    if (snapshot) await holdSnapshot();
    return await rateOf(singleHandler({ settings }), bench.size(4_000), { keys: 10 });
  };
  const rates = await bench.compare(1, {
    '`inboxHandler`, ten busy keys': await contender({}),
    '`inboxHandler`, ten busy keys, held snapshot': await contender({ snapshot: true }),
  });
  bench.record('handling', rates);
}
