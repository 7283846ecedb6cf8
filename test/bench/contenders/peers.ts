import { EventEmitter } from 'node:events';
import { run, runMigrations, type WorkerEvents } from 'graphile-worker';
import { PgBoss } from 'pg-boss';
import { type Bench, payload, poolFor } from '../scenario.ts';
import { BATCH, type Drainer, loops } from './backlog.ts';
import { QUIET } from './graphile-job.ts';
import { NO_BACKGROUND_WORK } from './pg-boss-options.ts';

/** pg-boss with all its background work off. It keeps its connections between rounds, as Relaybox does. */
export async function startPgBoss(bench: Bench, connectionString: string, max: number): Promise<PgBoss> {
  const pool = { connectionString, max, idleTimeoutMillis: 0 };
  const boss = new PgBoss({ ...pool, ...NO_BACKGROUND_WORK });
  await boss.start();
  bench.defer(() => boss.stop({ graceful: false }));
  return boss;
}

/** Two loops of fetch and complete, on a table of its own. */
export async function pgBoss(bench: Bench): Promise<Drainer> {
  const url = await bench.database({ empty: true });
  const boss = await startPgBoss(bench, url, 3);
  const step = async () => {
    const ids = (await boss.fetch('orders', { batchSize: BATCH })).map(({ id }) => id);
    if (ids.length > 0) await boss.complete('orders', ids);
    return ids.length;
  };
  return {
    admin: poolFor(bench, url),
    async fill(messages) {
      await boss.deleteQueue('orders').catch(() => undefined);
      await boss.createQueue('orders', { partition: true });
      for (let left = messages; left > 0; left -= 5000)
        await boss.insert('orders', Array(Math.min(left, 5000)).fill({ data: payload }));
    },
    drain: () => loops(step, step),
  };
}

/** Its documented settings for throughput: a local queue of 500, 24 jobs at once, and batched completion. */
export async function graphileWorker(bench: Bench): Promise<Drainer> {
  const connectionString = await bench.database({ empty: true });
  const admin = poolFor(bench, connectionString);
  const options = { connectionString, ...QUIET };
  await runMigrations(options);
  let stopped: Promise<void> | undefined;
  bench.defer(() => stopped);
  return {
    admin,
    async fill(messages) {
      await stopped;
      await admin.query('TRUNCATE graphile_worker._private_jobs');
      await admin.query(
        `SELECT count(*) FROM graphile_worker.add_jobs(ARRAY(
           SELECT ('publish', $1::json, NULL, NULL, NULL, NULL, NULL, NULL)::graphile_worker.job_spec FROM generate_series(1, $2::int)))`,
        [payload, messages],
      );
    },
    // Its start-up and shutdown are not timed.
    async drain(messages, restartClock) {
      const { promise, resolve } = Promise.withResolvers<void>();
      let done = 0;
      const runner = await run({
        ...options,
        events: (new EventEmitter() as WorkerEvents).once('pool:create', () => restartClock?.()),
        concurrency: 24,
        taskList: { publish: () => (++done === messages ? resolve() : undefined) },
        preset: { worker: { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 } },
      });
      await promise;
      while (
        (await admin.query('SELECT FROM graphile_worker._private_jobs ORDER BY id DESC LIMIT 1')).rowCount
      );
      stopped = runner.stop();
      return done;
    },
  };
}
