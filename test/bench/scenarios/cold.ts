import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runMigrations } from 'graphile-worker';
import { LAZY_SOURCE_MAP } from '../../../infra/constructs/bundling/lazy-source-map.ts';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { type ColdStart, type ColdTimes, coldStart } from '../contenders/cold-start.ts';
import { checkEffects, createEffects } from '../contenders/effects.ts';
import { createSeen, QUIET } from '../contenders/graphile-job.ts';
import { messageType } from '../contenders/handlers.ts';
import { startPgBoss } from '../contenders/peers.ts';
import { GRAPHILE, PG_BOSS } from '../report.ts';
import { type Bench, median, payload, poolFor, ratio, type Scenario, upTo } from '../scenario.ts';
import { startSecured } from '../stand-ins/secured.ts';

const WAKE = { Records: [{ messageId: '1', eventSource: 'aws:sqs', body: '{}' }] };
const BARE = 'Bare clients';
const ROUNDS = 10;

/** A function that writes one effect, whose number it finds in its job or its event. */
interface Contender {
  readonly name: string;
  readonly start: ColdStart;
  /** Leaves the job that it will find. */
  readonly addJob?: (body: object) => Promise<unknown>;
}

type Deployment = Awaited<ReturnType<typeof deploy>>;

/** The CPU time from a new process to its first answer, with TLS and a secret. */
export const scenario: Scenario = async (bench) => {
  await handlers(bench, await deploy(bench));
  await producers(bench, await deploy(bench));
};

async function deploy(bench: Bench) {
  const folder = await mkdtemp(join(tmpdir(), 'relaybox-bench-'));
  bench.defer(() => rm(folder, { recursive: true }));
  const url = await bench.database();
  const admin = poolFor(bench, url);
  await createEffects(admin);
  await createSeen(admin);
  await runMigrations({ connectionString: url, ...QUIET });
  const boss = await startPgBoss(bench, url, 1);
  await boss.createQueue('orders');
  return { folder, url, admin, boss, ...(await startSecured(bench, url, folder)) };
}

async function handlers(bench: Bench, deployment: Deployment): Promise<void> {
  const { folder, url, admin, boss } = deployment;
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url });
  bench.defer(closeConnections);
  const message = (body: object) => ({ id: randomUUID(), source: 'shop', messageType, payload: body });
  const against = await race(bench, deployment, 'Handler', [
    {
      name: 'Relaybox',
      start: coldStart('relaybox-handler', folder, { banner: LAZY_SOURCE_MAP }),
      addJob: (body) => withTransaction(({ inbox }) => inbox.add(message(body)), { settings }),
    },
    {
      name: PG_BOSS,
      start: coldStart('pg-boss-handler', folder),
      addJob: (body) => boss.send('orders', body),
    },
    {
      name: GRAPHILE,
      start: coldStart('graphile-handler', folder),
      addJob: (body) => admin.query("SELECT graphile_worker.add_job('orders', $1)", [body]),
    },
    { name: BARE, start: coldStart('bare-handler', folder) },
  ]);
  bench.limit("CPU of a handler's cold start, against pg-boss", against(PG_BOSS), 'at most', 1.3);
}

async function producers(bench: Bench, deployment: Deployment): Promise<void> {
  const { folder, messages } = deployment;
  const contenders = [
    { name: 'Relaybox', start: coldStart('relaybox-producer', folder) },
    { name: 'pg-boss', start: coldStart('pg-boss-producer', folder) },
    { name: 'graphile-worker, through SQL', start: coldStart('graphile-producer', folder) },
    { name: BARE, start: coldStart('bare-producer', folder) },
  ];
  const against = await race(bench, deployment, 'Producer', contenders);
  assert.equal(messages(), contenders.length * bench.size(ROUNDS), 'Each producer sends one wake');
  bench.limit("CPU of a producer's cold start, against bare clients", against(BARE), 'at most', 1.5);
}

/** Starts the contenders together in each round. Returns Relaybox's CPU time, divided by that of another. */
async function race(
  bench: Bench,
  { admin, environment }: Deployment,
  work: string,
  contenders: readonly Contender[],
): Promise<(name: string) => number> {
  const wakeQueues = JSON.stringify({ [messageType]: environment.RELAYBOX_WAKE_QUEUE_URL });
  const env = { ...environment, RELAYBOX_INBOX_WAKE_QUEUE_URLS: wakeQueues };
  const samples: (ColdTimes & { name: string })[] = [];
  for (let round = 0; round < bench.size(ROUNDS); round++) {
    await Promise.all(contenders.map(({ addJob }, n) => addJob?.({ ...payload, n })));
    const started = contenders.map(async ({ name, start, addJob }, n) => {
      samples.push({ name, ...(await start(addJob ? WAKE : { n }, env)) });
    });
    await Promise.all(started);
    await checkEffects(admin, upTo(contenders.length));
  }
  const times = (name: string, part: keyof ColdTimes) =>
    samples.filter((each) => each.name === name).map((each) => each[part]);
  const against = (name: string) => ratio(times('Relaybox', 'totalMs'), times(name, 'totalMs'));
  for (const { name } of contenders) {
    const [initMs, totalMs] = [median(times(name, 'initMs')), median(times(name, 'totalMs'))];
    bench.coldStart({ work, name, initMs, totalMs, ratio: against(name) });
  }
  return against;
}
