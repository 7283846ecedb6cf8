import { type DriverRow, isTrue, textOrNull } from '../../../core/values.ts';
import type { KeyStatements } from '../../../inbox/store/claim-keys.ts';
import type { KeyLease } from '../../../inbox/store/keys.ts';
import { settlingLimits } from '../../../inbox/store/settle.ts';
import type { ClaimQuery } from '../../../inbox/store/taken.ts';
import { inTransaction } from '../../../transaction/in-transaction.ts';
import { digestGiven, digestOf } from '../digest.ts';
import { lockConflict } from '../driver/connection-errors.ts';
import type { InboxDatabase } from '../driver/database.ts';
import { besides, dirty, rowsIn, seek, taking, writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { atOneTime, atomically, idText, now } from '../sql.ts';
import { claimOrder, dueValues, findDue, inOrder, newLease } from './due.ts';
import { lane, laneIsActive } from './lanes.ts';
import { keyQueue, unlessTenants } from './tenants/ring.ts';
import { frontsOfShare, lockShares, queuedAt, shareValues } from './tenants/shares.ts';

/** How a claim leases keys. */
export function keyLeases(
  database: InboxDatabase,
  names: Names,
): Pick<KeyStatements, 'leaseKeys' | 'leaseLockedKey'> {
  return {
    async leaseKeys(query) {
      const { sets } = await (query.shares
        ? database.query(leaseShares(names, query), shareValues(query, query.shares))
        : database.query(leaseDue(names, query), dueValues(query)));
      const [leased = [], skipped = []] = sets;
      if (isTrue(leased[0]?.['has_tenants'])) return { leased: [], skipped: [], hasTenants: true };
      return { leased: (query.shares ? inOrder(leased) : leased).map(keyIn), skipped: skipped.map(keyIn) };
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

const unleased = keyQueue.isFree;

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
  const due = findDue(
    names,
    query,
    keyQueue,
    'k.[KeyDigest], k.[HeadSequence], k.[NextAttemptAtUtc]',
    unleased,
  );
  const text = `${lease}
FROM (SELECT TOP (@p2) f.[KeyDigest] FROM (${due}) AS f ORDER BY ${claimOrder(query, 'f.[HeadSequence]')}) AS c
INNER LOOP JOIN ${names.keys} AS k ${taking} ON k.[KeyDigest] = c.[KeyDigest]
WHERE ${unleased};
IF @@ROWCOUNT < @p2${findDue(names, query, keyQueue, identityOf('k'), unleased, dirty)};`;
  return unlessTenants(names, keyQueue, text);
}

/** At most this many skipped keys of the shares are returned. */
const MAX_SKIPPED = 16;

/**
 * The same for the tenants' shares. A key that is still due was skipped if its share had room for more. Nothing writes a
 * head while the claim has locked its key, so a read without locks finds its age.
 */
function leaseShares(names: Names, query: ClaimQuery): string {
  const candidates = {
    queue: keyQueue,
    unleased,
    columns: 'k.[KeyDigest] AS [Id], k.[HeadSequence] AS [Sequence], k.[NextAttemptAtUtc]',
    idType: 'BINARY(32)',
    queuedAt: `(SELECT TOP (1) ${queuedAt('i')} FROM ${rowsIn(names, 'inbox_index_key', 'i', seek, dirty)}
      AND i.[KeyDigest] = f.[Id] AND i.[Sequence] = f.[Sequence])`,
  };
  const text = `${lockShares(names, query, candidates)}${lease}, c.[Place] AS [place]
FROM @due AS c
INNER LOOP JOIN ${names.keys} AS k ${taking} ON k.[KeyDigest] = c.[Id]
WHERE ${unleased};
IF @taken < @p2 SELECT TOP (${MAX_SKIPPED}) f.* FROM @shares AS s
CROSS APPLY (${frontsOfShare(names, query, { ...candidates, columns: identityOf('k') }, dirty)}) AS f
WHERE s.[Places] > (SELECT COUNT(*) FROM @due AS d WHERE d.[Turn] = s.[Turn]);`;
  return atOneTime(atomically(text));
}

function leaseOne(names: Names): string {
  const due = `k.[LaneDigest] = ${lane} AND k.[Blocked] = 0 AND (k.[NextAttemptAtUtc] IS NULL OR k.[NextAttemptAtUtc] <= ${now})`;
  return `${lease}
FROM ${names.keys} AS k ${writing}
WHERE k.[KeyDigest] = ${digestGiven('@p2')} AND ${besides(`${due} AND ${unleased}`)} AND ${laneIsActive(names)};`;
}
