import assert from 'node:assert/strict';
import { makeWorkerUtils, runMigrations } from 'graphile-worker';
import type pg from 'pg';
import { postgresInbox } from '../../../shared/engines/postgres/index.ts';
import { lastingPool, QUIET } from '../contenders/graphile-job.ts';
import {
  type Bench,
  chunks,
  elapsedMs,
  payload,
  poolFor,
  ratio,
  type Scenario,
  tidy,
  upTo,
} from '../scenario.ts';

const FEW = 100;
const MANY = 50_000;
const LIST = 1_000;
const HOUR_MS = 3_600_000;
const LARGE = { text: 'x'.repeat(100_000) };
/** A prime, so that the moves visit all keys, and no key follows its neighbour. */
const STRIDE = 7_919;

type Add = (keys: readonly string[], body: object, sendAt: Date) => Promise<unknown>;

/** A queue that replaces the waiting job of a key. */
interface Queue {
  readonly table: string;
  create(bench: Bench): Promise<string>;
  /** `client` is the only connection of `pool`, so a call on either joins its transaction. */
  open(client: pg.PoolClient, pool: pg.Pool): Promise<Add>;
}

const inbox = postgresInbox();

const relaybox: Queue = {
  table: 'inbox_messages',
  create: (bench) => bench.database(),
  open: async (client) => (keys, payload, sendAt) =>
    inbox.add(
      client,
      keys.map((jobKey) => ({ messageType: 'renewal.due', jobKey, payload, sendAt })),
    ),
};

const graphile: Queue = {
  table: 'graphile_worker._private_jobs',
  async create(bench) {
    const connectionString = await bench.database({ empty: true });
    await runMigrations({ connectionString, ...QUIET });
    return connectionString;
  },
  async open(_, pgPool) {
    const utils = await makeWorkerUtils({ pgPool, ...QUIET });
    return (keys, payload, runAt) =>
      utils.addJobs(keys.map((jobKey) => ({ identifier: 'renewal', jobKey, payload, runAt })));
  },
};

/** How long it takes to move a waiting job to another time, with `jobKey` and with graphile-worker's job key. */
export const scenario: Scenario = async (bench) => {
  const [oursFew, theirsFew] = [await waiting(bench, relaybox, FEW), await waiting(bench, graphile, FEW)];
  const ours = await waiting(bench, relaybox, bench.size(MANY));
  const theirs = await waiting(bench, graphile, bench.size(MANY));
  const one = await bench.compare(300, {
    'Relaybox, one of 100 jobs': () => oursFew(1),
    'Relaybox, one of 50,000 jobs': () => ours(1),
    'graphile-worker, one of 100 jobs': () => theirsFew(1),
    'graphile-worker, one of 50,000 jobs': () => theirs(1),
  });
  const large = await bench.compare(50, {
    'Relaybox, a job of 100 kB': () => ours(1, LARGE),
    'graphile-worker, a job of 100 kB': () => theirs(1, LARGE),
  });
  const lists = await bench.compare(9, {
    'Relaybox, a list of 1,000': () => ours(LIST),
    'graphile-worker, a list of 1,000': () => theirs(LIST),
  });
  bench.record('moves', { ...one, ...large, ...lists });
  const amongMany = one['Relaybox, one of 50,000 jobs'];
  const growth = ratio(amongMany, one['Relaybox, one of 100 jobs']);
  bench.limit('A move among 50,000 waiting jobs, against one among 100', growth, 'at most', 1.3);
  const against = ratio(amongMany, one['graphile-worker, one of 50,000 jobs']);
  bench.limit('The time of a move, against graphile-worker', against, 'at most', 1.65);
  const ofList = ratio(lists['Relaybox, a list of 1,000'], lists['graphile-worker, a list of 1,000']);
  bench.limit('The time of 1,000 moves in a list, against graphile-worker', ofList, 'at most', 2.8);
};

/** Adds a job for each of `count` keys. Returns a function that moves some of them, and gives the time of that call. */
async function waiting(bench: Bench, queue: Queue, count: number) {
  const url = await queue.create(bench);
  const admin = poolFor(bench, url);
  const pool = lastingPool(url, 1);
  bench.defer(() => pool.end());
  const client = await pool.connect();
  client.release();
  const addJobs = await queue.open(client, pool);

  async function add(numbers: readonly number[], body: object): Promise<number> {
    const keys = numbers.map((n) => `subscription-${n}`);
    await client.query('BEGIN');
    const ms = await elapsedMs(() => addJobs(keys, body, new Date(Date.now() + HOUR_MS)));
    await client.query('COMMIT');
    return ms;
  }

  const countJobs = async () => (await admin.query(`SELECT count(*)::int FROM ${queue.table}`)).rows[0].count;
  for (const numbers of chunks(upTo(count), LIST)) await add(numbers, payload);
  await tidy(admin);
  let moved = 0;
  const move = (jobs: number, body: object = payload) =>
    add(
      upTo(jobs).map(() => (moved++ * STRIDE) % count),
      body,
    );
  for (const _ of upTo(20)) await move(1);
  assert.equal(await countJobs(), count, 'A move must replace its job');
  return move;
}
