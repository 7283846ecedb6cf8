import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { drizzle } from 'drizzle-orm/node-postgres';
import { migrate as drizzleMigrate } from 'drizzle-orm/node-postgres/migrator';
import { expect, onTestFinished, test, vi } from 'vitest';
import { migrate } from '../../../local/database/migrations.ts';
import { createDatabase } from '../../support/database.ts';
import { scratchFolder } from '../../support/scratch.ts';

async function project(files: Record<string, string>) {
  const { url, pool, drop } = await createDatabase();
  onTestFinished(drop);
  const folder = join(scratchFolder(), 'db');
  const write = (more: Record<string, string>): void => {
    for (const [name, text] of Object.entries(more)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
  };
  write(files);
  const start = (path = folder) => migrate(url, 'postgres', [path]);
  const prices = async () => (await pool.query('SELECT cents FROM prices')).rows.map(({ cents }) => cents);
  return { pool, folder, write, start, prices };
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

test('files that can all be repeated run at every start', async () => {
  const { start, prices } = await project({ '1.sql': CREATE_IF_MISSING, '2.sql': RAISE });
  await start();
  await start();
  expect(await prices()).toEqual([10_000]);
});

test('no file is repeated if a later one cannot be', async () => {
  const files = {
    '1.sql': `BEGIN; ${CREATE_IF_MISSING}; COMMIT;`,
    '2.sql': RAISE,
    '3.sql': 'CREATE TABLE notes ()',
  };
  const { start, prices } = await project(files);
  await start();
  await start();
  expect(await prices()).toEqual([100]);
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

const RESET = 'DROP TABLE IF EXISTS prices; DROP TYPE IF EXISTS mood;';

test.each<[string, Record<string, string>]>([
  ['a Drizzle folder', journal('1')],
  ['a concurrent index', { '2.sql': 'CREATE INDEX CONCURRENTLY cheap ON prices (cents);' }],
  ['VACUUM', { '2.sql': 'VACUUM prices;' }],
  ['a file that commits', { '2.sql': 'BEGIN; SELECT 1; COMMIT;' }],
  [
    'a new enum value',
    {
      '2.sql': "CREATE TYPE mood AS ENUM ('sad');",
      '3.sql': "ALTER TYPE mood ADD VALUE 'glad';",
      '4.sql': "ALTER TABLE prices ADD mood mood DEFAULT 'glad'; SELECT mood FROM prices;",
    },
  ],
])('a reset gives fresh tables with %s', async (_, more) => {
  const { pool, start, prices } = await project({ '0.sql': RESET, '1.sql': CREATE, ...more });
  await start();
  await pool.query(RAISE);
  await start();
  expect(await prices()).toEqual([1]);
});

test("Drizzle's tables come back after their schema was dropped, and its history stays the same", async () => {
  const { pool, start, prices } = await project({ '0000_a.sql': CREATE, ...journal('0000_a') });
  await start();
  await pool.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public');
  await start();
  expect(await prices()).toEqual([1]);
  expect((await pool.query('SELECT FROM drizzle.__drizzle_migrations')).rowCount).toBe(1);
});

test.each([
  '-- A note\nBEGIN; SELECT 1; /* done */ COMMIT; CREATE TABLE notes ();',
  'CREATE INDEX CONCURRENTLY cheap ON prices (cents);',
  'VACUUM prices; CREATE TABLE notes ();',
])('a data migration is not repeated before %j', async (last) => {
  const { start, prices } = await project({ '1.sql': CREATE_IF_MISSING, '2.sql': RAISE, '3.sql': last });
  await start();
  await start();
  expect(await prices()).toEqual([100]);
});
