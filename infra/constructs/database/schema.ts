import type { Construct } from 'constructs';
import { configure } from '../environment.ts';
import type { Migration } from '../migration/migration.ts';
import type { Database } from './database.ts';

/** Outside the engine's default schema, no ORM drops the tables, and no default privilege exposes their payloads. */
export const DEFAULT_SCHEMA = 'relaybox';

/** A stack that names no schema may have its tables in the engine's default schema. Only its migration can see that. */
export function guardDefaultSchema(relaybox: Construct, migration: Migration, { engine }: Database): void {
  if (migration.trigger === undefined) {
    throw new Error(
      `${relaybox.node.path} needs tables.schema, because migration.atDeploy is false. Name the schema that you migrate. If you pass no --schema, write tables: { schema: '${engine.defaultSchema}' }.`,
    );
  }
  configure(migration.function, { RELAYBOX_FORMER_SCHEMA: engine.defaultSchema });
}
