/** The parts of `relaybox/sqlserver` that have old names. */
import type { ConnectionHost, ConnectionSettings } from '../engines/common/connection-settings.ts';
import type { Needs } from '../engines/common/grants.ts';
import type { Database } from '../engines/sqlserver/driver/database.ts';
import { besides, writing } from '../engines/sqlserver/hints.ts';
import { type Names, sqlServerNames, type TableOptions } from '../engines/sqlserver/names.ts';
import { sqlServerOutboxStore as currentStore } from '../engines/sqlserver/outbox/store.ts';
import { hinted } from '../engines/sqlserver/plan-hints.ts';
import { checkSchema as currentCheck } from '../engines/sqlserver/schema/check.ts';
import { migrate as currentMigrate, type MigrationSource } from '../engines/sqlserver/schema/migrate.ts';
import { idsOf, idText } from '../engines/sqlserver/sql.ts';
import type { FullOutboxStore } from '../outbox/store/store.ts';
import {
  type MigrateOptions,
  type MigrationReport,
  type SchemaReport,
  withNewOption,
  withSeedIdentity,
} from './migration.ts';
import { type OldOutboxMethods, withOldMethods } from './outbox-store.ts';

/** @deprecated Use `ConnectionSettings`. */
export type SqlServerSettings = SqlServerUrl | SqlServerHost;
/** @deprecated Use `ConnectionSettings`. */
export type SqlServerUrl = Extract<ConnectionSettings, { readonly url: string }>;
/** @deprecated Use `ConnectionSettings`. */
export type SqlServerHost = ConnectionHost & { readonly tls?: boolean | undefined };
/** @deprecated Use the `credentials` of `ConnectionSettings`. */
export type SqlServerCredentials = ConnectionHost['credentials'];

/**
 * Brings the tables to this build's version. It is safe to run twice, concurrently, or after a crash. Connect
 * directly, not through a proxy.
 */
export async function migrate(
  source: MigrationSource,
  names: Names,
  options: MigrateOptions = {},
): Promise<Required<MigrationReport>> {
  return withSeedIdentity(await currentMigrate(source, names, withNewOption(options)));
}

/**
 * The startup check: is it safe for this login to work here? Throws `SchemaError` for a missing migration, grant, table or
 * key, for row-level security, and for a sequence that was set back. The doctor compares the rest of the schema.
 *
 * @param needed for example `needs.relay`
 */
export async function checkSchema(
  database: Database,
  names: Names,
  needed?: Needs,
): Promise<Required<SchemaReport>> {
  return withSeedIdentity(await currentCheck(database, names, needed));
}

/** The outbox store on SQL Server. Make one per process: it keeps one lease's writes from overlapping. */
export function sqlServerOutboxStore(
  database: Database,
  tables: TableOptions | Names = {},
): FullOutboxStore & OldOutboxMethods {
  const names = 'placeholders' in tables ? tables : sqlServerNames(tables);
  return withOldMethods(currentStore(database, names), async (ids) => {
    const { rows } = await hinted(database, names).query(
      `SELECT ${idText('o.[Id]')} AS [id], o.[Destination] AS [destination], o.[Bucket] AS [bucket]
       FROM (SELECT DISTINCT d.[id] FROM ${idsOf('@p1')}) AS g
       INNER LOOP JOIN ${names.outbox} AS o ${writing} ON o.[Id] = g.[id]
       WHERE ${besides('o.[State] IN (0, 1)')};`,
      [JSON.stringify(ids)],
    );
    return rows.map(({ id, destination, bucket }) => ({
      id: String(id),
      destination: String(destination),
      bucket: Number(bucket),
    }));
  });
}
