/** How a claim locks its tenants' shares. */
import type { ClaimQuery } from '../../../../inbox/store/taken.ts';
import type { Share } from '../../../../inbox/store/tenants/statements.ts';
import { digestFrom, digestOf } from '../../digest.ts';
import { claiming } from '../../hints.ts';
import { binary, type Names } from '../../names.ts';
import { now } from '../../sql.ts';
import { isOfSource } from '../due.ts';
import { laneIsActive } from '../lanes.ts';
import { ofLastAttempt } from '../settle.ts';
import { isNotHeld } from './limits.ts';
import { entriesIn, type Queue, tenantDigest } from './ring.ts';

/** Like `dueValues`, with the shares as JSON in `@p5`. */
export function shareValues(query: ClaimQuery, shares: readonly Share[]): unknown[] {
  const { consumer, messageType, limit, leaseMs, source = null } = query;
  const listed = shares.map((share, turn) => ({ ...share, turn, digest: tenantDigest(share.tenant) }));
  return [digestOf(consumer, messageType), limit, leaseMs, source, JSON.stringify(listed)];
}

/**
 * Since when a message stands in its tenant's queue. A throttled one goes to the back, or it could renew the hold
 * before any other gets a start.
 */
export function queuedAt(row: string): string {
  return `ISNULL(IIF(${ofLastAttempt(row, 'throttles')} IS NULL, NULL, ${row}.[NextAttemptAtUtc]), ${row}.[CreatedAtUtc])`;
}

/** Where a search finds one kind's entries. */
export interface Candidates {
  readonly queue: Queue;
  readonly unleased: string;
  /** They include `[Sequence]`, `[NextAttemptAtUtc]`, and the primary key as `[Id]`. */
  readonly columns: string;
  readonly idType: string;
  /** `queuedAt` for a row `f` of those columns. */
  readonly queuedAt: string;
}

/** Below every sequence. Those of the rows from before Relaybox are negative. */
const LOWEST = '-9223372036854775807';

/** A query for the front of the share `s`: of its ready entries, and of those that have waited. */
export function frontsOfShare(
  names: Names,
  { shares, probing }: ClaimQuery,
  { queue, unleased, columns }: Pick<Candidates, 'queue' | 'unleased' | 'columns'>,
  hint: string,
): string {
  const { row, turns, sequence } = queue;
  const next = `${row}.[NextAttemptAtUtc]`;
  const front = (due: string): string => `
    SELECT * FROM (SELECT TOP (s.[Places]) ${columns} FROM ${entriesIn(names, queue, turns, hint)}
      AND ${row}.[TenantDigest] = s.[TenantDigest] AND ${due} AND ${unleased} AND ${isOfSource(queue)} ORDER BY ${next}, ${sequence}) AS q`;
  // Without a start, rows that have no sequence count too. One condition for both cases could not seek.
  const hasStart = shares?.some(({ from }) => from !== undefined);
  const start = hasStart ? ` AND ${sequence} >= ISNULL(s.[From], ${LOWEST})` : '';
  return `${front(`${next} IS NULL${start}`)}
    UNION ALL${front(`${next} <= ${now}${probing ? ' AND s.[From] IS NULL' : ''}`)}`;
}

/**
 * Locks the entries of one share after the other, until it has `@p2`. It lists them in `@due`, and counts them in `@taken`.
 * One statement for all shares would lock them all before it sorted them. It looks at the holds again, because the walk that
 * found these tenants may be a second old. Send it inside `atomically`, which keeps the locks.
 */
export function lockShares(names: Names, query: ClaimQuery, candidates: Candidates): string {
  const order = `IIF(s.[ReadyFirst] = 1, f.[NextAttemptAtUtc], NULL), ${candidates.queuedAt}, f.[Sequence]`;
  return `
DECLARE @turn INT = -1, @taken INT = 0;
DECLARE @due TABLE ([Turn] INT, [Place] INT, [Id] ${candidates.idType});
DECLARE @shares TABLE ([Turn] INT PRIMARY KEY, [TenantDigest] BINARY(32), [Places] INT, [ReadyFirst] BIT, [From] BIGINT);
INSERT INTO @shares SELECT g.[turn], ${digestFrom('g.[digest]')}, g.[places], g.[readyFirst], g.[from]
FROM OPENJSON(@p5) WITH ([turn] INT, [digest] CHAR(64), [tenant] NVARCHAR(200), [places] INT, [readyFirst] BIT, [from] BIGINT) AS g
WHERE ${laneIsActive(names, query.probing)} AND ${isNotHeld(names, binary('g.[tenant]'))};
WHILE @taken < @p2
BEGIN
  SET @turn = (SELECT MIN([Turn]) FROM @shares WHERE [Turn] > @turn);
  IF @turn IS NULL BREAK;
  INSERT INTO @due SELECT @turn, @taken + n.[Rank], n.[Id] FROM (
    SELECT f.[Id], s.[Places], ROW_NUMBER() OVER (ORDER BY ${order}) AS [Rank]
    FROM @shares AS s CROSS APPLY (${frontsOfShare(names, query, candidates, claiming)}) AS f WHERE s.[Turn] = @turn
  ) AS n WHERE n.[Rank] <= n.[Places] AND @taken + n.[Rank] <= @p2;
  SET @taken += @@ROWCOUNT;
END;`;
}
