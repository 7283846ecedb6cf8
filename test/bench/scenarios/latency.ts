import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Deliver, toBroker, toGraphileWorker, toHandler, toPgBoss } from '../contenders/hosts.ts';
import { type Bench, median, type Scenario, upTo } from '../scenario.ts';

/** From a commit to its handler or its broker, with the host in another process. */
export const scenario: Scenario = async (bench) => {
  await woken(bench, 'none', (url) => url);
  await woken(bench, 'simulated', (url) => bench.network.to(url));
  await polling(bench);
};

async function woken(bench: Bench, network: string, reach: (url: string) => string): Promise<void> {
  const database = async (empty: boolean) => reach(await bench.database({ empty }));
  const contender = (name: string, deliver: Deliver) => ({ name, deliver, samples: [] as number[] });
  const handler = contender('Relaybox, to the handler', toHandler(bench, await database(false)));
  const relay = contender('Relaybox, to the broker', await toBroker(bench, await database(false)));
  const graphile = contender('graphile-worker', await toGraphileWorker(bench, await database(true)));
  const boss = contender('pg-boss with its `NOTIFY`', await toPgBoss(bench, await database(true)));
  const all = [handler, relay, graphile, boss];

  for (const _ of upTo(bench.size(100))) await Promise.all(all.map(({ deliver }) => deliver()));
  for (const _ of upTo(bench.size(300))) {
    for (const { deliver, samples } of shuffled(all)) samples.push(await inTurn(deliver));
  }

  for (const { name, samples } of all) bench.latency(name, network, samples);
  const goal = `Median from commit to handler, against graphile-worker (network: ${network})`;
  bench.goal(goal, median(handler.samples) / median(graphile.samples), 'at most', 2.5);
}

/** Four turns take about 100 ms. Each ends with a pause, in which the host can settle its message. */
async function inTurn(deliver: Deliver): Promise<number> {
  const turn = sleep(randomInt(20, 31));
  const latencyMs = await deliver();
  await Promise.all([turn, sleep(10)]);
  return latencyMs;
}

/** In a fixed order, one contender would always suffer from what the same other one leaves behind. */
function shuffled<Item>(items: readonly Item[]): Item[] {
  const left = [...items];
  return items.flatMap(() => left.splice(randomInt(left.length), 1));
}

/** No message waits for the one before. Otherwise each would be committed just after a poll. */
async function polling(bench: Bench): Promise<void> {
  const deliver = toHandler(bench, await bench.database(), { notify: false });
  await deliver();
  const deliveries = upTo(bench.size(100)).map((n) => sleep(n * 100 + randomInt(100)).then(deliver));
  bench.latency('Relaybox without the variable, to the handler', 'none', await Promise.all(deliveries));
}
