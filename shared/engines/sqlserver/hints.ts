import type { IndexId, Names } from './names.ts';

// On SQL Server the plan decides which rows a statement locks, and so whom it waits for. These hints take that choice
// from the optimizer. READPAST needs READCOMMITTEDLOCK beside it when READ_COMMITTED_SNAPSHOT is on.
// plan-hints.ts can drop FORCESEEK, INDEX and LOOP. A new kind of plan hint must be added there.

/** Skips locked rows, such as those a producer has not committed. Never use it to prove that a row is absent. */
export const looking = 'WITH (READPAST, READCOMMITTEDLOCK, ROWLOCK)';

/** Sees every committed row, at any isolation level of the caller. Reads row versions if they are on, and waits otherwise. */
export const committed = 'WITH (READCOMMITTED, ROWLOCK)';

/** Neither waits nor skips, and may see uncommitted rows. Use it only for a report, or for a hint that is checked again. */
export const dirty = 'WITH (READUNCOMMITTED)';

/** Like `dirty`, for a row that is found by its primary key. */
export const peeking = 'WITH (READUNCOMMITTED, FORCESEEK)';

/** Locks a claim's candidates, and skips rows that another session has locked. */
export const claiming = 'WITH (UPDLOCK, READPAST, ROWLOCK, READCOMMITTEDLOCK)';

/**
 * Finds a row by its primary key, and skips it if it is locked. A claim writes with this hint: it locks a row before the
 * row's primary key entry, a discard does the reverse, and the two would deadlock if the claim waited.
 */
export const taking = 'WITH (READPAST, READCOMMITTEDLOCK, ROWLOCK, FORCESEEK)';

/** Like `taking`, for a read. It keeps the row locked, so that the update after it cannot skip the row. */
export const reserving = 'WITH (UPDLOCK, READPAST, READCOMMITTEDLOCK, ROWLOCK, FORCESEEK)';

/** Finds a row by its primary key, and waits if it is locked. In a small table a scan looks cheaper, but waits at every locked row. */
export const writing = 'WITH (ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)';

/** Like `writing`, and keeps the row locked until the transaction ends. */
export const changing = 'WITH (UPDLOCK, ROWLOCK, READCOMMITTEDLOCK, FORCESEEK)';

/** Names the index, so that the optimizer cannot walk the clustered index through all history instead. */
export function by(hint: string, names: Names, index: IndexId): string {
  return `${hint.slice(0, -1)}, INDEX(${names.placeholders[index]}))`;
}

/**
 * Like `by`, and demands a seek, so that a scan is error 8622. Only `columns`, the leading columns that the seek must use,
 * rule out a wide seek. SQL Server refuses them on a table that the statement changes.
 */
export function seek(hint: string, names: Names, index: IndexId, columns?: string): string {
  const name = names.placeholders[index];
  return `${hint.slice(0, -1)}, ${columns ? `FORCESEEK(${name} (${columns}))` : `INDEX(${name}), FORCESEEK`})`;
}

/** The filtered indexes, each with its filter as the migration words it. */
const filters = {
  inbox_index_ready: '[ProcessedAtUtc] IS NULL AND [NextAttemptAtUtc] IS NULL AND [PartitionKey] IS NULL',
  inbox_index_waiting:
    '[ProcessedAtUtc] IS NULL AND [NextAttemptAtUtc] IS NOT NULL AND [PartitionKey] IS NULL',
  inbox_index_key: '[PartitionKey] IS NOT NULL AND [ProcessedAtUtc] IS NULL',
  inbox_index_blocking: '[BlocksKey] = 1',
  inbox_index_failed: '[State] = 3',
  inbox_index_ended: '[ProcessedAtUtc] IS NOT NULL AND [State] IN (2, 4)',
  inbox_index_jobs: '[PartitionKey] IS NOT NULL',
  inbox_index_broken: '[PartitionKey] IS NOT NULL AND [ProcessedAtUtc] IS NULL AND [LastError] IS NOT NULL',
  inbox_index_turns: '[ProcessedAtUtc] IS NULL AND [PartitionKey] IS NULL',
  keys_index_due: '[Blocked] = 0 AND [NextAttemptAtUtc] IS NULL',
  keys_index_waiting: '[Blocked] = 0 AND [NextAttemptAtUtc] IS NOT NULL',
  keys_index_turns: '[Blocked] = 0',
} satisfies Partial<Record<IndexId, string>>;

export type FilteredIndex = keyof typeof filters;

/** A statement can use a filtered index only if it repeats the whole filter, without parameters. */
export function filterOf(index: FilteredIndex, alias: string): string {
  return filters[index].replaceAll('[', `${alias}.[`);
}

/** The rows of a filtered index: a table with its WHERE clause, to be continued with AND. Pass `by` to allow a scan. */
export function rowsIn(
  names: Names,
  index: FilteredIndex,
  alias: string,
  access = seek,
  hint = looking,
): string {
  const table = index.startsWith('keys') ? names.keys : names.inbox;
  return `${table} AS ${alias} ${access(hint, names, index)} WHERE ${filterOf(index, alias)}`;
}

/**
 * Hides a condition from every index, for a row that is found by its id. FORCESEEK alone lets the optimizer pick any index,
 * and with statistics from a quiet hour it would seek through the whole backlog.
 */
export function besides(condition: string): string {
  return `1 = CASE WHEN ${condition} THEN 1 ELSE 0 END`;
}
