import { assert, onTestFinished } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { outboxRow } from '../../../../../shared/store-suite/outbox/harness.ts';
import { claimRequest, inboxRow, limits } from '../../../../support/inbox-rows.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { until } from '../../../../support/until.ts';

/** Both stores on one connection, in tables that are analysed only when the test says so. */
export async function warmFunction() {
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
