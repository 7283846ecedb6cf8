import { afterAll, expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresOutbox } from '../../../../../shared/engines/postgres/index.ts';
import { postgresOperations } from '../../../../../shared/engines/postgres/operations/operations.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { doctor } from '../../../../../shared/operations/doctor/doctor.ts';
import { outboxRow } from '../../../../../shared/store-suite/outbox/harness.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

// With these, the catalog quotes the partition key, and prints the bounds in a zone that the server cannot read.
const printing = { quote_all_identifiers: 'on', datestyle: 'SQL, DMY', timezone: 'Asia/Jakarta' };
const { pool, tables, url, drop } = await createMigratedDatabase(printing);
const database = connect({ url });
const store = postgresOutboxStore(database, tables);
const { operations } = postgresOperations({ source: database, leases: store });
afterAll(async () => {
  await database.end();
  await drop();
});

const ARCHIVE = 'outbox_messages_archive';
const partition = (name: string, from: string, to: string) =>
  pool.query(`CREATE TABLE ${name} PARTITION OF ${ARCHIVE} FOR VALUES FROM (${from}) TO (${to})`);
const finding = async () => (await doctor(operations)).findings.find(({ check }) => check === 'archive');

/** How often a relay got the message to publish. */
let reads = 0;

async function relay(): Promise<void> {
  const lease = await store.lease({ destination: 'orders', leaseMs: 60_000, limit: 64 });
  if (lease === undefined) throw new Error('No lease was free.');
  try {
    const { messages } = await store.read(lease, { limit: 10, maxBytes: 10_000 });
    reads += messages.length;
    const options = { afterSuccess: 'archive', onFailedKey: 'block', leaseMs: 60_000 } as const;
    await store.settle(lease, { published: messages, failed: [], rejected: [] }, options);
  } finally {
    await store.release(lease);
  }
}

it('names a missing partition of the archive, and publishes nothing again until it exists', async () => {
  await pool.query(`ALTER TABLE ${ARCHIVE} RENAME TO former;
    CREATE TABLE ${ARCHIVE} (LIKE former INCLUDING ALL) PARTITION BY RANGE (processed_at_utc)`);
  await partition('older', 'MINVALUE', "now() - interval '2 days'");
  await partition('later', "now() + interval '2 days'", 'MAXVALUE');
  const client = await pool.connect();
  await client.query('BEGIN');
  await postgresOutbox().add(client, { destination: 'orders', messageType: 't', payload: {} });
  await client.query('COMMIT');
  client.release();
  expect(await finding()).toMatchObject({ severity: 'warning', what: expect.stringContaining(ARCHIVE) });

  await expect(relay()).rejects.toMatchObject({ code: '23514' });
  await expect(relay()).rejects.toThrow(/no partition for the current time/);
  expect(reads).toBe(1);

  await partition('today', "now() - interval '1 day'", "now() + interval '1 day'");
  expect(await finding()).toMatchObject({ severity: 'ok' });
  await relay();
  expect((await pool.query('SELECT FROM today')).rowCount).toBe(1);
});

it('keeps a published row whose partition was dropped, and archives the rest of its batch', async () => {
  await pool.query(`DROP TABLE ${ARCHIVE};
    CREATE TABLE ${ARCHIVE} (LIKE former INCLUDING DEFAULTS) PARTITION BY RANGE (created_at_utc)`);
  await partition('last_year', "now() - interval '400 days'", "now() - interval '300 days'");
  const [old, recent] = [outboxRow(), outboxRow()];
  await store.add([old, recent]);
  await pool.query("UPDATE outbox_messages SET created_at_utc = now() - interval '45 days' WHERE id = $1", [
    old.id,
  ]);
  // Without the current partition, every row would be kept, and then lost to retention.
  await expect(relay()).rejects.toMatchObject({ code: '23514' });

  await partition('recent', "now() - interval '30 days'", "now() + interval '30 days'");
  await relay();
  expect((await pool.query('SELECT id FROM recent')).rows).toEqual([{ id: recent.id }]);
  expect((await pool.query('SELECT id, state, last_error FROM outbox_messages')).rows).toEqual([
    { id: old.id, state: 2, last_error: expect.stringContaining('not archived') },
  ]);
});
