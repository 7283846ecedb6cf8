import { setTimeout as sleep } from 'node:timers/promises';
import { poissonMs, uniform } from '../arrival.ts';
import { type Host, toGraphileWorker, toHandler } from '../contenders/hosts.ts';
import { GRAPHILE } from '../report.ts';
import { p99, type Scenario, upTo } from '../scenario.ts';

const JOBS_A_SECOND = 10;
const lengthMs = (n: number) => (uniform(`length ${n}`) < 0.05 ? 3_000 : 60);

/** Jobs of uneven length keep two hosts busy for a minute. Both get the same jobs at the same moments. */
export const scenario: Scenario = async (bench) => {
  const hosts = [await toHandler(bench, 'none'), await toGraphileWorker(bench, 'none', 'once')] as const;
  // Each slot opens its connection.
  await Promise.all(hosts.flatMap((host) => upTo(20).map(() => host.waitOf(60))));

  const arrivals = poissonMs(JOBS_A_SECOND, bench.size(600));
  const waitsOf = (host: Host) =>
    Promise.all(arrivals.map((atMs, n) => sleep(atMs).then(() => host.waitOf(lengthMs(n)))));
  const [ours, theirs] = await Promise.all([waitsOf(hosts[0]), waitsOf(hosts[1])]);
  for (const host of hosts) await host.check();

  bench.latency('uneven', 'Relaybox', 'none', ours);
  bench.latency('uneven', GRAPHILE, 'none', theirs);
  bench.limit("Uneven jobs: p99 wait above graphile-worker's, in ms", p99(ours) - p99(theirs), 'at most', 25);
};
