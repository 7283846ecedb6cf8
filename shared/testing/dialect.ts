import type { TableNames } from '../core/tables.ts';
import type { DriverRow } from '../core/values.ts';
import { connect } from '../engines/postgres/driver/connections.ts';
import { postgresNames } from '../engines/postgres/names.ts';
import { migrate } from '../engines/postgres/schema/migrate.ts';
import { postgres } from '../lambda/postgres/engine.ts';
import type { Engine } from '../lambda/runtime/engine.ts';
import { psql } from '../migrations/read/psql.ts';
import type { ScriptSyntax } from '../migrations/read/script.ts';

/** What a test database needs from its engine. */
export interface Dialect {
  readonly engine: Pick<Engine<unknown>, 'name' | 'connect'>;
  readonly names: Readonly<
    Record<'outbox' | 'inbox' | 'keys' | 'lanes' | 'inboxLanes' | 'tenants' | 'leases' | 'receipts', string>
  >;
  connect(url: string): {
    query(text: string, values?: unknown[]): Promise<readonly DriverRow[]>;
    createDatabase(name: string): Promise<unknown>;
    migrate(): Promise<unknown>;
    end(): Promise<void>;
  };
  /** How its migration scripts are written. */
  readonly syntax: ScriptSyntax;
  /** Runs statements on a new connection, and closes it. */
  inSession(url: string, work: (run: (sql: string) => Promise<unknown>) => Promise<unknown>): Promise<void>;
  dropSql(database: string): string;
  /** Spells out each `{column}` and `$1` of a statement. */
  translate(text: string): string;
  /** An instant, `seconds` earlier. */
  earlier(column: string, seconds: number): string;
}

export const dialectFor = (tables: TableNames): Dialect => ({
  engine: postgres,
  names: postgresNames(tables),
  connect(url) {
    const database = connect({ url }, { max: 2 });
    // A plain client, because `database.query` hides the application's tables from the search path.
    async function query(text: string, values?: unknown[]): Promise<readonly DriverRow[]> {
      const client = await database.connect();
      const results = await client.query(text, values).finally(() => client.release());
      return [results].flat().at(-1)?.rows ?? [];
    }
    return {
      query,
      createDatabase: (name) => query(`CREATE DATABASE ${name}`),
      migrate: () => migrate(database, postgresNames(tables)),
      end: () => database.end(),
    };
  },
  syntax: psql,
  async inSession(url, work) {
    const database = connect({ url }, { max: 1 });
    try {
      const client = await database.connect();
      await work((sql) => client.query(sql)).finally(() => client.release());
    } finally {
      await database.end();
    }
  },
  dropSql: (database) => `DROP DATABASE ${database} WITH (FORCE)`,
  translate: (text) => text.replace(/\{(\w+)\}/g, '$1'),
  earlier: (column, seconds) => `${column} - interval '${seconds} seconds'`,
});
