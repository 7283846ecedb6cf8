/** Remembers, in the database itself, which migration files have run there. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import * as v from 'valibot';
import { errorText } from '../../shared/core/error-text.ts';
import { UsageError } from '../../shared/core/errors.ts';
import { readInput } from '../../shared/core/input.ts';
import { readJsonFile } from '../../shared/core/text-file.ts';
import type { DriverRow } from '../../shared/core/values.ts';
import { warnOnce } from '../../shared/core/warn.ts';
import { type Script, scriptsAt } from '../../shared/migrations/read/files.ts';
import { JOURNAL } from '../../shared/migrations/tools/drizzle-kit.ts';
import { type EngineName, query } from './database.ts';

/** Drizzle's files go into its own table, so that `drizzle-kit migrate` and the app's migrator agree with us. */
const DRIZZLE_HISTORY = 'drizzle.__drizzle_migrations';
/** It has the same columns, and is outside `public`, where a schema tool would drop it. */
const OWN_HISTORY = 'relaybox_local.migrations';

const UNDEFINED_TABLE = '42P01';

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

/** The migrations of these files and folders. A file that two paths lead to is listed once. */
export function entriesAt(engine: EngineName, paths: readonly string[]): Entry[] {
  const scripts = new Map(paths.flatMap(scriptsAt).map((script) => [resolve(script.name), script]));
  return [...scripts].map(([file, script]) => {
    const createdAt = engine === 'postgres' ? drizzleTime(script.name) : undefined;
    if (createdAt !== undefined)
      return { ...script, table: DRIZZLE_HISTORY, hash: digest(script.text), createdAt };
    // The project may move, or be checked out with other line ends. Prisma's files differ only by their folder.
    const name = join(basename(dirname(file)), basename(file));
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

/** The files that have run on one database. */
export class History {
  readonly #engine: EngineName;
  readonly #url: string;

  constructor(engine: EngineName, url: string) {
    this.#engine = engine;
    this.#url = url;
  }

  /** The entries that have not run. */
  async pendingOf(entries: readonly Entry[]): Promise<Entry[]> {
    const pending = new Set(entries);
    for (const [table, own] of Map.groupBy(entries, (entry) => entry.table)) {
      const rows = await this.#rowsOf(table);
      for (const entry of own) if (rows.some((row) => isRowOf(entry, row))) pending.delete(entry);
    }
    return [...pending];
  }

  /** A file that cannot be recorded would run at every start. This leaves no table behind, because a dump may create it. */
  async requireWritable(entries: readonly Entry[]): Promise<void> {
    for (const entry of new Map(entries.map((each) => [each.table, each])).values()) {
      const trial = `BEGIN TRANSACTION; ${recordSql(this.#engine, entry)}; ROLLBACK TRANSACTION`;
      await query(this.#engine, this.#url, trial).catch((cause: unknown) => {
        throw new UsageError(
          `The files of --migrations were not run, because ${entry.table} could not record them: ${errorText(cause)}\nUse a login that may create a schema and write to that table, such as the database's owner.`,
          { cause },
        );
      });
    }
  }

  async record(entry: Entry): Promise<void> {
    await query(this.#engine, this.#url, recordSql(this.#engine, entry));
  }

  /** Only a missing table means that nothing has run. */
  async #rowsOf(table: string): Promise<readonly DriverRow[]> {
    const select = `SELECT hash, created_at FROM ${table}`;
    const sql = this.#engine === 'postgres' ? select : `IF OBJECT_ID(N'${table}') IS NOT NULL ${select}`;
    return await query(this.#engine, this.#url, sql).catch((cause: unknown) => {
      if (Object(cause).code === UNDEFINED_TABLE) return [];
      throw new UsageError(`Could not read which files of --migrations have run: ${errorText(cause)}`, {
        cause,
      });
    });
  }
}

function isRowOf({ hash, createdAt }: Entry, row: DriverRow): boolean {
  return createdAt === undefined ? row['hash'] === hash : Number(row['created_at']) === createdAt;
}

function recordSql(engine: EngineName, { table, hash, createdAt = Date.now() }: Entry): string {
  const [schema] = table.split('.');
  const insert = `INSERT INTO ${table} (hash, created_at) VALUES ('${hash}', ${createdAt})`;
  if (engine === 'postgres')
    return `CREATE SCHEMA IF NOT EXISTS ${schema};
      CREATE TABLE IF NOT EXISTS ${table} (id serial PRIMARY KEY, hash text NOT NULL, created_at bigint);
      ${insert}`;
  // CREATE SCHEMA needs a batch of its own.
  return `IF SCHEMA_ID(N'${schema}') IS NULL EXEC (N'CREATE SCHEMA ${schema}');
    IF OBJECT_ID(N'${table}') IS NULL CREATE TABLE ${table} (hash VARCHAR(64) NOT NULL, created_at BIGINT NOT NULL);
    ${insert}`;
}
