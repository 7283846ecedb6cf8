import { once } from 'node:events';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Checkpoints, finalSequence } from '../../../../../shared/engines/postgres/checkpoints.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { migrate } from '../../../../../shared/engines/postgres/schema/migrate.ts';
import type { FullOutboxStore } from '../../../../../shared/outbox/store/store.ts';
import { only } from '../../../../../shared/store-suite/case.ts';
import {
  dueLanes,
  failure,
  KEEP,
  LANE,
  leaseAll,
  mustLease,
  outboxRow,
  outcome,
  readAll,
} from '../../../../../shared/store-suite/outbox/harness.ts';
import type { LocalPostgres } from '../../../../../shared/testing/postgres.ts';
import { OTHER_TRANSACTIONS } from '../../../../support/long-writer.ts';
import { asAdmin } from '../../../../support/server.ts';
import { startTestServer } from '../../../../support/test-server.ts';
import { until } from '../../../../support/until.ts';

const names = postgresNames({});
let server: LocalPostgres;
let pool: pg.Pool;
let relay: pg.Pool;
let store: FullOutboxStore;
let report: pg.PoolClient;
/** Sees each statement of the store before it runs, and may replace it. */
let intercept: (text: string, values: unknown[]) => Promise<string> | string;

// A writer in any database of a server holds the floors back, so these tests can't share one.
beforeAll(async () => {
  server = await startTestServer(['max_prepared_transactions=1', 'synchronous_commit=on']);
  pool = new pg.Pool({ connectionString: server.url }).on('error', () => undefined);
  await pool.query('ALTER SYSTEM SET autovacuum = off');
  await pool.query('SELECT pg_reload_conf()');
  await migrate(pool, names);
  // An ordinary login, which sees little of other sessions.
  await pool.query('CREATE ROLE relay IN ROLE pg_read_all_data, pg_write_all_data');
  relay = new pg.Pool({ connectionString: server.url, options: '-c role=relay' }).on(
    'error',
    () => undefined,
  );
});
afterAll(async () => {
  await Promise.all([pool.end(), relay.end()]);
  await server.stop();
});
afterEach(() => report.release(true));
beforeEach(async () => {
  report = await pool.connect();
  await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  await pool.query(`TRUNCATE ${names.outbox}, ${names.leases}`);
  intercept = (text) => text;
  store = postgresOutboxStore(
    { query: async (text, values = []) => relay.query(await intercept(text, values), values) },
    names,
  );
  // The first survey looks below the floors, which would hide the faults that these tests are after.
  await store.survey();
});

function insert(
  payload: string,
  { key = 'k' as string | null, count = 1, on = pool as pg.Pool | pg.PoolClient } = {},
) {
  return on.query(
    `INSERT INTO ${names.outbox} (id, destination, message_type, payload, created_at_utc, partition_key)
     SELECT gen_random_uuid(), '${LANE}', 't', $1, now(), $2 FROM generate_series(1, $3)`,
    [payload, key, count],
  );
}

async function session(): Promise<pg.PoolClient> {
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  return client;
}

/** Publishes everything that the store finds, and returns the payloads of the keyed messages. */
async function drain(): Promise<string[]> {
  const lease = (await dueLanes(store)).length > 0 ? await leaseAll(store) : undefined;
  if (!lease) return [];
  const published = await readAll(store, lease, { limit: 100_000 });
  await store.settle(lease, outcome({ published }), { ...KEEP, leaseMs: 0 });
  return [
    ...published.flatMap(({ partitionKey, payload }) => (partitionKey ? payload : [])),
    ...(await drain()),
  ];
}

/** Enough traffic to raise the floors. */
async function traffic(count = 300): Promise<void> {
  await insert('other', { key: null, count });
  expect(await drain()).toEqual([]);
}

async function failHead(): Promise<void> {
  const lease = await mustLease(store);
  const message = only(await readAll(store, lease, { limit: 1 }));
  await store.settle(lease, outcome({ rejected: [{ message, reason: 'no' }] }), { ...KEEP, leaseMs: 0 });
}

const requeue = () => pool.query(`UPDATE ${names.outbox} SET state = 0, blocks_key = false WHERE state = 3`);

async function requeueAsOperator(): Promise<void> {
  const lease = await store.lease({
    destination: LANE,
    leaseMs: 60_000,
    limit: 64,
    buckets: [...Array(64).keys()],
  });
  await requeue();
  if (lease) await store.release(lease);
}

/** Replaces the report with a writer of another table, which the store has seen at one check. */
async function holdWriter(): Promise<void> {
  await report.query('COMMIT; BEGIN; CREATE TEMP TABLE draft (n int) ON COMMIT DROP');
  await pool.query(OTHER_TRANSACTIONS);
  await traffic();
}

async function hasFloors(): Promise<boolean> {
  return (await pool.query(`SELECT FROM ${names.leases} WHERE floor > 0`)).rows.length > 0;
}

describe.each(['snapshot', 'writer'])('beside an old %s', (holder) => {
  if (holder === 'writer') beforeEach(holdWriter);

  it('no statement walks the rows that were published since', async () => {
    await traffic(10_000);
    await insert('1');
    const explaining = await session();
    const pages: number[] = [];
    intercept = async (text, values) => {
      await explaining.query('BEGIN');
      const { rows } = await explaining.query(`EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${text}`, values);
      await explaining.query('ROLLBACK');
      pages.push(rows[0]['QUERY PLAN'][0].Plan['Shared Hit Blocks']);
      return text;
    };
    expect(await drain()).toEqual(['1']);
    expect(Math.max(...pages)).toBeLessThan(1_000);
  });

  it('a message that commits late is not overtaken by the next one of its key', async () => {
    const late = await session();
    await late.query('BEGIN');
    await insert('1', { on: late });
    await traffic();
    await traffic();
    await late.query('COMMIT');
    await insert('2');
    expect(await drain()).toEqual(['1', '2']);
  });

  it('nor is one whose writer has drawn its number and written nothing yet', async () => {
    await pool.query(`CREATE OR REPLACE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END';
    CREATE OR REPLACE TRIGGER stall BEFORE INSERT ON ${names.outbox} FOR EACH ROW WHEN (NEW.payload = 'slow') EXECUTE FUNCTION stall()`);
    // Every 32nd number is logged, which takes a transaction id anyway. Make sure that the next one is not.
    await pool.query('SELECT setval($1, nextval($1)), nextval($1)', [names.outboxSequence]);
    const { stalled, open } = await gate();
    const slow = insert('slow');
    await stalled();
    await traffic();
    await open();
    await slow;
    await insert('2');
    expect(await drain()).toEqual(['slow', '2']);
  });

  it('unparked messages are found below the floor', async () => {
    for (const payload of ['1', '2', '3']) await insert(payload);
    const lease = await mustLease(store);
    await store.settle(lease, failure(only(await readAll(store, lease, { limit: 1 })), 3600), {
      ...KEEP,
      leaseMs: 0,
    });
    await traffic();
    await pool.query(`UPDATE ${names.outbox} SET next_attempt_at_utc = now() WHERE payload = '1'`);
    expect(await drain()).toEqual(['1', '2', '3']);
  });

  it('a requeued message is found below the floor', async () => {
    await insert('1');
    await failHead();
    await traffic();
    await requeueAsOperator();
    await insert('2');
    expect(await drain()).toEqual(['1', '2']);
  });

  it('a floor does not rise over a message that was requeued after the statement took its snapshot', async () => {
    await insert('1');
    await failHead();
    await insert('other', { key: null, count: 300 });
    const { stalled, open } = await gate();
    intercept = (text) => text.replace('final AS MATERIALIZED (SELECT', '$& pg_advisory_xact_lock(1),');
    const draining = drain();
    await stalled();
    await requeueAsOperator();
    await open();
    expect(await draining).toEqual(['1']);
  });

  it('a row that another program makes ready again is found within a minute', async () => {
    await insert('1');
    await failHead();
    await traffic();
    await requeue();
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 });
    onTestFinished(() => void vi.useRealTimers());
    expect(await drain()).toEqual(['1']);
  });

  it('once that transaction has ended, such a row is found at once', async () => {
    await insert('1');
    await failHead();
    await traffic();
    await report.query('COMMIT');
    await traffic();
    await requeue();
    expect(await drain()).toEqual(['1']);
  });

  it('also by a relay that did not raise the floors, and has published nothing', async () => {
    await insert('1');
    await failHead();
    await traffic();
    await report.query('COMMIT');
    store = postgresOutboxStore(relay, names);
    await store.survey();
    await requeue();
    await insert('2');
    expect(await drain()).toEqual(['1', '2']);
  });

  it('floors are dropped when the sequence is set back', async () => {
    await traffic();
    await pool.query(`ALTER SEQUENCE ${names.outboxSequence} RESTART`);
    await insert('1');
    expect(await drain()).toEqual(['1']);
  });

  it('floors do not rise if sessions cache sequence numbers', async () => {
    await pool.query(`ALTER SEQUENCE ${names.outboxSequence} CACHE 10`);
    onTestFinished(async () => void (await pool.query(`ALTER SEQUENCE ${names.outboxSequence} CACHE 1`)));
    const caching = await session();
    await caching.query('SELECT nextval($1)', [names.outboxSequence]);
    await traffic();
    await insert('1', { on: caching });
    expect(await drain()).toEqual(['1']);
  });

  it('new lanes are found on both sides of a lane with floors, and so is a row without a sequence', async () => {
    await traffic();
    const all = ['a', 'b', LANE, 'y', 'z'];
    await store.add(all.map((destination) => outboxRow({ destination })));
    await pool.query(`UPDATE ${names.outbox} SET sequence = NULL WHERE state = 0`);
    expect((await dueLanes(store)).map(({ destination }) => destination)).toEqual(all);
    expect(await readAll(store, await mustLease(store))).toHaveLength(1);
  });
});

describe('an old writer', () => {
  beforeEach(holdWriter);

  it('gets no floors if another one was the oldest at the previous check', async () => {
    await holdWriter();
    expect(await hasFloors()).toBe(false);
  });

  it('takes its floors with it, although the next writer lags too', async () => {
    await traffic();
    expect(await hasFloors()).toBe(true);
    await (await session()).query('BEGIN; SELECT pg_current_xact_id()');
    await pool.query(OTHER_TRANSACTIONS);
    await report.query('COMMIT');
    await store.survey();
    expect(await hasFloors()).toBe(false);
  });

  it('keeps its floors when a new relay starts', async () => {
    await traffic();
    await postgresOutboxStore(relay, names).survey();
    expect(await hasFloors()).toBe(true);
  });

  it.each(['SELECT ON pg_locks', 'EXECUTE ON FUNCTION pg_lock_status'])(
    'gets no floors without %s',
    async (right) => {
      await pool.query(`REVOKE ${right} FROM PUBLIC; REVOKE pg_read_all_data FROM relay;
      GRANT SELECT ON ${names.outbox}, ${names.outboxSequence}, ${names.leases}, ${names.lanes} TO relay`);
      onTestFinished(
        async () => void (await pool.query(`GRANT ${right} TO PUBLIC; GRANT pg_read_all_data TO relay`)),
      );
      await traffic();
      expect(await hasFloors()).toBe(false);
    },
  );

  it('lets no floor pass a message that commits in two phases', async () => {
    const late = await session();
    await late.query('BEGIN');
    await insert('1', { on: late });
    await traffic();
    await late.query("PREPARE TRANSACTION 'late'");
    await traffic().finally(() => pool.query("COMMIT PREPARED 'late'"));
    await insert('2');
    expect(await drain()).toEqual(['1', '2']);
  });

  it('lets no floor pass a message whose writer outlasts another one', async () => {
    const [slow, quick] = [await session(), await session()];
    for (const on of [slow, quick]) {
      await on.query('BEGIN');
      await insert('1', { on });
    }
    await traffic();
    await quick.query('ROLLBACK');
    await traffic();
    await slow.query('COMMIT');
    await insert('2');
    expect(await drain()).toEqual(['1', '2']);
  });

  it('lets floors rise although some producer is always in a transaction', async () => {
    const producers = [await session(), await session()];
    for (const producer of [...producers, ...producers]) {
      await producer.query('ROLLBACK; BEGIN');
      await insert('open', { on: producer });
      await traffic();
    }
    expect(await hasFloors()).toBe(true);
  });
});

it('a message keeps its place if its writer becomes old after a checkpoint for a snapshot', async () => {
  await traffic();
  const late = await session();
  await late.query('BEGIN');
  await insert('1', { on: late });
  await traffic();
  await pool.query(OTHER_TRANSACTIONS);
  await traffic();
  await late.query('COMMIT');
  await insert('2');
  expect(await drain()).toEqual(['1', '2']);
});

it('a message keeps its place if the old writer ends, and the next checkpoint reads no writers', async () => {
  const [old, late] = [await session(), await session()];
  await pool.query(OTHER_TRANSACTIONS);
  await old.query('BEGIN; SELECT pg_current_xact_id()');
  await pool.query(OTHER_TRANSACTIONS);
  await traffic();
  await late.query('BEGIN');
  await insert('1', { on: late });
  await traffic();
  await old.query('COMMIT');
  await traffic();
  await late.query('COMMIT');
  await insert('2');
  expect(await drain()).toEqual(['1', '2']);
});

it('a checkpoint from before the crash of a server process is never final', async () => {
  await traffic();
  const checkpoints = await new Checkpoints(relay, names).take();
  const final = async () =>
    (await relay.query(`SELECT ${finalSequence('$1')} AS n`, [checkpoints])).rows[0].n;
  await pool.query('SELECT pg_current_xact_id(); CHECKPOINT');
  expect(await final()).not.toBeNull();
  const crashed = once(
    report.on('error', () => undefined),
    'error',
  );
  const { rows } = await pool.query('SELECT pg_backend_pid() AS pid');
  process.kill(rows[0].pid, 'SIGKILL');
  await crashed;
  // The server ends its sessions one by one, so an old one may still answer. It takes a new one only after the recovery.
  const recovered = () =>
    asAdmin(server.url, async () => undefined).then(
      () => true,
      () => false,
    );
  await until(recovered, Boolean);
  expect(
    await until(
      () => final().catch(() => 'down'),
      (found) => found !== 'down',
    ),
  ).toBeNull();
});

/** Holds advisory lock 1, so that a statement which asks for it stalls. */
async function gate() {
  const holder = await session();
  await holder.query('SELECT pg_advisory_lock(1)');
  return {
    stalled: () =>
      until(
        () => holder.query('SELECT FROM pg_locks WHERE NOT granted'),
        ({ rowCount }) => rowCount === 1,
      ),
    open: () => holder.query('SELECT pg_advisory_unlock(1)'),
  };
}
