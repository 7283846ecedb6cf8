import { type Load, quietWaits } from '../contenders/quiet-tenants.ts';
import { relayboxTenantSpeed } from '../contenders/relaybox-workers.ts';
import {
  dbosQueue,
  graphileQueue,
  pgBossQueue,
  relayboxQueue,
  type TenantQueue,
} from '../contenders/tenant-queues.ts';
import { NO_TENANTS, WITH_TENANTS } from '../report.ts';
import { say } from '../run.ts';
import type { Bench, Scenario } from '../scenario.ts';

const PEERS = {
  'pg-boss, with groups': pgBossQueue,
  'graphile-worker, with named queues': graphileQueue,
  'DBOS, with a partitioned queue': dbosQueue,
};

/** How long a quiet tenant waits beside a backlog, and what the turns cost a backlog. */
export const scenario: Scenario = async (bench) => {
  await besideBusyTenants(bench, 1);
  await besideBusyTenants(bench, 80);
  await costOfTurns(bench, 'single', bench.size(1_000));
  await costOfTurns(bench, 'batch', bench.size(5_000));
};

async function besideBusyTenants(bench: Bench, busyTenants: number): Promise<void> {
  const load: Load = {
    busyTenants,
    backlog: bench.size(8_000),
    handlerMs: 20,
    warmUpMs: bench.size(1_000),
    quietJobs: bench.size(100),
    quietPerSecond: 10,
    maxWaitMs: bench.size(5_000),
  };
  async function medianWait(name: string, queue: TenantQueue): Promise<number> {
    const waits = await quietWaits(bench, queue, load);
    bench.quietWait({ busyTenants, name, maxWaitMs: load.maxWaitMs, ...waits });
    return waits.p50Ms;
  }

  const beside = busyTenants === 1 ? 'beside one busy tenant' : `beside ${busyTenants} busy tenants`;
  say(`  A quiet tenant's wait ${beside}`);
  const ours = {
    'by default': await medianWait('Relaybox', await relayboxQueue(bench, 'handler')),
    'with a cap': await medianWait(
      'Relaybox, with `maxPerTenant: 1`',
      await relayboxQueue(bench, 'handler, one slot for a tenant'),
    ),
  };
  const theirs: number[] = [];
  for (const [name, queueOf] of Object.entries(PEERS))
    theirs.push(await medianWait(name, await queueOf(bench)));
  for (const [how, waitMs] of Object.entries(ours)) {
    const name = `A quiet tenant's median wait ${beside}, ${how}, against the best peer`;
    bench.limit(name, waitMs / Math.min(...theirs), 'at most', 0.5);
  }
}

async function costOfTurns(bench: Bench, kind: keyof typeof WITH_TENANTS, count: number): Promise<void> {
  const work = WITH_TENANTS[kind];
  say(`  ${work}, in jobs a second`);
  const rows = await bench.race(work, {
    Relaybox: await relayboxTenantSpeed(bench, kind, 100, count),
    [NO_TENANTS]: await relayboxTenantSpeed(bench, kind, 0, count),
  });
  bench.limit(`${work}, against the same without tenants`, rows[NO_TENANTS].ratio, 'at least', 0.9);
}
