import type { Speed } from '../report.ts';
import { type Bench, chunks, payload, poolFor, speedOf, tidy, upTo } from '../scenario.ts';
import { checkEffects, createEffects, type Numbered, type Work } from './effects.ts';
import { CONNECTIONS } from './handlers.ts';
import { startPgBoss } from './peers.ts';

/** A contender: pg-boss's transactional workers, over the network. */
export async function pgBossSpeed(
  bench: Bench,
  batchSize: number,
  work: Work,
  messages: number,
): Promise<() => Promise<Speed>> {
  const options = {
    transactional: true,
    batchSize,
    burstWhenBatchFull: true,
    pollingIntervalSeconds: 0.5,
  } as const;
  const url = await bench.database({ empty: true });
  const admin = poolFor(bench, url);
  await createEffects(admin);
  // Relaybox's pool has one spare connection too.
  const boss = await startPgBoss(bench, bench.network.to(url), CONNECTIONS + 1);
  await boss.createQueue('orders', { partition: true });

  // The clock stops before the last batch's completion and COMMIT. Relaybox's runs until its invocation returns.
  function untilLastHandlerReturns(count: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let left = count;
    boss.removeAllListeners('error').on('error', reject);
    async function startWorker(): Promise<void> {
      const worker = await boss.work<Numbered, void, typeof options>('orders', options, async (jobs, tx) => {
        // It ignores `burstWhenBatchFull` for single jobs, and would wait for its next poll after each.
        if (batchSize === 1) boss.notifyWorker(worker);
        const numbers = jobs.map(({ data }) => data.n);
        await work((text, values) => tx.executeSql(text, values), numbers).catch(reject);
        left -= jobs.length;
        if (left <= 0) resolve();
      });
    }
    Promise.all(upTo(CONNECTIONS).map(startWorker)).catch(reject);
    return promise;
  }

  async function drain(count: number): Promise<Speed> {
    const jobs = upTo(count).map((n) => ({ data: { ...payload, n } }));
    for (const some of chunks(jobs, 2_000)) await boss.insert('orders', some);
    await tidy(admin);
    const speed = await speedOf(bench, count, () => untilLastHandlerReturns(count));
    await boss.offWork('orders', { wait: true });
    await checkEffects(admin, upTo(count));
    return speed;
  }

  await drain(messages / 10);
  return () => drain(messages);
}
