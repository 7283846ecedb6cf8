/** How a claim finds due messages and due keys. */
import type { DriverRow } from '../../../core/values.ts';
import type { ClaimQuery } from '../../../inbox/store/taken.ts';
import { digestOf } from '../digest.ts';
import { claiming, type FilteredIndex } from '../hints.ts';
import { binary, type Names } from '../names.ts';
import { later, now } from '../sql.ts';
import { laneIsActive } from './lanes.ts';
import { entriesIn, type Queue } from './tenants/ring.ts';

/** The values of `findDue` and `newLease`, from `@p1` on. */
export function dueValues({ consumer, messageType, limit, leaseMs, source, from }: ClaimQuery): unknown[] {
  return [digestOf(consumer, messageType), limit, leaseMs, source ?? null, from ?? null];
}

/** The entry is of the source `@p4`, if the claim names one. */
export function isOfSource({ row }: Queue): string {
  return `(@p4 IS NULL OR ${row}.[Source] = ${binary('CONVERT(NVARCHAR(200), @p4)')})`;
}

/** Candidates from the ready index and the waiting index. By default they are locked as they are read, skipping locked rows. */
export function findDue(
  names: Names,
  query: ClaimQuery,
  queue: Queue,
  columns: string,
  unleased: string,
  hint = claiming,
): string {
  const { row, ready, waiting, sequence } = queue;
  const front = (index: FilteredIndex, due: string, order: string): string => `
    SELECT * FROM (SELECT TOP (@p2) ${columns} FROM ${entriesIn(names, queue, index, hint)}
      AND ${due} AND ${unleased} AND ${laneIsActive(names, query.probing)}
      AND ${isOfSource(queue)} ORDER BY ${order}) AS q`;
  const next = `${row}.[NextAttemptAtUtc]`;
  const start = query.from === undefined ? '@p5 IS NULL' : `${sequence} >= CONVERT(BIGINT, @p5)`;
  return `${front(ready, start, sequence)}
    UNION ALL${front(waiting, `${next} <= ${now}${query.probing ? ' AND @p5 IS NULL' : ''}`, next)}`;
}

/** The order in which a claim chooses from the candidates `f`. A ready one has no due time, and nulls sort first. */
export function claimOrder({ readyFirst }: ClaimQuery, sequence: string): string {
  return readyFirst ? `f.[NextAttemptAtUtc], ${sequence}` : sequence;
}

/** OUTPUT returns rows in no particular order. */
export function inOrder(rows: readonly DriverRow[]): readonly DriverRow[] {
  return rows.toSorted((a, b) => Number(a['place']) - Number(b['place']));
}

/** Starts a lease on a message or a key. */
export const newLease = `[LockToken] = NEWID(), [LockedUntilUtc] = ${later('@p3')}`;
