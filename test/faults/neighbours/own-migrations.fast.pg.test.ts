/** The application changes its own tables, or watches every change. */
import { expect, test } from 'vitest';
import { migrateFor } from '../../../shared/lambda/functions/migrate.ts';
import { withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { cli } from '../../support/cli.ts';
import { adminEngine } from '../../support/engine/lambda.ts';
import { settingsAt } from '../../support/engine/tour.ts';
import { ownedDatabase, urlOf } from './main-job.ts';

test.each([
  ['a wider result', 'SELECT id FROM items WHERE id = $1', 'bigint', 1, 1],
  ['a wider parameter', 'INSERT INTO items VALUES ($1)', 'bigint', 2 ** 40, 3],
  ['a parameter of another type', 'DELETE FROM items WHERE id = $1', 'text', 1, 3],
])(
  'after a column changes, a named statement with %s soon works again',
  async (_, text, type, value, failures) => {
    const db = await ownedDatabase();
    await db.pool.query('CREATE TABLE items (id int)');
    const run = (id: number) =>
      withTransaction(({ tx }) => tx.query({ name: 'items', text, values: [id] }), {
        settings: settingsAt(db.url),
        poolSize: 3,
      });
    await Promise.all([1, 2, 3].map(run));
    await db.pool.query(`ALTER TABLE items ALTER id TYPE ${type}`);
    // Bad input gives the same errors as a stale parameter, so those repair only their own connection.
    await Promise.all(Array.from({ length: failures }, () => expect(run(value)).rejects.toThrow()));
    await expect(Promise.all([value, value, value].map(run))).resolves.toHaveLength(3);
  },
);

test('after a column is widened, only the first of several named statements fails', async () => {
  const db = await ownedDatabase();
  await db.pool.query('CREATE TABLE items (id int)');
  const text = 'INSERT INTO items VALUES ($1)';
  const insert = (name: string, id: number) =>
    withTransaction(({ tx }) => tx.query({ name, text, values: [id] }), { settings: settingsAt(db.url) });
  for (const name of ['first', 'second']) await insert(name, 1);
  await db.pool.query('ALTER TABLE items ALTER id TYPE bigint');
  await expect(insert('first', 2 ** 40)).rejects.toMatchObject({ code: '22003' });
  for (const name of ['first', 'second']) expect(await insert(name, 2 ** 40)).toMatchObject({ rowCount: 1 });
});

test('a number that is too large for a named statement keeps the session', async () => {
  const settings = settingsAt((await ownedDatabase()).url);
  await withTransaction(({ tx }) => tx.query('PREPARE of_this_session AS SELECT 1'), { settings });
  const text =
    "SELECT id FROM (VALUES (1)) AS items (id), pg_prepared_statements WHERE id = $1 AND name = 'of_this_session'";
  const find = (id: number) =>
    withTransaction(({ tx }) => tx.query({ name: 'find', text, values: [id] }), { settings });
  for (const _ of ['once', 'again']) {
    await expect(find(2 ** 40)).rejects.toMatchObject({ code: '22003' });
    expect((await find(1)).rows).toEqual([{ id: 1 }]);
  }
});

test("after a column changes, a named statement fails only once for its trigger's plan", async () => {
  const db = await ownedDatabase();
  await db.pool.query(`CREATE TABLE items (id int);
    CREATE FUNCTION read_id() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM NEW.id; RETURN NULL; END $$;
    CREATE TRIGGER read_id AFTER INSERT ON items FOR EACH ROW EXECUTE FUNCTION read_id()`);
  const insert = () =>
    withTransaction(({ tx }) => tx.query({ name: 'insert', text: 'INSERT INTO items VALUES (1)' }), {
      settings: settingsAt(db.url),
    });
  await insert();
  await db.pool.query('ALTER TABLE items ALTER id TYPE bigint');
  await expect(insert()).rejects.toMatchObject({ code: '42804' });
  expect(await insert()).toMatchObject({ rowCount: 1 });
});

test('other errors keep their connection', async () => {
  const settings = settingsAt((await ownedDatabase()).url);
  const run = (text: string, name?: string) =>
    withTransaction(({ tx }) => tx.query({ name, text }), { settings });
  const { rows } = await run('SELECT pg_backend_pid()');
  await expect(run('SELECT no_such_function()')).rejects.toThrow();
  await expect(run('SELECT 1 / 0', 'divide')).rejects.toThrow();
  expect((await run('SELECT pg_backend_pid()')).rows).toEqual(rows);
});

const logChanges = (tag: string) => `CREATE TABLE ddl_log (tag text);
  CREATE FUNCTION note_change() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO ddl_log VALUES (tg_tag); END $$;
  CREATE EVENT TRIGGER audit ON ddl_command_end WHEN TAG IN ('${tag}') EXECUTE FUNCTION note_change()`;

test.each(['CREATE TABLE', 'CREATE INDEX'])(
  'an event trigger that fails at %s is named, with advice that works',
  async (tag) => {
    const db = await ownedDatabase();
    await db.pool.query(logChanges(tag));
    const advice = /ALTER FUNCTION public\.note_change\(\) SET search_path = .*pg_temp/;
    const migrate = migrateFor(adminEngine)({ settings: settingsAt(db.url) });
    await expect(migrate({})).rejects.toThrow(advice);
    const { stderr } = await cli(['migrate', '--url', db.url]);
    await db.pool.query(String(advice.exec(stderr)).replace(/<.*>/, 'public'));
    expect((await migrate({})).applied).not.toEqual([]);
  },
);

test("an event trigger that lacks a right is not taken for a missing right on Relaybox's schema", async () => {
  const db = await ownedDatabase();
  await db.pool.query(`${logChanges('CREATE TABLE')}; ALTER FUNCTION note_change SET search_path = public`);
  const migrate = migrateFor(adminEngine)({ settings: settingsAt(urlOf(db, 'owner')) });
  await expect(migrate({})).rejects.toThrow(/^The event trigger audit .*ddl_log/);
});
