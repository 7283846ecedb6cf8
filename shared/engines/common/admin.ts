import { SchemaError } from '../../core/errors.ts';
import type { TableNames, TableOptions } from '../../core/tables.ts';
import type { MaintenanceStore, Operations } from '../../operations/port.ts';
import type { ConnectionHost, ConnectionSettings, ConnectOptions } from './connection-settings.ts';
import type { NewLogin, WorkerKind } from './grants.ts';
import type { MigrateOptions, MigrationReport } from './migration/run.ts';

/** An engine as `maintain`, `migrate` and the command line use it. No other function's bundle carries this code. */
export interface AdminEngine {
  readonly name: 'postgres' | 'sqlserver';
  /** Connects at first use. */
  connect(settings: ConnectionSettings, tables: TableOptions, options: ConnectOptions): Admin;
  /** Creates the database that the settings name, if it is missing. Only for engines on which RDS creates none. */
  createDatabase?(settings: ConnectionHost, options: ConnectOptions): Promise<void>;
  /** True if the server is starting, stopping or failing over. */
  refusedByServer?(error: unknown): boolean;
  /** The migrations as a script. */
  migrationSql(tables: TableOptions): string;
  /** The statements that give a login the rights of one kind of function. */
  grantsSql(tables: TableNames, worker: WorkerKind, login: string): readonly string[];
}

/** One database under administration. */
export interface Admin {
  readonly operations: Operations;
  readonly maintenance: MaintenanceStore;
  migrate(options: MigrateOptions): Promise<MigrationReport>;
  /** Throws `SchemaError` if the schema or the login's rights are incomplete. */
  check(): Promise<unknown>;
  /** Creates or updates a login. Returns warnings. */
  createLogin(login: NewLogin): Promise<readonly string[]>;
  /** Runs the application's own statements. */
  run(script: string): Promise<unknown>;
  end(): Promise<void>;
}

/** What `relaybox migrate` and the migrate function answer. */
export interface MigrateAnswer extends MigrationReport {
  /** What else is missing, such as a grant. Only a dry run that finds no pending step looks for it. */
  readonly missing: readonly string[];
}

/** Migrates, or in a dry run reports everything that is missing. */
export async function migrateOrCheck(admin: Admin, options: MigrateOptions): Promise<MigrateAnswer> {
  const report = await admin.migrate(options);
  try {
    if (options.dryRun && report.pending.length === 0) await admin.check();
    return { ...report, missing: [] };
  } catch (error) {
    if (error instanceof SchemaError) return { ...report, missing: [error.message] };
    throw error;
  }
}
