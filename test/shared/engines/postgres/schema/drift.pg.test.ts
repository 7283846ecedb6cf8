import { afterAll, describe, expect, test } from 'vitest';
import { Deadline } from '../../../../../shared/core/deadline.ts';
import { silent } from '../../../../../shared/core/telemetry.ts';
import { needs, tablesOf, type WorkerKind } from '../../../../../shared/engines/common/grants.ts';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { checkSchema } from '../../../../../shared/engines/postgres/schema/check.ts';
import { expectedSchema } from '../../../../../shared/engines/postgres/schema/expected-schema.ts';
import { migrate } from '../../../../../shared/engines/postgres/schema/migrate.ts';
import { versionTableSql } from '../../../../../shared/engines/postgres/schema/migration-steps.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { maintain } from '../../../../../shared/operations/maintain.ts';
import { operate } from '../../../../../shared/operations/operate.ts';
import { sqsEvent } from '../../../../../shared/testing/events.ts';
import { urlAs } from '../../../../support/database.ts';
import { everyFunction, order, settingsAt } from '../../../../support/engine/tour.ts';
import { errorWith } from '../../../../support/errors.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const { pool, url, tables: names, drop } = await createMigratedDatabase();
const admin = postgresAdmin.connect({ url }, {}, {});
afterAll(async () => {
  await admin.end();
  await drop();
});

/** The doctor's findings about the schema, as one text. */
async function diagnosis(...checks: string[]): Promise<string> {
  const found = [];
  for (const { check, look } of admin.operations.checks)
    if (checks.includes(check)) found.push(...(await look()));
  return found.map(({ what }) => what).join('\n');
}

/** A description of the schema that does not depend on the code under test. */
async function dump(): Promise<string[]> {
  const { rows } = await pool.query(`
    SELECT concat_ws(' ', relname, relpersistence, reloptions, pg_get_indexdef(oid)) AS line FROM pg_class WHERE relnamespace = 'public'::regnamespace
    UNION SELECT concat_ws(' ', table_name, column_name, data_type, is_nullable, column_default) FROM information_schema.columns
      WHERE table_schema = 'public' AND table_name NOT LIKE '%archive'
    UNION SELECT concat_ws(' ', conname, pg_get_constraintdef(oid)) FROM pg_constraint WHERE connamespace = 'public'::regnamespace AND contype <> 'n'
    UNION SELECT concat_ws(' ', proname, has_function_privilege('public', oid, 'EXECUTE')) FROM pg_proc WHERE pronamespace = 'public'::regnamespace`);
  return rows.map(({ line }) => line).sort();
}

const whole = await dump();
const outboxRows = `INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc, partition_key)
  SELECT gen_random_uuid(), 'd', 't', '{}', now(), 'k' FROM generate_series(1, 3)`;
const inboxRows = `INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc, partition_key)
  SELECT gen_random_uuid(), 's', gen_random_uuid(), 't', '{}', now(), 'k' FROM generate_series(1, 3)`;

test('the expectations cover every table, sequence, index, column and key that the migrations create', async () => {
  const { rows } = await pool.query(`
    SELECT relname AS name FROM pg_class WHERE relnamespace = 'public'::regnamespace
    UNION SELECT domain_name FROM information_schema.domains WHERE domain_schema = 'public'
    UNION SELECT conname FROM pg_constraint WHERE connamespace = 'public'::regnamespace AND conrelid <> 0 AND contype <> 'n'
    UNION SELECT table_name || '.' || column_name FROM information_schema.columns
    WHERE table_schema = 'public' AND (table_name NOT LIKE '%archive' OR column_name IN ('parked', 'blocks_key', 'erased_at_utc', 'tenant'))`);
  const expected = expectedSchema(names, false).flatMap(({ name, columns, key }) => [
    name,
    ...(key ? [`${name}_pkey`] : []),
    ...[...columns.keys()].map((column) => `${name}.${column}`),
  ]);
  expect(expected.map((name) => name.replace(/"public"\.|"/g, '')).sort()).toEqual(
    rows
      .map(({ name }) => name)
      .filter((name) => !name.startsWith('deals'))
      .sort(),
  );
});

test('every table that churns is vacuumed early', async () => {
  const { rows } = await pool.query(
    `SELECT t FROM unnest($1::text[]) t JOIN pg_class ON oid = t::regclass WHERE concat(reloptions) !~ 'vacuum_scale_factor'`,
    [tablesOf(names)],
  );
  expect(rows.map(({ t }) => t).sort()).toEqual([names.outboxArchive, names.version]);
});

test.each<[string, RegExp, WorkerKind?]>([
  ['DROP TABLE outbox_leases', /outbox_leases"? is missing/, 'relay'],
  ['DROP TABLE relaybox_workers', /relaybox_workers"? is missing/, 'relay'],
  ['DROP TABLE inbox_messages', /inbox_messages" is missing/, 'handler'],
  [
    'DROP TABLE outbox_messages, outbox_messages_archive, inbox_keys',
    /outbox_messages" is missing/,
    'consumer',
  ],
  [
    `ALTER TABLE inbox_receipts DROP CONSTRAINT inbox_receipts_pkey; INSERT INTO inbox_receipts (digest) VALUES ('a'), ('a')`,
    /inbox_receipts"? is missing its primary key/,
    'consumer',
  ],
  ['ALTER TABLE inbox_keys SET UNLOGGED', /inbox_keys"? is unlogged/, 'ingest'],
  [
    `ALTER TABLE outbox_messages ALTER sequence DROP DEFAULT; ${outboxRows}`,
    /outbox_messages" is missing (its|the) default/,
    'relay',
  ],
  [`${inboxRows}; DROP SEQUENCE inbox_messages_relaybox_seq CASCADE`, /relaybox_seq" is missing/, 'ingest'],
  ['DROP FUNCTION relaybox_add, relaybox_cancel', /relaybox_add is missing/],
  ['GRANT EXECUTE ON FUNCTION relaybox_inbox_add TO PUBLIC', /Every login may execute .*relaybox_inbox_add/],
  ['DROP DOMAIN relaybox_in_transaction', /relaybox_in_transaction is missing/],
  [
    'ALTER DOMAIN relaybox_in_transaction DROP CONSTRAINT relaybox_add_needs_begin',
    /relaybox_in_transaction is missing its check constraint/,
  ],
  ['ALTER TABLE outbox_messages DROP COLUMN parked', /column parked .* is missing/],
  ['ALTER TABLE inbox_messages ALTER state SET DEFAULT 2', /column state .* is missing its default \(0\)/],
  ['ALTER TABLE inbox_messages ALTER consumer DROP NOT NULL', /column consumer .* is missing its NOT NULL/],
  [
    'DROP INDEX ix_outbox_messages_ended; CREATE INDEX ix_outbox_messages_ended ON outbox_messages (processed_at_utc) WHERE state IN (2, 3)',
    /_ended" was changed/,
  ],
  [
    'DROP INDEX ix_inbox_messages_identity; CREATE INDEX ix_inbox_messages_identity ON inbox_messages (consumer, source, external_message_id)',
    /ix_inbox_messages_identity/,
    'ingest',
  ],
])('is named and repaired: %s', async (damage, named, worker) => {
  await pool.query(damage);
  if (worker) await expect.soft(checkSchema(pool, names, needs[worker])).rejects.toThrow(named);
  expect.soft(await diagnosis('table', 'index')).toMatch(named);
  expect.soft((await admin.migrate({ dryRun: true })).pending.join()).toMatch(named);
  await admin.migrate({ startEmpty: damage.startsWith('DROP TABLE') });
  expect(await dump()).toEqual(whole);
  expect(await diagnosis('table', 'index', 'sequence', 'unnumbered')).toBe('');
  await admin.check();
});

test('a wider text column is fine, and a narrower one is reported', async () => {
  await pool.query('ALTER TABLE outbox_messages ALTER correlation_id TYPE varchar(10)');
  expect(await diagnosis('table')).toMatch(/correlation_id .* instead of varchar\(200\)/);
  await pool.query(
    'ALTER TABLE outbox_messages ALTER correlation_id TYPE text, ALTER partition_key TYPE text',
  );
  expect(await diagnosis('table', 'index')).toBe('');
});

test('an invalid index is found on each of our tables', async () => {
  for (const table of tablesOf(names)) {
    await pool.query(
      `CREATE INDEX left_ccnew ON ${table} ((1)); UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'left_ccnew'::regclass`,
    );
    expect(await diagnosis('index'), table).toMatch(/left_ccnew is invalid/);
    await pool.query('DROP INDEX left_ccnew');
  }
});

test.each([
  ['outbox', outboxRows, 'relay'],
  ['inbox', inboxRows, 'ingest'],
] as const)(
  'a sequence of the %s that was set back stops the start, and the error says how to set it',
  async (box, rows, worker) => {
    const restart = `ALTER SEQUENCE ${box}_messages_relaybox_seq RESTART`;
    await pool.query(`${rows}; ${restart}`);
    expect(await diagnosis('sequence')).toMatch(/has fallen behind/);
    const message = await checkSchema(pool, names, needs[worker]).then(String, String);
    expect(message).toMatch(/has fallen behind.*setval/);
    await pool.query(message.slice(message.indexOf('SELECT')));
    await admin.check();
    await pool.query(`${restart} WITH 1000000`);
    await admin.check();
  },
);

test.each([
  ['outbox', outboxRows, 'relay'],
  ['inbox', inboxRows, 'ingest'],
] as const)(
  'a sequence of the %s that is behind after a switchover stops a warm function',
  async (box, rows, worker) => {
    const warm = everyFunction(() => settingsAt(url))[worker];
    await warm({});
    // What the function sees of a switchover: its connections end, and the next server's sequence is behind.
    await pool.query(`${rows}; ALTER SEQUENCE ${box}_messages_relaybox_seq RESTART`);
    await pool.query(`SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity
    WHERE datname = current_database() AND application_name LIKE 'relaybox%'`);
    await expect.soft(warm({})).rejects.toThrow(errorWith('RELAYBOX_SCHEMA', 'behind'));
    await migrate(pool, names);
    await warm({});
  },
);

test("another destination's backlog does not hide a sequence that was set back", async () => {
  await pool.query(`${outboxRows.replace("'d'", "'z'").replace('1, 3', '1, 2000')}; ${outboxRows};
    SELECT setval('outbox_messages_relaybox_seq', lastval() - 2)`);
  await expect.soft(admin.check()).rejects.toThrow(errorWith('RELAYBOX_SCHEMA', 'behind'));
  await pool.query('TRUNCATE outbox_messages');
});

test('functions that are already warm notice a dropped key, instead of running duplicates', async () => {
  const warm = everyFunction(() => settingsAt(url));
  const event = sqsEvent(order());
  await warm.consumer(event);
  await warm.maintain({});
  await pool.query('ALTER TABLE inbox_receipts DROP CONSTRAINT inbox_receipts_pkey');
  expect.soft((await warm.consumer(event)).batchItemFailures).toHaveLength(1);
  await expect.soft(warm.maintain({})).rejects.toThrow(errorWith('RELAYBOX_SCHEMA', /missing.*primary key/));
  await closeConnections();
  await migrate(pool, names);
});

describe('row-level security', () => {
  test.each(['outbox_messages', 'inbox_messages', 'inbox_keys', 'outbox_lanes', 'relaybox_schema_version'])(
    'on %s is named by the startup check, health and the doctor, unless a policy shows every row',
    async (table) => {
      const user = `filtered_${process.pid}`;
      await admin.createLogin({ for: ['maintain'], user, password: 'x' });
      const worker = postgresAdmin.connect({ url: urlAs(url, user, 'x') }, {}, {});
      const named = new RegExp(`Row-level security.*${table}`);
      try {
        await pool.query(`ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY`);
        await expect(worker.check()).rejects.toThrow(named);
        expect(JSON.stringify(await operate(worker.operations, { command: 'health' }))).toMatch(named);
        expect(await diagnosis('row-security')).toMatch(named);
        await pool.query(`CREATE POLICY everything ON ${table} TO ${user} USING (true)`);
        await worker.check();
        await pool.query(`CREATE POLICY nothing_at_all ON ${table} AS RESTRICTIVE USING (false)`);
        await expect(worker.check()).rejects.toThrow(named);
      } finally {
        await worker.end();
        await pool.query(
          `ALTER TABLE ${table} DISABLE ROW LEVEL SECURITY; DROP OWNED BY ${user}; DROP ROLE ${user}`,
        );
      }
    },
  );
});

test('a database that is not UTF-8 is refused by migrate and at the start', async ({ onTestFinished }) => {
  const name = `latin_${process.pid}`;
  await pool.query(`CREATE DATABASE ${name} ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0`);
  const latin = connect({ url: new URL(`/${name}`, url).href });
  onTestFinished(async () => {
    await latin.end();
    await pool.query(`DROP DATABASE ${name} WITH (FORCE)`);
  });
  await expect(migrate(latin, names)).rejects.toThrow(errorWith('RELAYBOX_SCHEMA', /LATIN1.*UTF-8/));
  await latin.query(versionTableSql(names));
  await expect(checkSchema(latin, names)).rejects.toThrow(errorWith('RELAYBOX_SCHEMA', /LATIN1.*UTF-8/));
});

test('maintenance reports the age of the oldest transaction, and the dead rows that it keeps', async ({
  onTestFinished,
}) => {
  const report = await pool.connect();
  onTestFinished(() => report.release(true));
  await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_sleep(1)');
  for (const statement of [outboxRows, 'DELETE FROM outbox_messages', 'ANALYZE outbox_messages'])
    await pool.query(statement);
  const metrics = new Map<string, number>();
  await maintain(admin.maintenance, {
    deadline: Deadline.in(30_000),
    telemetry: { ...silent, count: (name, value) => void metrics.set(name, value) },
  });
  for (const name of ['OldestTransactionAgeSeconds', 'DeadRows', 'TableBytes'])
    expect(metrics.get(name), name).toBeGreaterThan(0);
});
