import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { PgBoss } from 'pg-boss';
import { CONNECTIONS, type Numbered, statementPerBatch } from '../../contenders/effects.ts';
import { NO_BACKGROUND_WORK } from '../../contenders/pg-boss-options.ts';
import { serve, timed } from './serve.ts';

/** Idle workers are woken this often, in place of their poll. */
const WAKE_MS = 20;

const batchSize = Number(process.env['BATCH_SIZE']);
const options = { transactional: true, batchSize, burstWhenBatchFull: true } as const;
const pool = { connectionString: process.env['DATABASE_URL'], max: CONNECTIONS + 1, idleTimeoutMillis: 0 };
const boss = new PgBoss({ ...pool, ...NO_BACKGROUND_WORK, schedule: true, cronMonitorIntervalSeconds: 45 });

async function untilPassEnds(): Promise<void> {
  await nextTurn();
  while (boss.isTimekeeping()) await sleep(1);
}

async function untilLastHandlerReturns(count: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let left = count;
  const workers: string[] = [];
  async function startWorker(): Promise<void> {
    const worker = await boss.work<Numbered, void, typeof options>('orders', options, async (jobs, tx) => {
      boss.notifyWorker(worker);
      const numbers = jobs.map(({ data }) => data.n);
      await statementPerBatch((text, values) => tx.executeSql(text, values), numbers);
      left -= jobs.length;
      if (left <= 0) resolve();
    });
    workers.push(worker);
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, startWorker));
  const waking = setInterval(() => {
    for (const worker of workers) boss.notifyWorker(worker);
  }, WAKE_MS);
  await promise;
  clearInterval(waking);
}

serve(async ({ count, makeOnly }) => {
  // A start is followed at once by a pass over the schedules. So the clock leaves out the wait for the next pass.
  await boss.start();
  await timed(() => (makeOnly ? untilPassEnds() : untilLastHandlerReturns(count)));
  await boss.offWork('orders', { wait: true });
  await boss.stop({ close: false });
});
