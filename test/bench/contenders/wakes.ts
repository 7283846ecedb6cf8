import assert from 'node:assert/strict';
import { runMigrations, runTaskListOnce } from 'graphile-worker';
import type pg from 'pg';
import { PgBoss } from 'pg-boss';
import { postgresInbox } from '../../../shared/engines/postgres/index.ts';
import { closeConnections, createRelay } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { type Bench, payload, poolFor } from '../scenario.ts';
import { checkEffects, createEffects, type Numbered, statementPerMessage } from './effects.ts';
import { createSeen, graphileTask, QUIET } from './graphile-job.ts';
import { messageType, singleHandler } from './handlers.ts';
import { NO_BACKGROUND_WORK } from './pg-boss-options.ts';
import { fillOutbox, nullPublisher } from './relay.ts';

/** A warm function that is woken for each message. */
export interface Woken {
  add(n: number): Promise<unknown>;
  wake(): Promise<unknown>;
  /** Throws unless exactly these messages were done since the last call. */
  check(numbers: readonly number[]): Promise<void>;
}

export interface Place {
  /** A direct connection for all but the wake. */
  readonly admin: pg.PoolClient;
  readonly directUrl: string;
  /** Where the function connects. */
  readonly url: string;
  readonly keepsPlans: boolean;
}

export type StartWoken = (bench: Bench, place: Place) => Promise<Woken>;

const WAKE = { Records: [{ eventSource: 'aws:sqs', messageId: '1', body: '{}' }] };

export const wokenRelay: StartWoken = async (bench, { admin, url }) => {
  bench.defer(closeConnections);
  let sent = 0;
  const send: typeof nullPublisher.send = (entries, ...rest) => {
    sent += entries.length;
    return nullPublisher.send(entries, ...rest);
  };
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url });
  const relay = createRelay({ settings, destinations: new Map([['orders', { ...nullPublisher, send }]]) });
  return {
    add: () => fillOutbox(admin, 1),
    wake: () => relay(WAKE),
    async check(numbers) {
      assert.equal(sent, numbers.length);
      sent = 0;
    },
  };
};

export const wokenHandler: StartWoken = async (bench, { admin, url }) => {
  bench.defer(closeConnections);
  await createEffects(admin);
  const inbox = postgresInbox();
  const handler = singleHandler({ settings: readSettings({ RELAYBOX_DATABASE_URL: url }) });
  return {
    async add(n) {
      await admin.query('BEGIN');
      await inbox.add(admin, { source: 'shop', id: String(n), messageType, payload: { ...payload, n } });
      await admin.query('COMMIT');
    },
    wake: () => handler(WAKE),
    check: (numbers) => checkEffects(admin, numbers),
  };
};

/** pg-boss names no statement, so it needs no setting for a pooler. */
export const wokenPgBoss: StartWoken = async (bench, { admin, url }) => {
  const client = await clientOf(bench, poolFor(bench, url));
  const on = (db: pg.PoolClient) => ({
    executeSql: (text: string, values?: unknown[]) => db.query(text, values),
  });
  const db = on(client);
  const boss = new PgBoss({ db: on(admin), ...NO_BACKGROUND_WORK });
  bench.defer(() => boss.stop({ graceful: false }));
  await boss.start();
  await boss.createQueue('orders');
  await createEffects(admin);
  return {
    add: (n) => boss.send('orders', { ...payload, n }),
    async wake() {
      for (const { id, data } of await boss.fetch<Numbered>('orders', { db })) {
        await client.query('BEGIN');
        await statementPerMessage(db.executeSql, [data.n]);
        await boss.complete('orders', id, null, { db });
        await client.query('COMMIT');
      }
    },
    check: (numbers) => checkEffects(admin, numbers),
  };
};

export const wokenGraphile: StartWoken = async (bench, { admin, directUrl, url, keepsPlans }) => {
  await runMigrations({ ...QUIET, connectionString: directUrl });
  await createEffects(admin);
  await createSeen(admin);
  const pool = poolFor(bench, url);
  const client = await clientOf(bench, pool);
  const options = { ...QUIET, noPreparedStatements: !keepsPlans };
  const orders = graphileTask(pool, 'once, tuned', (query, { n }) => statementPerMessage(query, [n]));
  return {
    add: (n) => admin.query("SELECT FROM graphile_worker.add_job('orders', $1::json)", [{ ...payload, n }]),
    wake: () => runTaskListOnce(options, { orders }, client).promise,
    check: (numbers) => checkEffects(admin, numbers),
  };
};

/** Borrows a connection until the scenario ends. */
export async function clientOf(bench: Bench, pool: pg.Pool): Promise<pg.PoolClient> {
  const client = await pool.connect();
  bench.defer(() => client.release());
  return client;
}
