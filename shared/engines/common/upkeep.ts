import type { TableOptions } from '../../core/tables.ts';
import type { MaintenanceStore, Operations } from '../../operations/port/port.ts';
import type { ConnectionSettings, ConnectOptions } from './connection-settings.ts';

/** An engine as `maintain` uses it. It cannot migrate or set up logins, so that function carries no such code. */
export interface UpkeepEngine<Connected extends Upkeep = Upkeep> {
  readonly name: 'postgres' | 'sqlserver';
  /** Connects at first use. */
  connect(settings: ConnectionSettings, tables: TableOptions, options: ConnectOptions): Connected;
}

/** One database, for maintenance and operators' commands. */
export interface Upkeep {
  readonly operations: Operations;
  readonly maintenance: MaintenanceStore;
  /** Throws `SchemaError` if the schema or the login's rights are incomplete. */
  check(): Promise<unknown>;
  end(): Promise<void>;
}
