import { existsSync, readFileSync } from 'node:fs';
import type pg from 'pg';
import { hasPgBouncer, pgBouncerVersion, startPlainPgBouncer } from '../../deploy/pgbouncer.ts';
import {
  clientOf,
  type StartWoken,
  wokenGraphile,
  wokenHandler,
  wokenPgBoss,
  wokenRelay,
} from '../contenders/wakes.ts';
import { GRAPHILE_TUNED, PG_BOSS } from '../report.ts';
import { say } from '../run.ts';
import { type Bench, median, poolFor, ratio, type Scenario, upTo } from '../scenario.ts';

const ROUNDS = 15;
const WAKES = 10;

const WORKERS: Readonly<Record<string, StartWoken>> = {
  "Relaybox's relay": wokenRelay,
  "Relaybox's handler": wokenHandler,
  [PG_BOSS]: wokenPgBoss,
  [GRAPHILE_TUNED]: wokenGraphile,
};

interface Route {
  readonly name: string;
  readonly keepsPlans: boolean;
  /** The URL that reaches a database on this route. */
  to(url: string): Promise<string>;
}

/** The server's CPU time for a wake with one message, with and without a pooler. */
export const scenario: Scenario = async (bench) => {
  if (!existsSync('/proc/self/schedstat'))
    return say("  Skipped: the server's CPU time is read from Linux's /proc.");
  const routes = routesOf(bench);
  const contenders: Record<string, () => Promise<number>> = {};
  for (const [worker, start] of Object.entries(WORKERS)) {
    for (const route of routes) contenders[`${worker}: ${route.name}`] = await warm(bench, start, route);
  }
  const samples = await bench.compare(ROUNDS, contenders);
  for (const { name: route } of routes) {
    for (const worker of Object.keys(WORKERS)) {
      const own = samples[`${worker}: ${route}`] ?? [];
      const direct = samples[`${worker}: ${DIRECT.name}`] ?? [];
      bench.wake({ route, worker, cpuMs: median(own), againstDirect: ratio(own, direct) });
    }
  }
};

const DIRECT: Route = { name: 'Direct', keepsPlans: true, to: async (url) => url };

function routesOf(bench: Bench): Route[] {
  const version = pgBouncerVersion();
  async function pooled(url: string, room: number): Promise<string> {
    if (version === undefined) return `${url}?pgbouncer=true`;
    const pooler = await startPlainPgBouncer(
      url,
      hasPgBouncer('1.21') ? { max_prepared_statements: room } : {},
    );
    bench.defer(pooler.stop);
    return `${pooler.url}?pgbouncer=true`;
  }
  const routes: Route[] = [
    DIRECT,
    { name: 'A pooler that keeps no plans', keepsPlans: false, to: (url) => pooled(url, 0) },
  ];
  if (version === undefined)
    say('  There is no pgbouncer on the PATH, so the statements for a pooler go straight to the server.');
  if (hasPgBouncer('1.26'))
    routes.push({ name: `PgBouncer ${version}`, keepsPlans: true, to: (url) => pooled(url, 200) });
  else say('  Skipped the rows of PgBouncer 1.26 or later, because the PATH has no such pgbouncer.');
  return routes;
}

/** Gives a worker a database of its own. Returns the function that measures one round, in ms for each wake. */
async function warm(
  bench: Bench,
  start: StartWoken,
  { to, keepsPlans }: Route,
): Promise<() => Promise<number>> {
  const directUrl = await bench.database();
  const admin = await clientOf(bench, poolFor(bench, directUrl));
  const worker = await start(bench, { admin, directUrl, url: await to(directUrl), keepsPlans });
  let added = 0;
  async function round(): Promise<number> {
    const numbers = upTo(WAKES).map(() => added++);
    const before = await sessionsCpuMs(admin);
    for (const n of numbers) {
      await worker.add(n);
      await worker.wake();
    }
    let total = 0;
    for (const [pid, ms] of await sessionsCpuMs(admin)) total += ms - (before.get(pid) ?? 0);
    await worker.check(numbers);
    return total / WAKES;
  }
  await round();
  return round;
}

/** The CPU time so far of each other session in this database, by its process id. */
async function sessionsCpuMs(admin: pg.PoolClient): Promise<Map<number, number>> {
  const { rows } = await admin.query<{ pid: number }>(`
    SELECT pid FROM pg_stat_activity
    WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()`);
  const times = new Map<number, number>();
  for (const { pid } of rows) {
    try {
      times.set(pid, Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6);
    } catch (error) {
      // The session has just ended.
      if (!['ENOENT', 'ESRCH'].includes(Object(error).code)) throw error;
    }
  }
  return times;
}
