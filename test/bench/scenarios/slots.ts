import { setTimeout as sleep } from 'node:timers/promises';
import { statementPerMessage } from '../contenders/effects.ts';
import { singleHandler } from '../contenders/handlers.ts';
import { benchInbox } from '../contenders/inbox.ts';
import { type Scenario, upTo } from '../scenario.ts';

const SLOTS = 8;
const lengthMs = (n: number) => (n % 50 === 7 ? 1_000 : 20);

/** Handlers of uneven length. Only their planned time counts as busy, so a late timer can't improve the share. */
export const scenario: Scenario = async (bench) => {
  const count = bench.size(5_000);
  const { settings, drain } = await benchInbox(bench, { direct: true });
  const handler = singleHandler({ settings, parallelism: SLOTS }, (query, numbers) =>
    Promise.all([statementPerMessage(query, numbers), ...numbers.map((n) => sleep(lengthMs(n)))]),
  );
  const tookMs = (count * 1000) / (await drain(handler, count));
  const busyMs = upTo(count).reduce((sum, n) => sum + lengthMs(n), 0);
  bench.limit(
    'Share of time that eight slots are busy, if one message in fifty takes 1 s and the others 20 ms (no network)',
    busyMs / (SLOTS * tookMs),
    'at least',
    0.8,
  );
};
