/** An archive that a user has partitioned by time takes no rows while its current partition is missing. */
import { SchemaError } from '../../../core/errors.ts';
import type { FullOutboxStore } from '../../../outbox/store/store.ts';
import { sqlState } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';
import { execute } from '../driver/execute.ts';
import { statement } from '../driver/statement.ts';
import type { Names } from '../names.ts';

/** True for the error of a row that fits no partition. */
export function fitsNoPartition(error: unknown): boolean {
  return sqlState(error) === '23514';
}

/** True if the table `p` has a partition for this time. The catalog has the bounds only as text, where MINVALUE and MAXVALUE have no quotes. */
function covers(time: string): string {
  return `EXISTS (
    SELECT FROM pg_inherits AS i, pg_get_expr((SELECT relpartbound FROM pg_class WHERE oid = i.inhrelid), i.inhrelid) AS bounds
    WHERE i.inhparent = p.partrelid AND ${time} <@ tstzrange(
      substring(bounds FROM 'FROM [(]''(.*?)''')::timestamptz, substring(bounds FROM 'TO [(]''(.*?)''')::timestamptz)
  )`;
}

/** Returns a row if the current partition is missing. */
export const missingPartition = statement({
  parameters: ['archive'],
  sql: (_, $) => `
SELECT 1 AS missing FROM pg_partitioned_table AS p
WHERE p.partrelid = to_regclass(${$.archive}::text) AND p.partdefid = 0 AND CASE
  WHEN pg_get_partkeydef(p.partrelid) IN ('RANGE (processed_at_utc)', 'RANGE (created_at_utc)') THEN NOT ${covers('now()')} END`,
});

/** The ids of the rows whose own partition is missing, although the current one exists. */
export const withoutPartition = statement({
  parameters: ['archive', 'ids'],
  sql: (names, $) => `
SELECT o.id FROM ${names.outbox} AS o, pg_partitioned_table AS p
WHERE o.id = ANY (${$.ids}::uuid[]) AND p.partrelid = to_regclass(${$.archive}::text) AND p.partdefid = 0 AND CASE
  WHEN pg_get_partkeydef(p.partrelid) = 'RANGE (created_at_utc)' THEN ${covers('now()')} AND NOT ${covers('o.created_at_utc')} END`,
});

export function partitionAdvice({ outboxArchive }: Names): { what: string; todo: string } {
  return {
    what: `The archive ${outboxArchive} has no partition for the current time, so a relay that archives cannot go on.`,
    todo: `Create that partition, or a default one: CREATE TABLE <name> PARTITION OF ${outboxArchive} DEFAULT`,
  };
}

/**
 * A batch that cannot be archived stays pending, so every run would publish it again. Once that has happened, this store
 * gives no lease until the partition exists. Settling without the archive would lose its rows to retention.
 */
export function awaitingPartition(store: FullOutboxStore, database: Database, names: Names): FullOutboxStore {
  let refused = false;
  return {
    ...store,

    async lease(request) {
      if (refused) {
        const { rows } = await execute(database, missingPartition(names, { archive: names.outboxArchive }));
        const { what, todo } = partitionAdvice(names);
        if (rows.length > 0) throw new SchemaError(`${what} ${todo}`);
        refused = false;
      }
      return await store.lease(request);
    },

    async settle(lease, settlement, options) {
      try {
        return await store.settle(lease, settlement, options);
      } catch (error) {
        if (options.afterSuccess === 'archive' && fitsNoPartition(error)) refused = true;
        throw error;
      }
    },
  };
}
