import { createHash } from 'node:crypto';
import { errorText } from '../../shared/core/error-text.ts';
import { warnOnce } from '../../shared/core/warn.ts';
import type { Cleanup } from '../cleanup.ts';
import { type AppDatabase, createDatabase, type EngineName, openDatabase, query } from './database.ts';
import { pathsFor, readMigrationPaths } from './migration-paths.ts';
import { migrate } from './migrations.ts';

/** A database of the app, and where it is on this machine. */
export interface LocalDatabase extends AppDatabase {
  readonly url: string;
}

export interface AppDatabasesOptions {
  readonly engine: EngineName;
  /** The user's own database. It is never deleted, and neither are those beside it. @default - a temporary one */
  readonly url: string | undefined;
  /** The values of `--migrations`. */
  readonly migrations: readonly string[];
}

const CATALOG = {
  postgres: {
    databases: 'SELECT datname AS name FROM pg_database',
    tables: "SELECT 1 FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')",
  },
  sqlserver: {
    databases: 'SELECT name FROM sys.databases',
    tables: 'SELECT 1 AS found FROM sys.tables WHERE is_ms_shipped = 0',
  },
} as const;

/**
 * Gives each database of an app a local one, and keeps it across reloads. An app with one database runs on the *main*
 * one: `--url`, or a temporary database. An app with several gets them beside the main one, on its server.
 */
export class AppDatabases {
  readonly #cleanup: Cleanup;
  readonly #options: AppDatabasesOptions;
  readonly #migrated = new Set<string>();
  #opened: readonly LocalDatabase[] = [];
  #main: Promise<string> | undefined;

  constructor(cleanup: Cleanup, options: AppDatabasesOptions) {
    this.#cleanup = cleanup;
    this.#options = options;
  }

  /** Creates the databases that are new, and runs their migration files. */
  async open(databases: readonly AppDatabase[]): Promise<LocalDatabase[]> {
    const { engine, url, migrations } = this.#options;
    const paths = readMigrationPaths(migrations, databases);
    this.#main ??= url === undefined ? openDatabase(this.#cleanup, engine) : Promise.resolve(url);
    const main = await this.#main;
    const opened: LocalDatabase[] = [];
    for (const database of databases) {
      const id = idOf(database);
      const before = this.#opened.find((other) => idOf(other) === id);
      const found = before?.url ?? (databases.length === 1 ? main : await this.#beside(main, id));
      opened.push({ ...database, url: found });
    }
    for (const [at, sharing] of Map.groupBy(opened, (database) => database.url)) {
      if (sharing.length > 1) warnOfSharing(sharing);
      if (!this.#migrated.has(at)) await migrate(at, engine, pathsFor(sharing, paths));
      this.#migrated.add(at);
    }
    this.#opened = opened;
    return opened;
  }

  /** Falls back to the user's main database if that has tables, which may be the app's, or if no other can be made. */
  async #beside(main: string, id: string): Promise<string> {
    const { engine, url } = this.#options;
    const name = `${plain(new URL(main).pathname.slice(1))}_${id}`;
    const existing = await query(engine, main, CATALOG[engine].databases);
    if (existing.some((row) => row['name'] === name))
      return Object.assign(new URL(main), { pathname: name }).href;
    if (url === undefined) {
      const created = await createDatabase(engine, main, name);
      this.#cleanup.defer(created.drop);
      return created.url;
    }
    if ((await query(engine, main, CATALOG[engine].tables)).length > 0) return main;
    try {
      return (await createDatabase(engine, main, name)).url;
    } catch (error) {
      warnOnce(`Could not create a database beside that of --url: ${errorText(error)}`);
      return main;
    }
  }
}

/** Stays the same when other services and stages are added. The server is left out, because its local name does not. */
function idOf({ name, services }: AppDatabase): string {
  const [first = ''] = services.map(({ stack, source }) => `${stack}/${source}`).sort();
  return `${plain(name)}_${createHash('sha256').update(`${first}/${name}`).digest('hex').slice(0, 6)}`;
}

/** Needs no quotes, and two of these fit into PostgreSQL's 63 bytes. */
function plain(name: string): string {
  return name
    .toLowerCase()
    .replace(/^(?=\d)|[^a-z\d]+/g, '_')
    .slice(0, 27);
}

function warnOfSharing(databases: readonly AppDatabase[]): void {
  const names = databases.map(({ name, services }) => `${name} (${services[0]?.stack})`);
  warnOnce(
    `The databases ${names.join(' and ')} share the one at --url, so their services can take each other's messages. To give each its own, pass an empty database, with a login that may create databases.`,
  );
}
