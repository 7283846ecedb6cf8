import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { shielded } from '../../../../../shared/engines/postgres/driver/execute.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import type { FullOutboxStore, LaneLease } from '../../../../../shared/outbox/store/store.ts';
import { KEEP, mustLease, outboxRow, outcome } from '../../../../../shared/store-suite/outbox/harness.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

/** A node of `EXPLAIN (FORMAT JSON)`. */
interface PlanNode {
  readonly 'Node Type': string;
  readonly 'Relation Name'?: string;
  readonly 'Index Name'?: string;
  readonly 'Shared Hit Blocks'?: number;
  readonly 'Shared Read Blocks'?: number;
  readonly Plans?: readonly PlanNode[];
}

const BUCKETS = Array.from({ length: 16 }, (_, bucket) => bucket);

const { admin } = await countingServer();
const names = postgresNames();
let store: FullOutboxStore;
/** Statements of the store, newest last. */
const sent: { readonly text: string; readonly values: unknown[] }[] = [];

beforeAll(async () => {
  store = postgresOutboxStore(
    {
      query(text, values = []) {
        sent.push({ text, values });
        return admin.query(text, values);
      },
    },
    names,
  );
  await insert({ count: 200_000, lane: 'orders', state: 2, ended: 'now()' });
  await insert({ count: 200, lane: 'orders', key: "'k' || i % 20" });
  await insert({ count: 50, lane: 'orders', next: "now() + interval '1 hour'" });
  await admin.query(`VACUUM ANALYZE ${names.outbox}`);
});

interface Rows {
  readonly count: number;
  readonly lane: string;
  readonly key?: string;
  readonly next?: string;
  readonly state?: number;
  readonly ended?: string;
  readonly sequence?: string;
}

async function insert(rows: Rows): Promise<void> {
  const { count, lane, key = 'NULL', next = 'NULL', state = 0, ended = 'NULL' } = rows;
  const sequence = rows.sequence ?? `nextval('"public"."outbox_messages_relaybox_seq"')`;
  await admin.query(
    `INSERT INTO ${names.outbox} (id, destination, message_type, payload, created_at_utc, partition_key,
       next_attempt_at_utc, state, processed_at_utc, sequence)
     SELECT gen_random_uuid(), $1, 't', repeat('x', 400), now(), ${key}, ${next}, $2, ${ended}, ${sequence}
     FROM generate_series(1, $3) AS i`,
    [lane, state, count],
  );
}

async function explain(
  statement: { readonly text: string; readonly values: unknown[] },
  options = '',
): Promise<PlanNode> {
  const { rows } = await admin.query(`EXPLAIN (FORMAT JSON${options}) ${statement.text}`, statement.values);
  return rows[0]['QUERY PLAN'][0].Plan;
}

function nodesOf(node: PlanNode): PlanNode[] {
  return [node, ...(node.Plans ?? []).flatMap(nodesOf)];
}

/** How the statements that `work` sends find rows of the outbox: by which index, or `Seq Scan`. */
async function waysToRows(work: () => Promise<unknown>): Promise<string[]> {
  sent.length = 0;
  await work();
  const ways = new Set<string>();
  for (const statement of [...sent]) {
    for (const node of nodesOf(await explain(statement))) {
      const index = node['Index Name'];
      if (index?.startsWith('ix_outbox_messages_') || index === 'outbox_messages_pkey') ways.add(index);
      if (node['Node Type'] === 'Seq Scan' && node['Relation Name'] === 'outbox_messages')
        ways.add('Seq Scan');
    }
  }
  return [...ways].map((way) => way.replace('ix_outbox_messages_', '')).sort();
}

describe('with 200,000 rows of history, every statement finds its rows by a small index', () => {
  it('the list of lanes and the next due time', async () => {
    expect(await waysToRows(() => store.survey())).toEqual(['claimed', 'ready', 'waiting']);
    expect(await waysToRows(() => store.survey({ failedKeys: true }))).toEqual([
      'claimed',
      'failed_keys',
      'ready',
      'waiting',
    ]);
  });

  it('lease, read, hold and settle', async () => {
    let lease = { destination: 'orders', token: '', buckets: [] } as LaneLease;
    const leasing = waysToRows(async () => {
      lease = await mustLease(store, 'orders');
    });
    expect(await leasing).toEqual(['ready', 'waiting']);
    const read = (except: readonly string[]) => store.read(lease, { limit: 50, maxBytes: 1e7, except });
    const messages = (await read([])).messages;
    expect(await waysToRows(() => read([]))).toEqual([
      'blocking',
      'outbox_messages_pkey',
      'ready',
      'waiting',
    ]);
    const underWay = messages.map(({ id }) => id);
    expect(await waysToRows(() => read(underWay))).toEqual([
      'blocking',
      'outbox_messages_pkey',
      'ready',
      'waiting',
    ]);

    const failing = messages[0];
    if (!failing) throw new Error('a message was to be read');
    const failed = [{ message: failing, reason: 'x', retryInSeconds: 0 }];
    const settled = [outcome({ published: messages.slice(40) }), outcome({ failed })];
    for (const settlement of settled) {
      expect(await waysToRows(() => store.settle(lease, settlement, KEEP))).toEqual(['outbox_messages_pkey']);
    }
    const holding = await waysToRows(() => read([]));
    expect(sent.some(({ text }) => text.includes('SET parked = true'))).toBe(true);
    expect(holding).toEqual(['blocking', 'outbox_messages_pkey', 'ready', 'waiting']);
    const published = (await read([])).messages.filter(({ id }) => id === failing.id);
    expect(published).toHaveLength(1);
    const releasing = await waysToRows(() =>
      store.settle(lease, outcome({ published }), { ...KEEP, afterSuccess: 'delete' }),
    );
    expect(releasing).toEqual(['blocking', 'outbox_messages_pkey']);
    await store.release(lease);
  });

  it('also where the statistics are those of an empty backlog', async () => {
    await insert({ count: 20_000, lane: 'stale', key: "'k' || i % 100" });
    expect(await waysToRows(() => store.survey())).toEqual(['claimed', 'ready', 'waiting']);
    const lease = await mustLease(store, 'stale');
    const ways = await waysToRows(() => store.read(lease, { limit: 50, maxBytes: 1e7 }));
    expect(ways).toEqual(['blocking', 'outbox_messages_pkey', 'ready', 'waiting']);
    await store.release(lease);
  });
});

it('the plans that a connection keeps from an almost empty table would still serve a burst', async () => {
  const quiet = await createMigratedDatabase();
  const database = connect({ url: quiet.url }, { max: 1 });
  onTestFinished(() => database.end().then(quiet.drop));
  const warm = postgresOutboxStore(database);
  await warm.add([outboxRow()]);
  await quiet.pool.query('VACUUM ANALYZE');
  await warm.survey();
  const { rows } = await database.query(
    "SELECT name FROM pg_prepared_statements WHERE statement LIKE '%unfloored%'",
  );
  // With another search path, the server would plan it again.
  const plan = JSON.stringify((await shielded(database).query(`EXPLAIN EXECUTE ${rows[0]?.['name']}`)).rows);
  expect(plan).toContain('ix_outbox_messages_ready');
  expect(plan).not.toContain('Seq Scan on outbox_messages');
});

it('a lease on a quiet lane reads fewer pages than the lane has buckets', async () => {
  await insert({ count: 1, lane: 'quiet' });
  await store.release(await mustLease(store, 'quiet'));
  await store.release(await mustLease(store, 'quiet'));
  const leasing = sent.findLast(({ text }) => text.includes('AS taken')) ?? expect.fail('No lease was sent');
  expect(buffersOf(await explain(leasing, ', ANALYZE, BUFFERS'))).toBeLessThan(64);
});

it('a survey reads the table of leases once', async () => {
  await store.survey();
  const nodes = nodesOf(await explain(sent.at(-1) ?? expect.fail('No survey was sent')));
  expect(nodes.filter((node) => node['Relation Name'] === 'outbox_leases')).toHaveLength(1);
});

describe('promise 7: blocked messages do not slow down due ones', () => {
  it('one key with 100,000 followers and 10,000 keys that wait leave a read at most 1.2 times as expensive', async () => {
    // Two lanes have the same due rows, and one also has blocked keys. They share the table, so the indexes are
    // equally deep for both.
    const hot = await keyIn(BUCKETS);
    await insert({ count: 10_000, lane: 'mixed', key: "'waits-' || i", next: "now() + interval '1 hour'" });
    await insert({ count: 1, lane: 'mixed', key: `'${hot}'`, next: "now() + interval '1 hour'" });
    await insert({ count: 100_000, lane: 'mixed', key: `'${hot}'` });
    for (const lane of ['mixed', 'twin']) {
      await insert({ count: 5_000, lane, key: "CASE WHEN i % 2 = 0 THEN 'free-' || i END" });
    }
    const began = performance.now();
    const met = await meetFollowers('mixed');
    console.info(`met 100,000 followers in ${met} reads, ${Math.round(performance.now() - began)} ms`);
    await admin.query(`VACUUM ANALYZE ${names.outbox}`);

    const [twin, mixed] = [await costOf('twin'), await costOf('mixed')];
    console.info('a read without and with blocked keys', twin, mixed);
    expect([twin.messages, mixed.messages]).toEqual([100, 100]);
    expect(mixed.buffers).toBeLessThanOrEqual(1.2 * twin.buffers);
  });

  it('listing the lanes takes a few hundred steps, however much waits in them', async () => {
    expect(await waysToRows(() => store.survey())).toEqual(['claimed', 'ready', 'waiting']);
    const due = await explain(sent.at(-1) ?? { text: '', values: [] }, ', ANALYZE, BUFFERS');
    expect(buffersOf(due)).toBeLessThan(1_000);
  });
});

/** Reads until only due rows come back. Returns the number of reads. */
async function meetFollowers(destination: string): Promise<number> {
  const lease = await leaseOf(destination);
  const except: string[] = [];
  for (let reads = 1; ; reads++) {
    const { messages, more } = await store.read(lease, { limit: 1000, maxBytes: 1e7, except });
    except.push(...messages.map(({ id }) => id));
    if (!more) {
      await store.release(lease);
      return reads;
    }
  }
}

async function costOf(lane: string): Promise<{ messages: number; buffers: number; medianMs: number }> {
  const lease = await leaseOf(lane);
  const times: number[] = [];
  let messages = 0;
  for (let n = 0; n < 21; n++) {
    const began = performance.now();
    messages = (await store.read(lease, { limit: 100, maxBytes: 1e7 })).messages.length;
    times.push(performance.now() - began);
  }
  const statement = sent.at(-1) ?? { text: '', values: [] };
  const buffers = buffersOf(await explain(statement, ', ANALYZE, BUFFERS'));
  await store.release(lease);
  return { messages, buffers, medianMs: times.sort((a, b) => a - b)[10] ?? Number.NaN };
}

async function leaseOf(destination: string): Promise<LaneLease> {
  const lease = await store.lease({ destination, limit: 16, leaseMs: 60_000, buckets: BUCKETS });
  if (!lease) throw new Error('the buckets are free');
  return lease;
}

function buffersOf(plan: PlanNode): number {
  return (plan['Shared Hit Blocks'] ?? 0) + (plan['Shared Read Blocks'] ?? 0);
}

async function keyIn(buckets: readonly number[]): Promise<string> {
  const { rows } = await admin.query(
    `SELECT 'hot-' || n AS key FROM generate_series(1, 5000) AS n WHERE (hashtextextended('hot-' || n, 0) & 63) = ANY ($1) LIMIT 1`,
    [buckets],
  );
  return rows[0].key;
}
