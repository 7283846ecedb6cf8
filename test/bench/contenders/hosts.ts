import { fork } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { Logger, runMigrations } from 'graphile-worker';
import pg from 'pg';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { type Arrival, machineMs } from '../arrival.ts';
import type { HostName } from '../programs/host.ts';
import { type Bench, payload } from '../scenario.ts';
import { startBroker } from '../stand-ins/broker.ts';
import type { Numbered } from './effects.ts';
import { messageType } from './handlers.ts';
import { startPgBoss } from './peers.ts';

/** A contender: it commits one message, and returns the milliseconds from just before its COMMIT to its arrival. */
export type Deliver = () => Promise<number>;

/** Returns the time just before the COMMIT. */
type Commit = (body: Numbered) => Promise<number>;

const LOST_AFTER_MS = 60_000;

/** Pairs each commit with its arrival. */
class Stopwatch {
  readonly #arrivals = new EventEmitter().setMaxListeners(0);
  #messages = 0;

  arrived = ({ n, atMs }: Arrival): void => {
    this.#arrivals.emit(String(n), atMs);
  };

  timing(commit: Commit): Deliver {
    return async () => {
      const n = this.#messages++;
      const arrival = once(this.#arrivals, String(n), { signal: AbortSignal.timeout(LOST_AFTER_MS) });
      const [startedMs, [arrivedMs]] = await Promise.all([commit({ ...payload, n }), arrival]);
      return arrivedMs - startedMs;
    };
  }
}

function startHost(bench: Bench, name: HostName, environment: NodeJS.ProcessEnv, watch: Stopwatch): void {
  const host = fork(new URL('../programs/host.ts', import.meta.url), [name], {
    env: { ...process.env, ...environment },
    stdio: ['ignore', process.stderr, process.stderr, 'ipc'],
  });
  host.on('message', watch.arrived);
  const exited = once(host, 'exit');
  bench.defer(() => {
    if (host.connected) host.disconnect();
    return exited;
  });
}

/** From `inbox.add` to the first line of an `inboxHandler`. */
export function toHandler(bench: Bench, url: string, { notify = true } = {}): Deliver {
  const watch = new Stopwatch();
  const environment = { RELAYBOX_DATABASE_URL: url, RELAYBOX_NOTIFY: String(notify) };
  startHost(bench, 'handler', environment, watch);
  const settings = readSettings(environment);
  bench.defer(closeConnections);
  return watch.timing((body) =>
    withTransaction(
      async ({ inbox }) => {
        await inbox.add({ source: 'shop', id: String(body.n), messageType, payload: body });
        return machineMs();
      },
      { settings },
    ),
  );
}

/** From `outbox.add` until the stand-in for SQS has read the request. */
export async function toBroker(bench: Bench, url: string): Promise<Deliver> {
  const watch = new Stopwatch();
  const endpoint = await startBroker(bench, { answerMs: 0, onArrival: watch.arrived });
  const environment = {
    RELAYBOX_DATABASE_URL: url,
    RELAYBOX_NOTIFY: 'true',
    RELAYBOX_DESTINATIONS: JSON.stringify({
      orders: { type: 'sqs', url: `${endpoint}/000000000000/orders` },
    }),
    AWS_ENDPOINT_URL_SQS: endpoint,
  };
  startHost(bench, 'relay', environment, watch);
  const settings = readSettings(environment);
  bench.defer(closeConnections);
  return watch.timing((body) =>
    withTransaction(
      async ({ outbox }) => {
        await outbox.add({ destination: 'orders', messageType, payload: body });
        return machineMs();
      },
      { settings },
    ),
  );
}

export async function toGraphileWorker(bench: Bench, url: string): Promise<Deliver> {
  await runMigrations({ connectionString: url, logger: new Logger(() => () => {}) });
  return await toPeer(bench, 'graphile-worker', url, (client, body) =>
    client.query("SELECT FROM graphile_worker.add_job('orders', $1::json)", [body]),
  );
}

export async function toPgBoss(bench: Bench, url: string): Promise<Deliver> {
  const boss = await startPgBoss(bench, url, 1);
  await boss.createQueue('orders', { partition: true, notify: true });
  return await toPeer(bench, 'pg-boss', url, (client, body) =>
    boss.send('orders', body, { db: { executeSql: (text, values) => client.query(text, values) } }),
  );
}

async function toPeer(
  bench: Bench,
  name: HostName,
  url: string,
  add: (client: pg.Client, body: Numbered) => Promise<unknown>,
): Promise<Deliver> {
  const watch = new Stopwatch();
  startHost(bench, name, { RELAYBOX_DATABASE_URL: url }, watch);
  const client = new pg.Client(url);
  await client.connect();
  bench.defer(() => client.end());
  return watch.timing(async (body) => {
    await client.query('BEGIN');
    await add(client, body);
    const startedMs = machineMs();
    await client.query('COMMIT');
    return startedMs;
  });
}
