import { looking, seek } from '../hints.ts';
import type { Names } from '../names.ts';
import { now } from '../sql.ts';

/** The unparked rows of one bucket in one state, as `o`: a table with its WHERE clause, to be continued with AND. */
export function bucketRows(names: Names, lane: string, bucket: string, state: 0 | 1): string {
  const columns = `[Parked], [State], [Destination], [Bucket]${state === 0 ? ', [NextAttemptAtUtc]' : ''}`;
  return `${names.outbox} AS o ${seek(looking, names, 'outbox_index_due', columns)}
    WHERE o.[Parked] = 0 AND o.[State] = ${state} AND o.[Destination] = ${lane} AND o.[Bucket] = ${bucket}`;
}

/** The Failed rows that have a key, as `o`: a table with its WHERE clause. */
export function failedKeyedRows(names: Names): string {
  return `${names.outbox} AS o ${seek(looking, names, 'outbox_index_due', '[Parked], [State]')}
    WHERE o.[Parked] = 0 AND o.[State] = 3 AND o.[PartitionKey] IS NOT NULL`;
}

/** No other program has a running claim on the row. */
export function unclaimed(alias: string): string {
  return `(${alias}.[State] = 0 OR ${alias}.[LockedUntilUtc] IS NULL OR ${alias}.[LockedUntilUtc] <= ${now})`;
}

/**
 * The bucket of this lease row is leased. A released bucket has no token, and keeps the time of its release. That time
 * is in the future after the clock has stepped back.
 */
export function leased(alias: string, at: string = now): string {
  return `(${alias}.[LockToken] IS NOT NULL AND ${alias}.[LockedUntilUtc] > ${at})`;
}

/** The row `o` is neither waiting for a retry nor claimed by another program. */
export const isDue = `(o.[NextAttemptAtUtc] IS NULL OR o.[NextAttemptAtUtc] <= ${now}) AND ${unclaimed('o')}`;

/** The three kinds of due rows in a bucket, one index range each: new, retried, and abandoned by another program. */
export function dueRanges(
  names: Names,
  lane: string,
  bucket: string,
): readonly { from: string; order: string }[] {
  const pending = bucketRows(names, lane, bucket, 0);
  return [
    { from: `${pending} AND o.[NextAttemptAtUtc] IS NULL`, order: 'o.[Sequence]' },
    { from: `${pending} AND o.[NextAttemptAtUtc] <= ${now}`, order: 'o.[NextAttemptAtUtc]' },
    { from: `${bucketRows(names, lane, bucket, 1)} AND ${isDue}`, order: 'o.[Sequence]' },
  ];
}

/** Whether a bucket has a due row. */
export function someDue(names: Names, lane: string, bucket: string): string {
  const tests = dueRanges(names, lane, bucket).map(({ from }) => `EXISTS (SELECT 1 FROM ${from})`);
  return `(${tests.join('\n  OR ')})`;
}

/** Publishing order. A row without a sequence comes last, as on PostgreSQL. SQL Server would sort it first. */
export function earliest(alias: string): string {
  return `IIF(${alias}.[Sequence] IS NULL, 1, 0), ${alias}.[Sequence], ${alias}.[Id]`;
}
