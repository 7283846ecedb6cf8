import { fork } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { runMigrations } from 'graphile-worker';
import type pg from 'pg';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { type Arrival, machineMs } from '../arrival.ts';
import type { HostName, Job } from '../programs/host.ts';
import { type Bench, payload, poolFor, upTo } from '../scenario.ts';
import { startBroker } from '../stand-ins/broker.ts';
import { checkEffects, createEffects } from './effects.ts';
import { createSeen, type Guarantee, QUIET } from './graphile-job.ts';
import { messageType } from './handlers.ts';
import { startPgBoss } from './peers.ts';

/** A contender. Each call commits one message, and returns milliseconds since just before its COMMIT. */
export interface Host {
  /** Until the handler's row is committed, or the broker has the message. */
  deliver(): Promise<number>;
  /** Until a job of this length starts. It resolves when the job has ended. */
  waitOf(lengthMs: number): Promise<number>;
  /** Throws unless each message so far wrote one row. */
  check(): Promise<void>;
}

export type NetworkName = 'none' | 'simulated';

/** Returns the time just before the COMMIT. */
type Commit = (body: Job) => Promise<number>;

const LOST_AFTER_MS = 60_000;

/** A contender's database. It pairs each commit with what became of its message. */
async function stage(bench: Bench, network: NetworkName, { empty = false } = {}) {
  const direct = await bench.database({ empty });
  const url = network === 'none' ? direct : bench.network.to(direct);
  const admin = poolFor(bench, direct);
  const events = new EventEmitter().setMaxListeners(0);
  const ended = ({ n, atMs }: Arrival) => void events.emit(`ended ${n}`, atMs);
  await watchEffects(bench, admin, ended);

  function start(name: HostName, environment: NodeJS.ProcessEnv, commit: Commit): Host {
    startHost(bench, name, environment, ({ n, atMs }) => events.emit(`started ${n}`, atMs));
    let messages = 0;
    async function until(event: 'started' | 'ended', lengthMs?: number): Promise<number> {
      const n = messages++;
      const signal = AbortSignal.timeout(LOST_AFTER_MS);
      const [[toMs], fromMs] = await Promise.all([
        once(events, `${event} ${n}`, { signal }),
        commit({ ...payload, n, lengthMs }),
        once(events, `ended ${n}`, { signal }),
      ]);
      return toMs - fromMs;
    }
    return {
      deliver: () => until('ended'),
      waitOf: (lengthMs) => until('started', lengthMs),
      check: () => checkEffects(admin, upTo(messages)),
    };
  }

  return { url, admin, ended, start };
}

/** PostgreSQL delivers a notification when its transaction has committed, so all contenders are timed alike. */
async function watchEffects(bench: Bench, admin: pg.Pool, committed: (row: Arrival) => void): Promise<void> {
  await createEffects(admin);
  const listener = await admin.connect();
  bench.defer(() => listener.release(true));
  listener.on('notification', ({ payload }) => committed({ atMs: machineMs(), n: Number(payload) }));
  await listener.query(`
    CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql
      AS $$ BEGIN PERFORM pg_notify('effects', NEW.n::text); RETURN NULL; END $$;
    CREATE TRIGGER announce AFTER INSERT ON effects FOR EACH ROW EXECUTE FUNCTION announce();
    LISTEN effects`);
}

/** Starts a host of `programs/host.ts`. Returns a function that ends it before the scenario does. */
export function startHost(
  bench: Bench,
  name: HostName,
  environment: NodeJS.ProcessEnv,
  started: (job: Arrival) => void,
): () => Promise<unknown> {
  const host = fork(new URL('../programs/host.ts', import.meta.url), [name], {
    env: { ...process.env, ...environment },
    stdio: ['ignore', process.stderr, process.stderr, 'ipc'],
  });
  host.on('message', started);
  const exited = once(host, 'exit');
  bench.defer(() => {
    if (host.connected) host.disconnect();
    return exited;
  });
  return () => {
    host.kill('SIGKILL');
    return exited;
  };
}

/** From `inbox.add` to an `inboxHandler`. */
export async function toHandler(bench: Bench, network: NetworkName, { notify = true } = {}): Promise<Host> {
  const { url, start } = await stage(bench, network);
  const environment = { RELAYBOX_DATABASE_URL: url, RELAYBOX_NOTIFY: String(notify) };
  const settings = readSettings(environment);
  bench.defer(closeConnections);
  return start('handler', environment, (body) =>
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
export async function toBroker(bench: Bench, network: NetworkName): Promise<Pick<Host, 'deliver'>> {
  const { url, ended, start } = await stage(bench, network);
  const endpoint = await startBroker(bench, { answerMs: 0, onArrival: ended });
  const environment = {
    RELAYBOX_DATABASE_URL: url,
    RELAYBOX_NOTIFY: 'true',
    RELAYBOX_DESTINATIONS: JSON.stringify({
      orders: { type: 'sqs', url: `${endpoint}/000000000000/orders` },
    }),
    AWS_ENDPOINT_URL_SQS: endpoint,
  };
  const settings = readSettings(environment);
  bench.defer(closeConnections);
  return start('relay', environment, (body) =>
    withTransaction(
      async ({ outbox }) => {
        await outbox.add({ destination: 'orders', messageType, payload: body });
        return machineMs();
      },
      { settings },
    ),
  );
}

export async function toGraphileWorker(
  bench: Bench,
  network: NetworkName,
  guarantee: Guarantee,
): Promise<Host> {
  const { url, admin, start } = await stage(bench, network, { empty: true });
  await runMigrations({ connectionString: url, ...QUIET });
  await createSeen(admin);
  const commit = inTransaction(poolFor(bench, url), (client, body: Job) =>
    client.query("SELECT FROM graphile_worker.add_job('orders', $1::json)", [body]),
  );
  return start(`graphile-worker, ${guarantee}`, { RELAYBOX_DATABASE_URL: url }, commit);
}

export async function toPgBoss(bench: Bench, network: NetworkName): Promise<Host> {
  const { url, start } = await stage(bench, network, { empty: true });
  const boss = await startPgBoss(bench, url, 1);
  await boss.createQueue('orders', { partition: true, notify: true });
  const commit = inTransaction(poolFor(bench, url), (client, body: Job) =>
    boss.send('orders', body, { db: { executeSql: (text, values) => client.query(text, values) } }),
  );
  return start('pg-boss', { RELAYBOX_DATABASE_URL: url }, commit);
}

/** The function that it returns resolves to the time just before the COMMIT. */
export function inTransaction<Body>(
  pool: pg.Pool,
  add: (client: pg.PoolClient, body: Body) => Promise<unknown>,
): (body: Body) => Promise<number> {
  return async (body) => {
    const client = await pool.connect();
    try {
      await client.query('BEGIN');
      await add(client, body);
      const startedMs = machineMs();
      await client.query('COMMIT');
      return startedMs;
    } finally {
      client.release();
    }
  };
}
