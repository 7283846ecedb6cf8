/** Remembers, in a PostgreSQL database, which migration files have run there. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import * as v from 'valibot';
import { errorText } from '../../shared/core/error-text.ts';
import { readInput } from '../../shared/core/input.ts';
import { readJsonFile } from '../../shared/core/text-file.ts';
import { warnOnce } from '../../shared/core/warn.ts';
import { type Script, scriptsAt } from '../../shared/migrations/read/files.ts';
import { JOURNAL } from '../../shared/migrations/tools/drizzle-kit.ts';
import { query } from './database.ts';

/** Drizzle's files go into its own table, so that `drizzle-kit migrate` and the app's migrator agree with us. */
const DRIZZLE_HISTORY = 'drizzle.__drizzle_migrations';
/** It has the same columns, and is outside `public`, where a schema tool would drop it. */
const OWN_HISTORY = 'relaybox_local.migrations';

/** A file, and the row that says that it has run. */
export interface Entry extends Script {
  readonly table: string;
  readonly hash: string;
  /** Drizzle knows a file by this time in its journal, and not by the hash. */
  readonly createdAt: number | undefined;
}

const Journal = v.object({
  entries: v.array(v.object({ tag: v.string(), when: v.pipe(v.number(), v.safeInteger()) })),
});

const digest = (text: string): string => createHash('sha256').update(text).digest('hex');

/** The migrations of a file or a folder. */
export function entriesAt(path: string): Entry[] {
  return scriptsAt(path).map((script) => {
    const createdAt = drizzleTime(script.name);
    if (createdAt !== undefined)
      return { ...script, table: DRIZZLE_HISTORY, hash: digest(script.text), createdAt };
    // The project may move, or be checked out with other line ends. Prisma's files differ only by their folder.
    const name = join(basename(dirname(resolve(script.name))), basename(script.name));
    const hash = digest(`${name}\n${script.text.replaceAll('\r\n', '\n').trim()}`);
    return { ...script, table: OWN_HISTORY, hash, createdAt };
  });
}

/** Undefined unless a Drizzle journal beside the file lists it. */
function drizzleTime(file: string): number | undefined {
  const journal = join(dirname(file), JOURNAL);
  if (!existsSync(journal)) return undefined;
  try {
    const { entries } = readInput(journal, Journal, readJsonFile(journal));
    return entries.find(({ tag }) => `${tag}.sql` === basename(file))?.when;
  } catch (error) {
    warnOnce(`The migrations in ${dirname(file)} run as plain SQL files. ${Object(error).message}`);
    return undefined;
  }
}

/** The entries that have not run on this database. */
export async function pendingOf(url: string, entries: readonly Entry[]): Promise<Entry[]> {
  const pending = new Set(entries);
  for (const [table, own] of Map.groupBy(entries, (entry) => entry.table)) {
    // The table may not exist yet. If the database is down, the first file says so.
    const rows = await query('postgres', url, `SELECT hash, created_at FROM ${table}`).catch(() => []);
    for (const entry of own) if (rows.some((row) => isRowOf(entry, row))) pending.delete(entry);
  }
  return [...pending];
}

function isRowOf({ hash, createdAt }: Entry, row: Readonly<Record<string, unknown>>): boolean {
  return createdAt === undefined ? row['hash'] === hash : Number(row['created_at']) === createdAt;
}

/** Only warns if it fails: a login that may create tables is not always allowed to create a schema. */
export async function record(url: string, { table, hash, createdAt = Date.now() }: Entry): Promise<void> {
  const sql = `CREATE SCHEMA IF NOT EXISTS ${table.split('.')[0]};
    CREATE TABLE IF NOT EXISTS ${table} (id serial PRIMARY KEY, hash text NOT NULL, created_at bigint);
    INSERT INTO ${table} (hash, created_at) VALUES ('${hash}', ${createdAt})`;
  await query('postgres', url, sql).catch((error: unknown) =>
    warnOnce(
      `Could not note in ${table} which migrations have run, so the next start repeats them: ${errorText(error)}`,
    ),
  );
}
