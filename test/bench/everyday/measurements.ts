// Each of these deploys a route, so each needs a thread of its own: call it through `inThread`.

import type { Route, Usage } from '../../../scripts/cost/counts.ts';
import { poissonMs } from '../arrival.ts';
import type { Burst, BurstResult } from '../report.ts';
import { logPosition, upTo } from '../scenario.ts';
import { deploy } from './deployment.ts';

/** Messages a second, and how many messages arrive at that rate. */
export type Load = readonly [rate: number, messages: number];

/** Long enough for a wake throttle to forget the previous load. */
const REST_MS = 10_000;
const MINUTE_MS = 60_000;

/** What a message takes on a route, under each load in turn. */
export async function usage(url: string, route: Route, loads: readonly Load[]): Promise<Usage[]> {
  const { observe, placeOrder } = await deploy(url, route);
  // An instance's first invocation checks the schema.
  await observe(arrivals([100, 30]), placeOrder);
  const rows: Usage[] = [];
  for (const [rate, messages] of loads) {
    const seen = await observe(arrivals([rate, messages]), placeOrder);
    const each = (total: number) => Number((total / messages).toFixed(3));
    const triggered = seen.invocations.filter(({ name }) => name !== 'producer');
    const waitingMs = Object.entries(Object.groupBy(seen.invocations, ({ name }) => name)).map(
      ([name, runs]) => [name, each(runs.reduce((total, { ms }) => total + ms, 0))],
    );
    const latencies = seen.latencies.toSorted((a, b) => a - b);
    const percentile = (share: number) => latencies[Math.ceil(share * messages) - 1] ?? Number.NaN;
    rows.push({
      route,
      rate,
      messages,
      invocations: each(triggered.length),
      firstInSecond: each(new Set(triggered.map(({ name, at }) => `${name} ${Math.floor(at / 1000)}`)).size),
      // Lambda receives and deletes the records of an invocation with one call each.
      queueCalls: each(seen.sends.length + 2 * triggered.length),
      publishes: each(seen.sends.filter((queue) => queue === 'ingest' || queue === 'consumer').length),
      roundTrips: each(seen.roundTrips),
      logBytes: each(seen.logBytes),
      waitingMs: Object.fromEntries(waitingMs),
      p50Ms: percentile(0.5),
      p99Ms: percentile(0.99),
    });
  }
  return rows;
}

/** Carries messages a second apart, so that each has its own wakes. Returns the log's position before the first. */
export async function oneByOne(url: string, route: Route, messages: number): Promise<string> {
  const { admin, observe, placeOrder } = await deploy(url, route);
  const start = await logPosition(admin);
  await observe(every(1000, messages), placeOrder);
  return start;
}

/** The mean round trips of a handler function with this many types: woken for one message, and swept for none. */
export async function handlerTrips(url: string, types: number): Promise<{ wake: number; sweep: number }> {
  const { cloud, wire, observe, placeOrder } = await deploy(url, 'inbox.add', { types });
  await observe([0], placeOrder);
  let ofProducer = 0;
  // The orders are a second apart, so nothing else runs beside the producer.
  const woken = await observe(every(1000, 40), async () => {
    const before = wire.trips;
    await placeOrder();
    ofProducer += wire.trips - before;
  });
  const swept = await observe(every(MINUTE_MS, 10), () => cloud.invoke('handler', { sweep: true }));
  return { wake: (woken.roundTrips - ofProducer) / 40, sweep: swept.roundTrips / 10 };
}

/** How long a backlog takes that has only one wake. No sweep helps. */
export async function burst(url: string, { messages, ...handler }: Burst): Promise<BurstResult> {
  const { observe, importOrders } = await deploy(url, 'inbox.add', handler);
  // PostgreSQL keeps the real time, in which a busy machine could outlast the usual lease.
  process.env['RELAYBOX_MESSAGE_LEASE_SECONDS'] = '600';
  const { invocations, latencies } = await observe([0], () => importOrders(messages));
  const runs = invocations.filter(({ name }) => name === 'handler');
  const runningAt = (time: number) => runs.filter(({ at, ms }) => at <= time && time < at + ms).length;
  return {
    seconds: Math.max(...latencies) / 1000,
    floorSeconds: (messages * handler.handlerMs) / 1000 / (handler.maxConcurrency * handler.parallelism),
    instances: Math.max(...runs.map(({ at }) => runningAt(at))),
  };
}

/** The bytes that an idle sweep logs, in the function that logs the most. */
export async function sweepLogBytes(url: string): Promise<number> {
  const { cloud, observe } = await deploy(url, 'inboxHandler');
  const bytes: number[] = [];
  for (const name of ['relay', 'ingest', 'handler', 'maintain'] as const) {
    const { logBytes } = await observe(every(MINUTE_MS, 5), () => cloud.invoke(name, { sweep: true }));
    bytes.push(Math.round(logBytes / 5));
  }
  return Math.max(...bytes);
}

function arrivals([rate, messages]: Load): number[] {
  return poissonMs(rate, messages).map((ms) => REST_MS + ms);
}

function every(ms: number, count: number): number[] {
  return upTo(count).map((n) => (n + 1) * ms);
}
