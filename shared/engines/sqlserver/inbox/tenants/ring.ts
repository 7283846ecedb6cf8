/**
 * Rows and keys each have an index by tenant: lane, the tenant's digest, due time and sequence. In it, a lane's tenants form a
 * *ring*, in the rising order of their digests. The entries without a tenant have the highest.
 */

import type { Tenant } from '../../../../inbox/store/tenants/statements.ts';
import { digestHex } from '../../digest.ts';
import { dirty, type FilteredIndex, looking, rowsIn, seek } from '../../hints.ts';
import { type Names, NO_TENANT } from '../../names.ts';
import { free, now } from '../../sql.ts';
import { lane } from '../lanes.ts';

/** A lane's entries of one kind. */
export interface Queue {
  /** The alias that the other fields use. */
  readonly row: 'i' | 'k';
  readonly ready: FilteredIndex;
  readonly waiting: FilteredIndex;
  readonly turns: FilteredIndex;
  readonly sequence: string;
  /** The entry has no lease. */
  readonly isFree: string;
  /** The end of its lease. That of a free entry has passed. */
  readonly leasedUntil: string;
  /** How a walk reads them. It must see a locked key, because a claim queues for one. */
  readonly hint: string;
}

export const rowQueue: Queue = {
  row: 'i',
  ready: 'inbox_index_ready',
  waiting: 'inbox_index_waiting',
  turns: 'inbox_index_turns',
  sequence: 'i.[Sequence]',
  isFree: free('i'),
  leasedUntil: `ISNULL(IIF(i.[State] = 1, i.[LockedUntilUtc], NULL), ${now})`,
  hint: looking,
};

export const keyQueue: Queue = {
  row: 'k',
  ready: 'keys_index_due',
  waiting: 'keys_index_waiting',
  turns: 'keys_index_turns',
  sequence: 'k.[HeadSequence]',
  isFree: `k.[LockedUntilUtc] <= ${now}`,
  leasedUntil: 'k.[LockedUntilUtc]',
  hint: dirty,
};

/** The lane's entries in one index: a table with its WHERE clause, to be continued with AND. */
export function entriesIn(names: Names, queue: Queue, index: FilteredIndex, hint = queue.hint): string {
  return `${rowsIn(names, index, queue.row, seek, hint)} AND ${queue.row}.[LaneDigest] = ${lane}`;
}

export function isDue({ row }: Queue): string {
  return `(${row}.[NextAttemptAtUtc] IS NULL OR ${row}.[NextAttemptAtUtc] <= ${now})`;
}

/** A tenant's `TenantDigest`, as hexadecimal text. */
export function tenantDigest(tenant: Tenant): string {
  return tenant === null ? NO_TENANT.slice(2) : digestHex(tenant);
}

/** The digest just below this tenant's. A walk that starts there meets the tenant first. */
export function justBefore(tenant: Tenant): string {
  return (BigInt(`0x${tenantDigest(tenant)}`) - 1n).toString(16).padStart(64, '0');
}

/** Runs `statements`, unless one of the entries has a tenant. It then returns `has_tenants`. That takes one seek. */
export function unlessTenants(names: Names, queue: Queue, statements: string): string {
  return `
IF EXISTS (SELECT 1 FROM ${entriesIn(names, queue, queue.turns, dirty)} AND ${queue.row}.[TenantDigest] < ${NO_TENANT})
  SELECT 1 AS [has_tenants];
ELSE
BEGIN${statements}
END;`;
}

/** If fewer entries are due, they name their tenants themselves. That saves a walk past every tenant's future jobs. */
const FEW = 64;

/** Within `eachTenant`: runs one statement on the entries of the current kind. */
export function inKind(statement: (queue: Queue) => string): string {
  return `IF @keyed = 0 ${statement(rowQueue)};
  ELSE ${statement(keyQueue)};`;
}

/** What `eachTenant` needs. */
export interface Walk {
  /** Each kind begins with the first tenant above this digest. */
  readonly start: string;
  /** It goes on while this is true. The body may count in `@found`, which starts at 0 for each kind. */
  readonly goesOn: string;
  /** Leaves out the entries that have a lease. */
  readonly onlyFree: boolean;
}

/**
 * Runs `body` for each `@tenant` with a due entry, and its `@digest`: once round the rows' ring, and then, with `@keyed` = 1,
 * round that of the keys. A round covers the digests above `@start`, and then the others. It takes one seek for each tenant.
 * That seek ends at the tenant's first such entry, so it passes only leased entries and those that are not due.
 */
export function eachTenant(names: Names, { start, goesOn, onlyFree }: Walk, body: string): string {
  const wanted = (queue: Queue, index: FilteredIndex): string =>
    `${entriesIn(names, queue, index)}${onlyFree ? ` AND ${queue.isFree}` : ''}`;
  const listFew = (queue: Queue): string => {
    const { row, ready, waiting } = queue;
    const front = `SELECT TOP (${FEW}) ${row}.[TenantDigest], ${row}.[Tenant] FROM`;
    return `INSERT INTO @few SELECT * FROM (${front} ${wanted(queue, ready)}) AS q
    UNION ALL SELECT * FROM (${front} ${wanted(queue, waiting)} AND ${row}.[NextAttemptAtUtc] <= ${now}) AS q`;
  };
  const next = (row: string, entries: string): string =>
    `SELECT TOP (1) @digest = ${row}.[TenantDigest], @tenant = ${row}.[Tenant] FROM ${entries}
    ${row}.[TenantDigest] > @after AND ${row}.[TenantDigest] <= @last ORDER BY ${row}.[TenantDigest]`;
  return `
DECLARE @keyed INT = 0, @found INT = 0, @entries INT, @tenant NVARCHAR(200),
  @digest BINARY(32), @start BINARY(32), @after BINARY(32), @last BINARY(32);
DECLARE @few TABLE ([TenantDigest] BINARY(32) NOT NULL, [Tenant] NVARCHAR(200) NULL);
WHILE @keyed < 2 AND ${goesOn}
BEGIN
  DELETE FROM @few;
  ${inKind(listFew)}
  SET @start = ${start};
  SELECT @entries = COUNT(*), @after = @start, @last = ${NO_TENANT} FROM @few;
  WHILE ${goesOn}
  BEGIN
  SET @digest = NULL;
  IF @entries < ${FEW} ${next('f', '@few AS f WHERE')};
  ELSE ${inKind((queue) => next(queue.row, `${wanted(queue, queue.turns)} AND ${isDue(queue)} AND`))}
  IF @digest IS NOT NULL
  BEGIN${body}
    SET @after = @digest;
  END
  ELSE IF @last = @start BREAK;
  ELSE SELECT @after = 0x, @last = @start;
  END;
  SELECT @keyed = @keyed + 1, @found = 0;
END;`;
}
