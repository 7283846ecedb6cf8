import { setTimeout as sleep } from 'node:timers/promises';
import { inParallel } from '../../../shared/core/parallel.ts';
import { createIngest, createRelay, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings, type Settings } from '../../../shared/lambda/settings/environment.ts';
import { checkEffects, statementPerBatch } from '../contenders/effects.ts';
import { batchHandler, messageType } from '../contenders/handlers.ts';
import { benchInbox } from '../contenders/inbox.ts';
import { shown } from '../report.ts';
import { type Bench, payload, type Scenario, upTo } from '../scenario.ts';
import { startBroker } from '../stand-ins/broker.ts';
import { EventSource } from '../stand-ins/event-source.ts';

const PRODUCERS = 16;
/** At its limit, a pipeline's latency only shows how long the test ran. */
const LOAD = 2 / 3;
/** Nothing sweeps here, so a lost wake would leave the scenario waiting. */
const GIVE_UP_MS = 60_000;

/** From commit to handled: producer, relay, queue, ingest and batch handler, driven by wakes as on Lambda. */
export const scenario: Scenario = async (bench) => {
  const carry = await startPath(bench);
  await carry(bench.size(1_000));
  const limit = await carry(bench.size(8_000));
  const offered = LOAD * limit.rate;
  const { rate, latencies } = await carry(Math.round(offered * bench.size(30)), offered);
  const percentile = (share: number) => latencies[Math.ceil(share * latencies.length) - 1] ?? Number.NaN;
  const [p50, p99] = [percentile(0.5), percentile(0.99)];
  bench.record('path', { 'Sustained rate': [rate] }, 'messages a second');
  bench.record('path', { 'Latency, p50': [p50], 'Latency, p99': [p99] }, 'ms');
  bench.headline(
    `From commit to handled takes **${shown(p50)} ms** (p99: ${shown(p99)} ms), at a sustained ${shown(rate)} messages a second through one thread.`,
  );
};

/** Returns a function that sends messages down the path, on a schedule or as fast as it can. */
async function startPath(bench: Bench) {
  const { admin, environment } = await benchInbox(bench);
  const handledAt = new Map<number, number>();
  const errors: unknown[] = [];
  const settings = await deploy(bench, environment, handledAt, (error) => errors.push(error));

  return async (count: number, perSecond = Number.POSITIVE_INFINITY) => {
    handledAt.clear();
    const committedAt: number[] = [];
    const started = performance.now();
    await inParallel(upTo(count), PRODUCERS, async (n) => {
      const earlyMs = started + (n * 1000) / perSecond - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      await withTransaction(
        async ({ outbox }) => {
          await outbox.add({ destination: 'orders', messageType, payload: { ...payload, n } });
          committedAt[n] = performance.now();
        },
        { settings },
      );
    });
    const giveUpAt = performance.now() + GIVE_UP_MS;
    const committed = async () => (await admin.query('SELECT count(*)::int FROM effects')).rows[0].count;
    while (handledAt.size < count || (await committed()) < count) {
      if (errors.length > 0) throw new AggregateError(errors, 'A function failed');
      if (performance.now() > giveUpAt) throw new Error(`Handled only ${handledAt.size} of ${count}`);
      await sleep(10);
    }
    const rate = (count * 1000) / (performance.now() - started);
    await checkEffects(admin, upTo(count));
    const latencies = committedAt.map((at, n) => (handledAt.get(n) ?? Number.NaN) - at);
    return { rate, latencies: latencies.sort((a, b) => a - b) };
  };
}

/** Puts each function behind its queue, and returns the settings that they share. */
async function deploy(
  bench: Bench,
  environment: NodeJS.ProcessEnv,
  handledAt: Map<number, number>,
  onError: (error: unknown) => void,
): Promise<Settings> {
  const queues = new Map<string, EventSource>();
  const endpoint = await startBroker(bench, {
    answerMs: 10,
    receive: (queueUrl, entries) => queues.get(queueUrl)?.add(entries),
  });
  const url = (name: string) => `${endpoint}/000000000000/${name}`;
  const settings = readSettings({
    ...environment,
    AWS_ENDPOINT_URL_SQS: endpoint,
    RELAYBOX_DESTINATIONS: JSON.stringify({ orders: { type: 'sqs', url: url('ingest') } }),
    RELAYBOX_WAKE_QUEUE_URL: url('relay'),
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ [messageType]: url('handler') }),
  });
  const functions = {
    relay: createRelay({ settings }),
    ingest: createIngest({ settings }),
    handler: batchHandler({ settings }, async (query, numbers) => {
      await statementPerBatch(query, numbers);
      for (const n of numbers) handledAt.set(n, performance.now());
    }),
  };
  for (const [name, invoke] of Object.entries(functions)) {
    const queue = new EventSource(invoke, onError);
    queues.set(url(name), queue);
    bench.defer(() => queue.stop());
  }
  return settings;
}
