import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { machineMs, poissonMs } from '../arrival.ts';
import type { QuietWaitRow } from '../report.ts';
import { type Bench, chunks, median, payload, percentile, tidy, upTo } from '../scenario.ts';
import { CONNECTIONS, createEffects, type Numbered } from './effects.ts';
import { startHost } from './hosts.ts';
import type { TenantJob, TenantQueue } from './tenant-queues.ts';

const HOST_STARTS_WITHIN_MS = 60_000;

/** What every contender gets. */
export interface Load {
  readonly busyTenants: number;
  /** The jobs of all busy tenants. */
  readonly backlog: number;
  readonly handlerMs: number;
  readonly warmUpMs: number;
  readonly quietJobs: number;
  readonly quietPerSecond: number;
  readonly maxWaitMs: number;
}

/** Times quiet jobs while a host works on a backlog. The host is then ended, and the rest of the backlog never runs. */
export async function quietWaits(
  bench: Bench,
  queue: TenantQueue,
  load: Load,
): Promise<Pick<QuietWaitRow, 'p50Ms' | 'p95Ms' | 'perSecond'>> {
  const { busyTenants, backlog, handlerMs, maxWaitMs } = load;
  const job = (tenant: string, n: number): TenantJob => ({
    tenant,
    body: { ...payload, n, lengthMs: handlerMs },
  });
  await createEffects(queue.admin);
  for (const [tenant, numbers] of chunks(upTo(backlog), backlog / busyTenants).entries())
    await queue.commit(numbers.map((n) => job(`busy-${tenant}`, n)));
  await tidy(queue.admin);

  const startsMs = new Map<number, number>();
  const events = new EventEmitter().setMaxListeners(0);
  const stop = startHost(bench, queue.host, queue.environment, ({ n, atMs }) => {
    startsMs.set(n, atMs);
    events.emit('started');
    events.emit(`started ${n}`, atMs);
  });
  await once(events, 'started', { signal: AbortSignal.timeout(HOST_STARTS_WITHIN_MS) });
  await sleep(load.warmUpMs);

  // Each job has a tenant of its own. One tenant with all of them would not be quiet.
  async function waitOf(n: number): Promise<number> {
    const started = once(events, `started ${n}`);
    const committedMs = await queue.commit([job(`quiet-${n}`, n)]);
    const [startedMs] = await Promise.race([started, sleep(maxWaitMs, [Infinity], { ref: false })]);
    return Math.min(startedMs - committedMs, maxWaitMs);
  }
  const arrivals = poissonMs(load.quietPerSecond, load.quietJobs);
  const fromMs = machineMs();
  const waitsMs = await Promise.all(arrivals.map((atMs, n) => sleep(atMs).then(() => waitOf(backlog + n))));
  await stop();
  await checkStarted(queue.admin, startsMs);

  const busyMs = [...startsMs].filter(([n]) => n < backlog).map(([, atMs]) => atMs);
  assert(busyMs.length < backlog, 'The backlog ended before the last quiet job');
  const arrivingMs = Math.max(...arrivals);
  const meanwhile = busyMs.filter((atMs) => atMs >= fromMs && atMs < fromMs + arrivingMs);
  return {
    p50Ms: median(waitsMs),
    p95Ms: percentile(waitsMs, 95),
    perSecond: (meanwhile.length * 1000) / arrivingMs,
  };
}

/** Throws unless each job that started wrote one row, except those that the host's end cut off. */
async function checkStarted(admin: pg.Pool, startsMs: ReadonlyMap<number, number>): Promise<void> {
  const { rows } = await admin.query<Numbered>('SELECT n FROM effects');
  const written = new Set(rows.map(({ n }) => n));
  assert.equal(written.size, rows.length, 'A job wrote its row twice');
  const cutOff = [...startsMs.keys()].filter((n) => !written.has(n));
  assert(cutOff.length <= CONNECTIONS, `${cutOff.length} jobs started, and wrote no row`);
}
