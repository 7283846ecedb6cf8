import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Names, postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { checkSchema } from '../../../../../shared/engines/postgres/schema/check.ts';
import { migrate } from '../../../../../shared/engines/postgres/schema/migrate.ts';
import { createDatabase, type TestDatabase } from '../../../../support/database.ts';
import { legacySchema } from '../../../../support/legacy-schema.ts';

let db: TestDatabase;
let schemas = 0;

beforeAll(async () => {
  db = await createDatabase();
});
afterAll(() => db.drop());

const HAND_MADE = `CREATE TABLE outbox_messages (id uuid PRIMARY KEY, topic text NOT NULL, body jsonb NOT NULL);
  INSERT INTO outbox_messages VALUES (gen_random_uuid(), 'a', '{}')`;
const legacy = (change: string): string => `${legacySchema.replaceAll('public.', '')} ${change}`;

async function schemaWith(sql: string): Promise<Names> {
  const schema = `app_${++schemas}`;
  await db.pool.query(`BEGIN; CREATE SCHEMA ${schema}; SET LOCAL search_path = ${schema}; ${sql}; COMMIT`);
  return postgresNames({ schema });
}

async function shape({ schema }: Names): Promise<unknown[]> {
  const { rows } = await db.pool.query(
    `SELECT relname, reloptions, relnatts FROM pg_class WHERE relnamespace = $1::regnamespace ORDER BY relname`,
    [schema],
  );
  return rows;
}

test('a hand-made outbox is refused with its missing columns and both ways out', async () => {
  const names = await schemaWith(HAND_MADE);
  for (const dryRun of [true, false]) {
    await expect(migrate(db.pool, names, { dryRun })).rejects.toThrow(
      /outbox_messages" already exists.*destination.*payload.*tables\.schema \(--schema\).*--outbox-table/,
    );
  }
});

test('after a refusal, another table name or another schema works', async () => {
  const names = await schemaWith(HAND_MADE);
  await expect(migrate(db.pool, names)).rejects.toThrow('cannot use it');
  for (const tables of [{ ...names.plain, outboxTable: 'relaybox_outbox' }, { schema: 'relaybox' }]) {
    await migrate(db.pool, postgresNames(tables));
    await expect(checkSchema(db.pool, postgresNames(tables))).resolves.toBeDefined();
  }
});

test.each([
  ['a hand-made outbox', HAND_MADE, 'lacks 8 columns'],
  ['a hand-made inbox', 'CREATE TABLE inbox_messages (id uuid)', '--inbox-table'],
  ['a numbered id', legacy('ALTER TABLE outbox_messages ALTER id TYPE bigint USING 1'), 'id is not a uuid'],
  [
    'a state in words',
    legacy('ALTER TABLE inbox_messages DROP state, ADD state text'),
    'state is not a number',
  ],
  ['headers as text', legacy('ALTER TABLE inbox_messages ALTER headers TYPE text'), 'headers is not a jsonb'],
  ['a view', 'CREATE VIEW outbox_messages AS SELECT 1 AS id', 'it is not a table'],
  ['a hand-made archive', 'CREATE TABLE outbox_messages_archive (id uuid)', 'processed_at_utc'],
  ['a table with a fixed name', 'CREATE TABLE inbox_receipts (id int)', /received_at_utc.*\(--schema\)\.$/],
  ['a table of other keys', 'CREATE TABLE inbox_keys (id int)', 'head_sequence'],
  ['a table with another key', 'CREATE TABLE outbox_lanes (id int PRIMARY KEY)', '(destination)'],
  ['a partitioned outbox', 'CREATE TABLE outbox_messages (id uuid) PARTITION BY HASH (id)', 'partitioned'],
])('%s is refused before anything changes', async (_, sql, reason) => {
  const names = await schemaWith(sql);
  const before = await shape(names);
  await expect(migrate(db.pool, names)).rejects.toThrow(reason);
  expect(await shape(names)).toEqual(before);
});

test('tables that a repair can complete are adopted', async () => {
  const names = await schemaWith(
    legacy(`ALTER TABLE outbox_messages DROP message_type, DROP payload, DROP headers, DROP correlation_id,
      DROP retry_count, DROP max_retries, DROP last_error, ALTER state TYPE smallint;
    ALTER TABLE inbox_messages DROP payload, DROP correlation_id, DROP retry_count, DROP max_retries,
      DROP locked_until_utc, ALTER created_at_utc TYPE timestamp`),
  );
  await migrate(db.pool, names);
  await expect(checkSchema(db.pool, names)).resolves.toBeDefined();
});

test('tables that lost their version table are adopted again', async () => {
  const names = await schemaWith('SELECT 1');
  await migrate(db.pool, names);
  await db.pool.query(`DROP TABLE ${names.version}`);
  await migrate(db.pool, names);
  await expect(checkSchema(db.pool, names)).resolves.toBeDefined();
});
