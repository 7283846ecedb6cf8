import { type DriverRow, textOrNull } from '../../../core/values.ts';
import type { KeyStatements } from '../../../inbox/store/claim-keys.ts';
import type { KeyLease } from '../../../inbox/store/keys.ts';
import { settlingLimits } from '../../../inbox/store/settle.ts';
import type { ClaimQuery } from '../../../inbox/store/taken.ts';
import { inTransaction } from '../../../transaction/in-transaction.ts';
import { digestGiven, digestOf } from '../digest.ts';
import { lockConflict } from '../driver/connection-errors.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { besides, dirty, taking, writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { idText, now } from '../sql.ts';
import { claimOrder, dueValues, findDue, newLease } from './due.ts';
import { lane, laneIsActive } from './lanes.ts';

/** How a claim leases keys. */
export function keyLeases(
  database: InboxDatabase,
  names: Names,
): Pick<KeyStatements, 'leaseKeys' | 'leaseLockedKey'> {
  return {
    async leaseKeys(query) {
      const { sets } = await database.query(leaseDue(names, query), dueValues(query));
      const [leased = [], skipped = []] = sets;
      return { leased: leased.map(keyIn), skipped: skipped.map(keyIn) };
    },

    async leaseLockedKey({ consumer, messageType, leaseMs }, { source, partitionKey }, waitMs) {
      const limits = { ...settlingLimits, lockMs: Math.ceil(waitMs) };
      const values = [
        digestOf(consumer, messageType),
        digestOf(consumer, source, partitionKey ?? ''),
        leaseMs,
      ];
      try {
        return (await inTransaction(database, limits, (tx) => tx.query(leaseOne(names), values))).rows.map(
          keyIn,
        );
      } catch (error) {
        if (lockConflict(error)) return [];
        throw error;
      }
    },
  };
}

const unleased = `k.[LockedUntilUtc] <= ${now}`;

function identityOf(row: string): string {
  return `${row}.[Consumer] AS [consumer], ${row}.[Source] AS [source], ${row}.[PartitionKey] AS [partition_key]`;
}

const lease = `
UPDATE k SET ${newLease}
OUTPUT ${identityOf('inserted')}, ${idText('inserted.[LockToken]')} AS [token]`;

function keyIn(row: DriverRow): KeyLease {
  return {
    consumer: String(row['consumer']),
    source: String(row['source']),
    partitionKey: String(row['partition_key']),
    lockToken: textOrNull(row['token']),
  };
}

/**
 * Waiting and blocked keys lie outside the index ranges read here, so they cost nothing. If there was room for more, a
 * key that is still due was skipped. The second result has those.
 */
function leaseDue(names: Names, query: ClaimQuery): string {
  const due = findDue(names, query, 'k', 'k.[KeyDigest], k.[HeadSequence], k.[NextAttemptAtUtc]', unleased);
  return `${lease}
FROM (SELECT TOP (@p2) f.[KeyDigest] FROM (${due}) AS f ORDER BY ${claimOrder(query, 'f.[HeadSequence]')}) AS c
INNER LOOP JOIN ${names.keys} AS k ${taking} ON k.[KeyDigest] = c.[KeyDigest]
WHERE ${unleased};
IF @@ROWCOUNT < @p2${findDue(names, query, 'k', identityOf('k'), unleased, dirty)};`;
}

function leaseOne(names: Names): string {
  const due = `k.[LaneDigest] = ${lane} AND k.[Blocked] = 0 AND (k.[NextAttemptAtUtc] IS NULL OR k.[NextAttemptAtUtc] <= ${now})`;
  return `${lease}
FROM ${names.keys} AS k ${writing}
WHERE k.[KeyDigest] = ${digestGiven('@p2')} AND ${besides(`${due} AND ${unleased}`)} AND ${laneIsActive(names)};`;
}
