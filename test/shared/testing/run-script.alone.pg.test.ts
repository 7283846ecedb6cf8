import pg from 'pg';
import { afterAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { runSqlFiles } from '../../../local/database/database.ts';
import { postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import { postgresNames } from '../../../shared/engines/postgres/names.ts';
import { migrationSql } from '../../../shared/engines/postgres/schema/migration-sql.ts';
import { inboxHandler, sqsConsumer } from '../../../shared/lambda/postgres/index.ts';
import { sqsEvent, testRelaybox } from '../../../shared/testing/index.ts';
import { createDatabase } from '../../support/database.ts';
import { projectFolder } from '../../support/project-folder.ts';
import { watchWarnings } from '../../support/warnings.ts';

const url = inject('postgresUrl');
const box = await testRelaybox({ url });
afterAll(() => box.close());

async function emptyDatabase() {
  const database = await createDatabase();
  const client = new pg.Client(database.url);
  await client.connect();
  onTestFinished(() => client.end().then(() => database.drop()));
  return { url: database.url, client };
}

const dump = String.raw`--
-- PostgreSQL database dump
--
\restrict abc
SET setting_of_a_later_version = 0;
SELECT pg_catalog.set_config('search_path', '', false);
CREATE FUNCTION public.f() RETURNS integer LANGUAGE sql
    BEGIN ATOMIC
 SELECT CASE WHEN true THEN 1 END;
END;
CREATE TABLE public.dumped (id integer GENERATED ALWAYS AS IDENTITY, note text);
ALTER TABLE public.dumped OWNER TO nobody_here;
COPY public.dumped (id, note) FROM stdin;
1	it's\ta\\b\n; -- Café
2	\N
\.

\unrestrict abc
`;

describe('migration files', () => {
  const add = (note: string) => `INSERT INTO notes (note) VALUES ('${note}');\n`;
  const drop = 'DROP TABLE notes;\n';

  test('run as their own tools would run them', async () => {
    const migrations = projectFolder({
      '1.sql': `\uFEFFCREATE TABLE notes (id serial, note text);\r\n`,
      '2.SQL': Buffer.from(`\uFEFF${add('Café')}`, 'utf16le'),
      '3.sql': `-- migrate:up\r${add('dbmate')}-- migrate:down\r${drop}`,
      '4.sql': `-- +goose Up\n${add('\n-- +goose Down\n')}-- +goose Down\n${drop}`,
      '5.sql': `-- Down Migration\n${drop}-- Up Migration\n${add('pg-migrate')}`,
      '6.sql': dump.replaceAll('\n', '\r\n'),
      '7_up.sql': `CREATE INDEX CONCURRENTLY ON notes (id);\n${add('after the dump')}`,
      '7_down.sql': drop,
      '8_scale_down.sql': add('scale'),
      'flyway/R__view.sql': add('repeatable'),
      'flyway/U1__undo.sql': drop,
      'flyway/V1__first.sql': add('versioned'),
    });
    const migrated = await testRelaybox({ url, migrations });
    onTestFinished(() => migrated.close());
    const notes = async (table: string) =>
      (await migrated.query<{ note: string }>(`SELECT note FROM ${table} ORDER BY id`)).map(
        ({ note }) => note,
      );
    expect(await notes('notes')).toEqual([
      ...['Café', 'dbmate', '\n-- +goose Down\n', 'pg-migrate'],
      ...['after the dump', 'scale', 'versioned', 'repeatable'],
    ]);
    expect(await notes('dumped')).toEqual(["it's\ta\\b\n; -- Café", null]);
  });

  test.each([
    ['LF', 'CREATE TABLE notes (note text);\n', 'a\nb', 'a\nb'],
    ['CRLF', 'CREATE TABLE notes (note text);\r\n', 'a\r\nb', 'a\nb'],
    ['mixed line ends', 'CREATE TABLE notes (note text);\n', 'a\r\nb', 'a\r\nb'],
  ])('with %s store a text of two lines as it was meant', async (_, create, written, stored) => {
    const { url, client } = await emptyDatabase();
    await runSqlFiles(url, 'postgres', [projectFolder({ 'a.sql': create + add(written).trim() })]);
    expect((await client.query('SELECT note FROM notes')).rows).toEqual([{ note: stored }]);
  });

  test('may be the script of migrate --sql', async () => {
    const { url, client } = await emptyDatabase();
    await runSqlFiles(url, 'postgres', [projectFolder({ 'relaybox.sql': migrationSql(postgresNames()) })]);
    expect((await client.query('SELECT * FROM outbox_messages')).rows).toEqual([]);
  });

  test.each([
    [{ 'a.sql': Buffer.from(add('Café'), 'latin1') }, /a\.sql.*Windows-1252/],
    [{ 'a.sql': Buffer.from('SELECT $$7 -- Müller$$', 'latin1') }, /a\.sql.*Windows-1252/],
    [{ 'a.sql': Buffer.from('-- Müller\nSELECT 1', 'latin1') }, /a\.sql.*line 1.*Save it as UTF-8/],
    [{ 'a.sql': 'SELECT 1;\n\\i other.sql\n' }, /a\.sql.*line 2.*\\i/],
    [{ 'a.sql': '\\set ON_ERROR_STOP on\nSELECT 1;\n\nSELECT 1/0;' }, /a\.sql.*line 4.*division/],
    [{ 'a.sql': 'SELECT\u00a01' }, /no-break space/],
    [{ 'a.sql': 'SELECT 1;\n\0' }, /NUL character in line 2/],
    [{ '001_orders.ts': '' }, /001_orders\.ts/],
  ])('are refused with the file and the cause (%#)', async (files, cause) => {
    await expect(runSqlFiles(url, 'postgres', [projectFolder(files)])).rejects.toThrow(cause);
  });

  test('at a missing path with a space are not taken for SQL', async () => {
    await expect(testRelaybox({ url, migrations: '/My Project/db' })).rejects.toThrow(/no migrations at/);
  });
});

test('both kinds of handler get the digits of a large integer, behind a byte-order mark', async () => {
  const seen: unknown[] = [];
  const note = ({ payload }: { payload: unknown }) => void seen.push(payload);
  const body = '\uFEFF{"n":9007199254740993}';
  const { Records } = sqsEvent({ payload: 1 });
  const event = { Records: Records.map((record) => ({ ...record, body })) };
  const schema = z.object({ n: z.coerce.string() });
  await sqsConsumer({ consumer: 'a', largeIntegers: 'bigint' }, note)(event, box.context());
  await sqsConsumer({ consumer: 'b', schema }, note)(event, box.context());
  const payload = { n: Object(JSON).rawJSON('9007199254740993') };
  await box.deliver(inboxHandler({ messageType: 'a', largeIntegers: 'string' }, note), 'a', payload);
  await box.deliver(inboxHandler({ messageType: 'b' }, note), 'b', payload);
  expect(seen).toEqual([
    { n: 9007199254740993n },
    { n: '9007199254740993' },
    { n: '9007199254740993' },
    { n: 9007199254740993n },
  ]);
});

test('too many keys leave the transaction usable, and a full lock table names serializeKeys', async () => {
  const client = new pg.Client(box.url);
  await client.connect();
  onTestFinished(() => client.end());
  const outbox = postgresOutbox({ serializeKeys: true });
  const message = { destination: 'orders', messageType: 't', payload: 1 };
  const keyed = (length: number) =>
    Array.from({ length }, (_, key) => ({ ...message, partitionKey: `${key}` }));
  await client.query('BEGIN');
  await expect(outbox.add(client, keyed(10_001))).rejects.toMatchObject({ field: 'partitionKey' });
  expect(await outbox.add(client, keyed(2))).toHaveLength(2);
  await client.query('ROLLBACK');
  // Filling the real table would fail the other tests on this server.
  const full = { query: () => Promise.reject(new Error('out of shared memory')) };
  await expect(outbox.add(full, keyed(2))).rejects.toMatchObject({
    code: 'RELAYBOX_TRANSACTION',
    message: expect.stringContaining('serializeKeys'),
  });
});

test('the kit runs a folder that a deployment would refuse, and warns of its file', async () => {
  const warnings = watchWarnings();
  const own = await testRelaybox({
    url,
    migrations: projectFolder({ 'tables.sql': 'CREATE TABLE notes ()' }),
  });
  onTestFinished(() => own.close());
  expect(await own.query('TABLE notes')).toEqual([]);
  expect(warnings()).toEqual([expect.stringMatching(/would refuse.*tables\.sql has no number/)]);
});
