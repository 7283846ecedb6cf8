import pg from 'pg';
import { afterAll, assert, beforeAll, describe, expect, test } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import type { InboxDatabase } from '../../../../../shared/engines/postgres/driver/database.ts';
import { claimHeads, claimUnkeyed } from '../../../../../shared/engines/postgres/inbox/claim.ts';
import { insertNew } from '../../../../../shared/engines/postgres/inbox/ingest.ts';
import { keyLeases } from '../../../../../shared/engines/postgres/inbox/lease-keys.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { claimRequest, inboxRow, limits } from '../../../../support/inbox-rows.ts';

const { url, admin } = await countingServer();
const names = postgresNames();
const database = connect({ url });
const store = postgresInboxStore(database, names);
const query = { ...claimRequest({ maxRetries: 7 }), joining: false };
afterAll(() => database.end());

/** Every statement that the store sends to claim and settle an unkeyed and a keyed message. */
async function sentWhileHandling(): Promise<[string, string, unknown[]][]> {
  const sent = new Map<string, unknown[]>();
  const query = (text: string, values: unknown[] = []) => {
    if (!text.startsWith('SET ')) sent.set(text, values);
    return admin.query(text, values);
  };
  const begin = async () => Object.assign(await database.begin(limits), { executor: { query } });
  const recording = postgresInboxStore({ query, begin }, names);
  for (const _kind of ['keyed', 'unkeyed']) {
    const [done, failed, released] = (await recording.claim(claimRequest({ limit: 3 }))).messages;
    assert(done && failed && released);
    const transaction = await recording.begin(limits);
    await recording.markProcessed(transaction, done);
    await transaction.commit();
    await recording.markFailed([{ message: failed, reason: 'no', retryInSeconds: 1 }], claimRequest());
    await recording.release([released]);
  }
  await recording.secondsToNextDue(claimRequest());
  // A mark fails on purpose when it runs a second time.
  return [...sent].map(([text, values]) => [text, text.replace('Relaybox lost a lease', '0'), values]);
}

interface Plan {
  readonly 'Node Type': string;
  readonly 'Relation Name'?: string;
  readonly 'Shared Hit Blocks': number;
  readonly 'Shared Read Blocks': number;
  readonly Plans?: readonly Plan[];
}

/** Runs EXPLAIN ANALYZE on a statement and rolls it back. */
async function explain(text: string, values: unknown[]): Promise<{ buffers: number; scanned: string[] }> {
  // Dead rows from the rollback would add to the next cost. Freezing puts every page in the same state, which matters
  // because a lock on a frozen page reads one page more.
  await admin.query('VACUUM (FREEZE) inbox_messages, inbox_keys');
  const client = await admin.connect();
  try {
    await client.query('BEGIN');
    const { rows } = await client.query(`EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${text}`, values);
    const plan = rows[0]['QUERY PLAN'][0].Plan as Plan;
    return { buffers: plan['Shared Hit Blocks'] + plan['Shared Read Blocks'], scanned: sequential(plan) };
  } finally {
    await client.query('ROLLBACK');
    client.release();
  }
}

function sequential(plan: Plan): string[] {
  const own = plan['Node Type'] === 'Seq Scan' ? [String(plan['Relation Name'])] : [];
  // Any planner scans a table of ten rows.
  return [...own.filter((name) => name !== 'inbox_lanes'), ...(plan.Plans ?? []).flatMap(sequential)];
}

async function claimKeyed(on: InboxDatabase, given: typeof query) {
  return await claimHeads(on, names, given, (await keyLeases(on, names).leaseKeys(given)).leased);
}

/** What a claim of a type's due messages reads: the unkeyed, the keys' leases, the keys' heads. */
async function claimOf(messageType: string) {
  const costs: Awaited<ReturnType<typeof explain>>[] = [];
  let leased: pg.QueryResult | undefined;
  const explaining = {
    begin: () => database.begin(limits),
    // Only the keys' leases really run, because the statement for the heads needs them.
    async query(text: string, values: unknown[] = []) {
      if (costs.push(await explain(text, values)) === 2) leased = await admin.query(text, values);
      return leased ?? { rows: [], rowCount: 0 };
    },
  };
  await claimUnkeyed(explaining, names, { ...query, messageType });
  await claimKeyed(explaining, { ...query, messageType });
  const [unkeyed, keyed, heads] = costs;
  assert(unkeyed && keyed && heads);
  await admin.query(
    `UPDATE inbox_keys SET lock_token = NULL, locked_until_utc = '-infinity' WHERE lock_token IS NOT NULL`,
  );
  return { unkeyed, keyed, heads };
}

const insert = `INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc, state,
  partition_key, next_attempt_at_utc, processed_at_utc, blocks_key, last_error)`;

beforeAll(async () => {
  await admin.query(
    `${insert} SELECT gen_random_uuid(), 'shop', 'history' || n, 'order.placed', '{}', now(), 2, CASE WHEN n % 2 = 0 THEN 'h' || n END, NULL, now(), false, NULL
     FROM generate_series(1, 200000) n`,
  );
  // Two types have the same due rows, and one also has rows that are not due. They share the tables, so the indexes
  // are equally deep for both.
  for (const messageType of ['order.placed', 'order.twin']) {
    for (const keyed of [false, true]) {
      const due = Array.from({ length: 200 }, (_, n) =>
        inboxRow({
          messageType,
          externalMessageId: `${messageType} ${keyed} ${n}`,
          partitionKey: keyed ? `${messageType} ${n}` : null,
          payload: JSON.stringify('x'.repeat(400)),
        }),
      );
      await store.ingest(due);
    }
  }
  // A tiny table is simply read as a whole.
  await admin.query(
    `INSERT INTO inbox_keys (consumer, source, partition_key, head_sequence, head_type) SELECT '', 'shop', 'other' || n, n, 'other' FROM generate_series(1, 10000) n`,
  );
  await admin.query('VACUUM ANALYZE inbox_messages, inbox_keys, inbox_lanes');
});

test('claims are heap-only updates: no index is written', async () => {
  // A new connection, so its counters start at zero.
  const client = new pg.Client(url);
  await client.connect();
  try {
    await client.query('BEGIN');
    const own = { begin: () => database.begin(limits), query: client.query.bind(client) };
    const unkeyedRows = await claimUnkeyed(own, names, query);
    const keyedRows = await claimKeyed(own, query);
    expect([unkeyedRows.length, keyedRows.length]).toEqual([50, 50]);
    const { rows } = await client.query(
      `SELECT relname, n_tup_upd::int AS updates, n_tup_hot_upd::int AS heap_only FROM pg_stat_xact_user_tables
       WHERE schemaname = 'public' AND relname IN ('inbox_messages', 'inbox_keys') ORDER BY relname`,
    );
    expect(rows).toEqual([
      { relname: 'inbox_keys', updates: 50, heap_only: 50 },
      { relname: 'inbox_messages', updates: 100, heap_only: 100 },
    ]);
  } finally {
    await client.end();
  }
});

describe('a claim’s cost does not depend on what is not due', () => {
  test('200,000 ended rows, 10,000 waiting keys, 100,000 delayed messages and a blocked key with 100,000 followers', async () => {
    await admin.query(
      `${insert} SELECT gen_random_uuid(), 'shop', 'delayed' || n, 'order.placed', '{}', now(), 0, NULL, now() + interval '1 h', NULL, false, NULL
       FROM generate_series(1, 100000) n;
       ${insert} SELECT gen_random_uuid(), 'shop', 'waiting' || n, 'order.placed', '{}', now(), 0, 'w' || n, now() + interval '1 h', NULL, false, 'no'
       FROM generate_series(1, 10000) n;
       ${insert} SELECT gen_random_uuid(), 'shop', 'blocked' || n, 'order.placed', '{}', now(), CASE WHEN n = 1 THEN 3 ELSE 0 END, 'b', NULL,
         CASE WHEN n = 1 THEN now() END, n = 1, CASE WHEN n = 1 THEN 'no' END
       FROM generate_series(1, 100000) n;
       INSERT INTO inbox_keys (consumer, source, partition_key, head_sequence, head_type, next_attempt_at_utc, blocked)
       SELECT '', 'shop', partition_key, min(sequence), 'order.placed', max(next_attempt_at_utc), partition_key = 'b'
       FROM inbox_messages WHERE partition_key LIKE 'w%' OR partition_key = 'b' GROUP BY partition_key`,
    );
    // The statistics are stale on purpose: a burst arrives faster than autovacuum.
    for (const round of ['at once', 'analysed']) {
      const [twin, mixed] = [await claimOf('order.twin'), await claimOf('order.placed')];
      for (const part of ['unkeyed', 'keyed', 'heads'] as const) {
        console.info(`${part} ${round}: ${twin[part].buffers} buffers without, ${mixed[part].buffers} with`);
        expect(mixed[part].scanned, `${part} ${round}`).toEqual([]);
        expect(mixed[part].buffers, `${part} ${round}`).toBeLessThanOrEqual(twin[part].buffers * 1.2);
      }
      await admin.query('VACUUM ANALYZE inbox_messages, inbox_keys');
    }
  });

  test('no statement reads a table from end to end', async () => {
    const rows = Array.from({ length: 100 }, (_, n) => ({
      n,
      ...inboxRow({ partitionKey: `k${n % 9}` }),
      id: `00000000-0000-0000-0000-${String(n).padStart(12, '0')}`,
    }));
    const ingest = insertNew(names, { rows: JSON.stringify(rows), sequence: names.inboxSequence });
    const statements: [string, string, unknown[]][] = [
      ['ingest', ingest.text, [...(ingest.values ?? [])]],
      ...(await sentWhileHandling()),
    ];
    for (const [what, text, values] of statements) {
      const { scanned, buffers } = await explain(text, values);
      expect(scanned, what).toEqual([]);
      expect(buffers, what).toBeLessThan(what === 'ingest' ? 20_000 : 2_000);
    }
  });
});

test('the search for the next due time stops at the first message that is free', async () => {
  await admin.query(`${insert} SELECT gen_random_uuid(), 'shop', 'backlog-' || i, 'backlog', repeat('x', 400), now(), 0,
    NULL, NULL, NULL, false, NULL FROM generate_series(1, 1000) AS i`);
  const costs: number[] = [];
  async function query(text: string, values: unknown[] = []) {
    costs.push((await explain(text, values)).buffers);
    return await admin.query(text, values);
  }
  const explaining = postgresInboxStore({ query, begin: () => database.begin(limits) }, names);
  expect(await explaining.secondsToNextDue({ consumer: '', messageType: 'backlog' })).toBe(0);
  expect(Math.max(...costs)).toBeLessThan(20);
});
