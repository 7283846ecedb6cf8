import { EventEmitter } from 'node:events';
import { run, runMigrations, type WorkerEvents } from 'graphile-worker';
import type { Speed } from '../report.ts';
import { type Bench, payload, poolFor, speedOf, tidy, upTo } from '../scenario.ts';
import { checkEffects, createEffects, statementPerMessage } from './effects.ts';
import { createSeen, type Guarantee, graphilePool, graphileTask, QUIET } from './graphile-job.ts';
import { CONNECTIONS } from './handlers.ts';

/** Its documented settings for throughput: a local queue, and batched completion. */
const preset = { worker: { localQueue: { size: 500 }, completeJobBatchDelay: 50, failJobBatchDelay: 50 } };

/** A contender: graphile-worker with one job at a time in each slot, over the network. */
export async function graphileSpeed(
  bench: Bench,
  guarantee: Guarantee,
  messages: number,
): Promise<() => Promise<Speed>> {
  const url = await bench.database({ empty: true });
  const admin = poolFor(bench, url);
  await runMigrations({ connectionString: url, ...QUIET });
  await createEffects(admin);
  await createSeen(admin);
  const pgPool = graphilePool(bench.network.to(url), CONNECTIONS);
  bench.defer(() => pgPool.end());
  const orders = graphileTask(pgPool, guarantee, (query, { n }) => statementPerMessage(query, [n]));

  // The clock leaves out its start-up, and stops before it completes the last jobs.
  async function drain(count: number): Promise<Speed> {
    await admin.query(
      `SELECT count(*) FROM graphile_worker.add_jobs(ARRAY(
         SELECT ('orders', body, NULL, NULL, NULL, NULL, NULL, NULL)::graphile_worker.job_spec FROM json_array_elements($1) AS body))`,
      [JSON.stringify(upTo(count).map((n) => ({ ...payload, n })))],
    );
    await tidy(admin);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let left = count;
    const events = (new EventEmitter() as WorkerEvents)
      .on('job:error', ({ error }) => reject(error))
      .on('job:success', () => --left === 0 && resolve());
    const runner = await run({
      ...QUIET,
      pgPool,
      preset,
      events,
      concurrency: CONNECTIONS,
      taskList: { orders },
    });
    const speed = await speedOf(bench, count, () => promise).finally(() => runner.stop());
    await checkEffects(admin, upTo(count));
    return speed;
  }

  await drain(messages / 10);
  return () => drain(messages);
}
