/** The parts of `relaybox/postgres` that have old names. */

import type { ConnectionHost, ConnectionSettings } from '../engines/common/connection-settings.ts';
import type { Needs } from '../engines/common/grants.ts';
import type { Database } from '../engines/postgres/driver/database.ts';
import { execute } from '../engines/postgres/driver/execute.ts';
import { statement } from '../engines/postgres/driver/statement.ts';
import { bucketOf, type Names, namesOf, type PostgresTables } from '../engines/postgres/names.ts';
import { postgresOutboxStore as currentStore } from '../engines/postgres/outbox/store.ts';
import { checkSchema as currentCheck } from '../engines/postgres/schema/check.ts';
import { migrate as currentMigrate, type MigrationSource } from '../engines/postgres/schema/migrate.ts';
import { PROCESSED } from '../engines/postgres/sql.ts';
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
export type PostgresSettings = PostgresUrl | PostgresHost;
/** @deprecated Use `ConnectionSettings`. */
export type PostgresUrl = Extract<ConnectionSettings, { readonly url: string }>;
/** @deprecated Use `ConnectionSettings`. */
export type PostgresHost = ConnectionHost & { readonly tls?: boolean | undefined };
/** @deprecated Use the `credentials` of `ConnectionSettings`. */
export type PostgresCredentials = ConnectionHost['credentials'];

/**
 * Brings the tables to this build's version, and repairs what was changed by hand. It is safe to run twice, concurrently,
 * and again after being killed. Behind a transaction pooler, it opens a second connection to hold its lock.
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
 * key, for an untrusted owner, for row-level security, and for a sequence that was set back.
 * The doctor compares the rest of the schema.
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

const findBuckets = statement({
  parameters: ['ids'],
  sql: (names, $) => `SELECT o.id, o.destination, ${bucketOf('o')}::int AS bucket
       FROM ${names.outbox} AS o WHERE o.id = ANY (${$.ids}::uuid[]) AND o.state < ${PROCESSED}`,
});

/** The outbox store on PostgreSQL. Make one per process: it keeps one lease's writes from overlapping. */
export function postgresOutboxStore(
  database: Database,
  tables: PostgresTables | Names = {},
): FullOutboxStore & OldOutboxMethods {
  const names = namesOf(tables);
  return withOldMethods(currentStore(database, names), async (ids) => {
    const { rows } = await execute(database, findBuckets(names, { ids }));
    return rows.map(({ id, destination, bucket }) => ({
      id: String(id),
      destination: String(destination),
      bucket: Number(bucket),
    }));
  });
}
