import { randomUUID } from 'node:crypto';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { drizzle } from 'drizzle-orm/node-postgres';
import { migrate as drizzleMigrate } from 'drizzle-orm/node-postgres/migrator';
import { expect, onTestFinished, test, vi } from 'vitest';
import { migrate } from '../../../local/database/migrations.ts';
import { createEmptyDatabase, urlAs } from '../../support/database.ts';
import { scratchFolder } from '../../support/scratch.ts';

async function project(files: Record<string, string>) {
  const { url, pool, drop } = await createEmptyDatabase();
  onTestFinished(drop);
  const folder = join(scratchFolder(), 'db');
  const write = (more: Record<string, string>): void => {
    for (const [name, text] of Object.entries(more)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
  };
  write(files);
  const said: string[] = [];
  const begin = (path = folder) => migrate(url, 'postgres', [path], (line) => said.push(line));
  const start = async (path = folder) => await (await begin(path))?.();
  const prices = async () => (await pool.query('SELECT cents FROM prices')).rows.map(({ cents }) => cents);
  return { url, pool, folder, write, begin, start, prices, said };
}

const CREATE = 'CREATE TABLE prices (cents int);\nINSERT INTO prices VALUES (1);';
const CREATE_IF_MISSING = 'CREATE TABLE IF NOT EXISTS prices AS SELECT 1 AS cents';
const RAISE = 'UPDATE prices SET cents = cents * 100';
const journal = (...tags: string[]) => ({
  'meta/_journal.json': JSON.stringify({ entries: tags.map((tag, index) => ({ tag, when: 1000 + index })) }),
});

test('a later start runs only the new files, also with other line ends and in another place', async () => {
  const { folder, write, start, prices } = await project({ '1.sql': CREATE, '2.sql': RAISE });
  await start();
  write({ '1.sql': CREATE.replaceAll('\n', '\r\n'), '3.sql': RAISE });
  const moved = join(scratchFolder(), 'db');
  renameSync(folder, moved);
  await start(moved);
  await start(moved);
  expect(await prices()).toEqual([10_000]);
});

test('a file that changes data runs once, although it could be repeated without an error', async () => {
  const { start, prices, said } = await project({ '1.sql': CREATE_IF_MISSING, '2.sql': RAISE });
  await start();
  await start();
  expect(await prices()).toEqual([100]);
  expect(said).toEqual([]);
});

test('a file runs once if two paths lead to it', async () => {
  const { url, folder, prices } = await project({ '1.sql': CREATE, '2.sql': RAISE });
  await migrate(url, 'postgres', [folder, join(folder, '2.sql')], vi.fn());
  expect(await prices()).toEqual([100]);
});

test('no file runs with a login that cannot record it, or cannot read the record', async () => {
  const { url, pool, folder, start, prices } = await project({ '1.sql': RAISE });
  const login = `seeder_${randomUUID().slice(0, 8)}`;
  await pool.query(`${CREATE} CREATE ROLE ${login} LOGIN PASSWORD 'x'; GRANT ALL ON prices TO ${login}`);
  onTestFinished(async () => void (await pool.query(`DROP OWNED BY ${login}; DROP ROLE ${login}`)));
  const asLogin = () => migrate(urlAs(url, login, 'x'), 'postgres', [folder], vi.fn());
  await expect(asLogin()).rejects.toThrow(/were not run.*permission denied.*\n.*the database's owner/);
  await start();
  await expect(asLogin()).rejects.toThrow(/Could not read which files.*permission denied/);
  expect(await prices()).toEqual([100]);
});

test('all files run again once their record is dropped', async () => {
  const { pool, start, prices } = await project({ '1.sql': `DROP TABLE IF EXISTS prices; ${CREATE}` });
  await start();
  await pool.query(RAISE);
  await start();
  expect(await prices()).toEqual([100]);
  await pool.query('DROP TABLE relaybox_local.migrations');
  await start();
  expect(await prices()).toEqual([1]);
});

test('a file that creates a table runs again only if that table is dropped too', async () => {
  const { pool, start, prices } = await project({ '1.sql': CREATE, '2.sql': RAISE });
  await start();
  await pool.query('DROP TABLE relaybox_local.migrations');
  await expect(start()).rejects.toThrow(/already exists/);
  await pool.query('DROP TABLE prices');
  await start();
  expect(await prices()).toEqual([100]);
});

test('a changed file is named when it runs, and a start that runs no file says nothing', async () => {
  const { start, write, said } = await project({ '1.sql': CREATE, '2.sql': RAISE });
  await start();
  await start();
  write({ '2.sql': `-- In cents\n${RAISE}` });
  await start();
  expect(said).toEqual([expect.stringMatching(/new or changed files run: \S+2\.sql$/)]);
});

test("a Drizzle folder shares its history with Drizzle's own migrator", async () => {
  const { pool, folder, write, start, prices } = await project({
    '0000_a.sql': CREATE,
    ...journal('0000_a'),
  });
  const byDrizzle = () => drizzleMigrate(drizzle(pool), { migrationsFolder: folder });
  await byDrizzle();
  write({ '0001_b.sql': RAISE, ...journal('0000_a', '0001_b') });
  await start();
  await byDrizzle();
  await start();
  expect(await prices()).toEqual([100]);
});

test('a Drizzle folder with a broken journal runs as plain files, with a warning', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const { start, prices } = await project({ '0000_a.sql': CREATE, 'meta/_journal.json': '<<<<<<< HEAD' });
  await start();
  await start();
  expect(await prices()).toEqual([1]);
  expect(warn.mock.calls[0]?.[0]).toContain('_journal.json is not valid JSON');
});

test('a file that was changed after it ran is refused with advice', async () => {
  const { write, start } = await project({ '1.sql': CREATE });
  await start();
  write({ '1.sql': `${CREATE} CREATE TABLE notes ();` });
  await expect(start()).rejects.toThrow(/1\.sql failed.*already exists.*\n.*Put a change into a new file/);
});

test('a file that failed runs at the next start, and those before it do not', async () => {
  const { write, start, prices } = await project({
    '1.sql': CREATE,
    '2.sql': 'UPDATE nothing SET cents = 1',
  });
  await expect(start()).rejects.toThrow('2.sql');
  write({ '2.sql': RAISE });
  await start();
  expect(await prices()).toEqual([100]);
});

test("a file that needs a missing table waits for the app's migrations, with the files after it", async () => {
  const { begin, pool, prices } = await project({
    '1.sql': CREATE,
    '2.sql': 'INSERT INTO prices VALUES (2); INSERT INTO prices SELECT cents FROM offers',
    '3.sql': 'INSERT INTO prices VALUES (4)',
  });
  const postponed = await begin();
  expect(await prices()).toEqual([1]);
  await pool.query('CREATE TABLE offers AS SELECT 3 AS cents');
  await postponed?.();
  expect(await prices()).toEqual([1, 2, 3, 4]);
});
