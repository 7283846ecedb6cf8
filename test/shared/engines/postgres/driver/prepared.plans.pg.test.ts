import { assert, describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { outboxRow } from '../../../../../shared/store-suite/outbox/harness.ts';
import { claimRequest, inboxRow, limits } from '../../../../support/inbox-rows.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { until } from '../../../../support/until.ts';

const BURST = 3_000;

/** Both stores on one connection, in tables that are analysed only when the test says so. */
async function warmFunction() {
  const db = await createMigratedDatabase();
  const database = connect({ url: db.url }, { max: 1 });
  onTestFinished(() => database.end().then(db.drop));
  for (const table of ['inbox_messages', 'inbox_keys', 'outbox_messages'])
    await db.pool.query(`ALTER TABLE ${table} SET (autovacuum_enabled = false)`);
  const [inbox, outbox] = [postgresInboxStore(database), postgresOutboxStore(database)];
  // Keys descend, so that a scan in their order finds the oldest one last.
  let key = 99_999;
  return {
    database,
    inbox,
    analyse: () => db.pool.query('VACUUM ANALYZE inbox_messages, inbox_keys, outbox_messages'),

    /** Adds this many keyed messages to each box, and as many without a key. */
    async add(count: number) {
      const keys = Array.from({ length: count }, () => [String(key--), null]).flat();
      await inbox.ingest(
        keys.map((partitionKey) => inboxRow({ partitionKey, externalMessageId: crypto.randomUUID() })),
      );
      await outbox.add(keys.map((partitionKey) => outboxRow({ partitionKey })));
    },

    /** Handles one message of each kind, and publishes two. */
    async work() {
      for (const _kind of ['keyed', 'unkeyed']) {
        const [message] = (await inbox.claim(claimRequest({ limit: 1 }))).messages;
        assert(message);
        const transaction = await inbox.begin(limits);
        assert(await inbox.markProcessed(transaction, message));
        await transaction.commit();
      }
      await outbox.survey();
      const lease = await outbox.lease({ destination: 'orders', limit: 2, leaseMs: 60_000 });
      assert(lease);
      const { messages: published } = await outbox.read(lease, { limit: 2, maxBytes: 10_000 });
      await outbox.settle(
        lease,
        { published, failed: [], rejected: [] },
        { leaseMs: 0, afterSuccess: 'keep', onFailedKey: 'block' },
      );
    },

    /** Adds messages of another type. A third share one key, a third have one each, and the rest none. */
    addForBatches: (count: number) =>
      inbox.ingest(
        Array.from({ length: count }, (_, n) =>
          inboxRow({ messageType: 'many', partitionKey: ['k', String(key--), null][n % 3] }),
        ),
      ),

    /** Handles a batch of that type with keys, and one without. */
    async batches(limit: number) {
      for (const _kind of ['keyed', 'unkeyed']) {
        const { messages } = await inbox.claim(claimRequest({ messageType: 'many', limit, perKey: limit }));
        if (messages.length > 0) assert(await inbox.commitProcessed?.(await inbox.begin(limits), messages));
      }
    },

    /** Rows read so far, by table or index. A session reports them late, so this waits until `written` outbox writes show. */
    async reads(written: number): Promise<Record<string, number>> {
      const settled =
        "SELECT FROM pg_stat_user_tables WHERE relname = 'outbox_messages' AND n_tup_ins + n_tup_upd = $1";
      await until(async () => (await database.query(settled, [written])).rowCount, Boolean, 30_000);
      const { rows } = await database.query(`
        SELECT relname, pg_stat_get_tuples_returned(oid)::int AS n FROM pg_class WHERE relnamespace = 'public'::regnamespace`);
      return Object.fromEntries(rows.map((row) => [row['relname'], row['n']]));
    },
  };
}

const quietTimes = [
  { tables: 'never analysed', rows: undefined },
  { tables: 'analysed when empty', rows: 0 },
  { tables: 'analysed with a few rows', rows: 2 },
];

test.each(quietTimes)(
  'plans kept from a quiet time read only a few rows of a burst: tables $tables',
  async ({ rows }) => {
    const { add, analyse, work, reads } = await warmFunction();
    if (rows) await add(rows);
    if (rows !== undefined) await analyse();
    // The server settles on a plan at the sixth call.
    for (let call = 0; call < 7; call++) await add(1).then(work);
    await add(BURST);
    const written = 2 * ((rows ?? 0) + 7 + 7 + BURST);
    const before = await reads(written);

    await work();

    const after = Object.entries(await reads(written + 2));
    expect(after.filter(([name, n]) => n - (before[name] ?? 0) > BURST / 3)).toEqual([]);
  },
);

test.each(quietTimes)(
  'a batch reads a few rows for each of its messages: tables $tables',
  async ({ rows }) => {
    const { add, addForBatches, analyse, batches, reads } = await warmFunction();
    if (rows) await addForBatches(rows);
    if (rows !== undefined) await analyse();
    for (let call = 0; call < 7; call++) await addForBatches(6).then(() => batches(100));
    await addForBatches(2 * BURST).then(() => add(1));
    const before = await reads(2);

    // Small, because other sessions can keep dead index entries alive, and those count as reads too.
    await batches(10).then(() => batches(10));

    await add(1);
    const after = Object.entries(await reads(4));
    expect(after.filter(([name, n]) => n - (before[name] ?? 0) > BURST / 2)).toEqual([]);
  },
);

describe.each(['itself', 'a wrapper'] as const)('given the pool %s', (given) => {
  test.each(quietTimes)(
    'ingest reads a few rows for each of its messages: tables $tables',
    async ({ rows }) => {
      const { add, analyse, database, inbox, reads } = await warmFunction();
      const wrapper = { query: database.query.bind(database), begin: database.begin.bind(database) };
      const store = given === 'itself' ? inbox : postgresInboxStore(wrapper);
      /** The second row repeats the first under a new key, which must go again. */
      function ingest(): Promise<unknown> {
        const row = inboxRow({ partitionKey: crypto.randomUUID() });
        return store.ingest([row, { ...row, partitionKey: crypto.randomUUID() }]);
      }
      if (rows) await add(rows);
      if (rows !== undefined) await analyse();
      for (let call = 0; call < 7; call++) await ingest();
      await add(BURST);
      const written = 2 * ((rows ?? 0) + BURST);
      const before = await reads(written);

      await ingest();

      await add(1);
      const after = Object.entries(await reads(written + 2));
      expect(after.filter(([name, n]) => n - (before[name] ?? 0) > BURST / 3)).toEqual([]);
    },
  );
});

test('the largest batches of a few keys can be claimed', async () => {
  const { analyse, database, inbox } = await warmFunction();
  const request = claimRequest({ limit: 30_000, perKey: 10_000, maxBytes: 1_000_000 });
  await analyse();
  await inbox.ingest(['0', '1', '2'].map((partitionKey) => inboxRow({ partitionKey })));
  await inbox.release((await inbox.claim(request)).messages);
  await database.query(`
    INSERT INTO public.inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc, state, partition_key)
    SELECT gen_random_uuid(), 'shop', n, 'order.placed', '1', now(), 0, n % 3 FROM generate_series(1, 30000) n`);
  expect((await inbox.claim(request)).messages.length).toBe(30_000);
});

test("the application's triggers do not inherit the planner settings of those plans", async () => {
  const { database, add, work } = await warmFunction();
  await database.query(`
    CREATE TABLE public.seen (scans text, plans text);
    CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO public.seen VALUES (current_setting('enable_seqscan'), current_setting('plan_cache_mode'));
      RETURN NULL;
    END $$;
    CREATE TRIGGER note AFTER UPDATE ON public.inbox_messages EXECUTE FUNCTION public.note()`);

  await add(1).then(work);

  const { rows } = await database.query('SELECT DISTINCT * FROM public.seen');
  expect(rows).toEqual([{ scans: 'on', plans: 'auto' }]);
});
