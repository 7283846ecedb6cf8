/** Keeps a lane's `Owners` column, by the rules in `core/owners.ts`. */
import { type Owner, RECORD_EVERY_MS } from '../../core/owners.ts';
import { changing } from './hints.ts';
import { nowMs } from './sql.ts';

/** Two parameters in a row. Without an owner, the column stays as it is. */
export function ownerValues(owner: Owner | undefined): unknown[] {
  return [owner?.deployment ?? null, owner?.lapseMs ?? 0];
}

const records =
  'OPENJSON(l.[Owners]) WITH ([deployment] NVARCHAR(MAX) AS JSON, [since] BIGINT, [seen] BIGINT, [until] BIGINT) AS r';

/**
 * Writes this deployment's record. It locks the row before it reads, so that two deployments keep both records.
 * @param where finds the lane `l`, whose row exists
 * @param first the number of the first parameter of `ownerValues`
 */
export function recordOwner(table: string, where: string, first: number): string {
  const [me, lapseMs] = [`@p${first}`, `@p${first + 1}`];
  return `
UPDATE l SET [Owners] = (
  SELECT JSON_QUERY(k.[deployment]) AS [deployment], k.[since], k.[seen], k.[until] FROM (
    SELECT r.[deployment], r.[since], r.[seen], r.[until] FROM ${records}
    WHERE r.[deployment] <> ${me} AND r.[until] >= ISNULL(p.[seen], 0)
    UNION ALL SELECT ${me}, ISNULL(p.[since], ${nowMs}), ${nowMs}, ${nowMs} + CONVERT(BIGINT, ${lapseMs})
  ) AS k FOR JSON PATH)
FROM ${table} AS l ${changing}
OUTER APPLY (SELECT r.[since], r.[seen] FROM ${records} WHERE r.[deployment] = ${me}) AS p
WHERE ${where} AND ${me} IS NOT NULL AND ISNULL(p.[seen], 0) <= ${nowMs} - ${RECORD_EVERY_MS};`;
}
