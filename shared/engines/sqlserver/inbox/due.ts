/** How a claim finds due messages and due keys. */
import type { ClaimQuery } from '../../../inbox/store/taken.ts';
import { digestOf } from '../digest.ts';
import { claiming, type FilteredIndex, rowsIn, seek } from '../hints.ts';
import { binary, type Names } from '../names.ts';
import { later, now } from '../sql.ts';
import { lane, laneIsActive } from './lanes.ts';

/** The values of `findDue` and `newLease`, from `@p1` on. */
export function dueValues({ consumer, messageType, limit, leaseMs, source, from }: ClaimQuery): unknown[] {
  return [digestOf(consumer, messageType), limit, leaseMs, source ?? null, from ?? null];
}

/** Where a claim finds unkeyed messages (`i`) and keys (`k`). */
const queues = {
  i: { ready: 'inbox_index_ready', waiting: 'inbox_index_waiting', sequence: 'i.[Sequence]' },
  k: { ready: 'keys_index_due', waiting: 'keys_index_waiting', sequence: 'k.[HeadSequence]' },
} as const;

/** Candidates from the ready index and the waiting index. By default they are locked as they are read, skipping locked rows. */
export function findDue(
  names: Names,
  query: ClaimQuery,
  row: 'i' | 'k',
  columns: string,
  unleased: string,
  hint = claiming,
): string {
  const { ready, waiting, sequence } = queues[row];
  const front = (index: FilteredIndex, due: string, order: string): string => `
    SELECT * FROM (SELECT TOP (@p2) ${columns} FROM ${rowsIn(names, index, row, seek, hint)}
      AND ${row}.[LaneDigest] = ${lane} AND ${due} AND ${unleased} AND ${laneIsActive(names, query.probing)}
      AND (@p4 IS NULL OR ${row}.[Source] = ${binary('CONVERT(NVARCHAR(200), @p4)')}) ORDER BY ${order}) AS q`;
  const next = `${row}.[NextAttemptAtUtc]`;
  const start = query.from === undefined ? '@p5 IS NULL' : `${sequence} >= CONVERT(BIGINT, @p5)`;
  return `${front(ready, start, sequence)}
    UNION ALL${front(waiting, `${next} <= ${now}${query.probing ? ' AND @p5 IS NULL' : ''}`, next)}`;
}

/** The order in which a claim chooses from the candidates `f`. A ready one has no due time, and nulls sort first. */
export function claimOrder({ readyFirst }: ClaimQuery, sequence: string): string {
  return readyFirst ? `f.[NextAttemptAtUtc], ${sequence}` : sequence;
}

/** Starts a lease on a message or a key. */
export const newLease = `[LockToken] = NEWID(), [LockedUntilUtc] = ${later('@p3')}`;
