import { SchemaError } from '../../../core/errors.ts';
import type { TableNames } from '../../../core/tables.ts';
import type { DriverRow } from '../../../core/values.ts';

/** The names of schema and tables as configured. */
export type PlainNames = Required<TableNames>;

/** The applied steps, from the version table's rows (newest first). Throws if this build must not migrate the schema. */
export function recordedSteps(
  rows: readonly DriverRow[],
  { schema, outboxTable, inboxTable }: PlainNames,
  known: number,
): ReadonlySet<string> {
  const other = rows.find((row) => row['outbox'] !== outboxTable || row['inbox'] !== inboxTable);
  if (other !== undefined) {
    throw new SchemaError(
      `The schema "${schema}" is already set up for the tables "${other['outbox']}" and "${other['inbox']}". Use those table names, or choose another schema.`,
    );
  }
  const newest = Number(rows[0]?.['version'] ?? 0);
  if (newest > known) {
    throw new SchemaError(
      `The schema was migrated to version ${newest} by a newer release of Relaybox. The release you are running supports schema versions up to ${known}. Deploy the newer release.`,
    );
  }
  return new Set(rows.map((row) => `${row['version']} ${row['step']}`));
}
