import type { OutboxSettles, Settled } from '../../../outbox/store/on-engine.ts';
import { mayHaveFollowers } from '../../../outbox/store/rows.ts';
import type { AfterSuccess, LaneLease } from '../../../outbox/store/store.ts';
import type { Database } from '../driver/database.ts';
import { changing, taking, writing } from '../hints.ts';
import type { Names } from '../names.ts';
import { atomically, idText, later, now, oneMore } from '../sql.ts';
import { fence, fenced, leaseValues } from './fence.ts';
import { KEY, unpark } from './keys.ts';
import { failedKeyedRows } from './predicates.ts';

/** The columns that the archive copies unchanged. */
const archived = `[Id], [Destination], [MessageType], [Payload], [Headers], [CorrelationId], [CreatedAtUtc],
  [NextAttemptAtUtc], [RetryCount], [MaxRetries], [LastError], [PartitionKey], [Tenant], [Sequence]`;

/** One entry of `@p5`. */
interface Outcome {
  readonly id: string;
  /** Ending this message may unpark followers of its key. */
  readonly follow: boolean;
  readonly reason?: string;
  /** Time until the retry. Null ends the message in Failed. */
  readonly ms?: number | null;
}

function givenRows(names: Names, hint = writing): string {
  return `FROM OPENJSON(@p5) WITH ([id] UNIQUEIDENTIFIER, [follow] BIT, [reason] NVARCHAR(MAX), [ms] BIGINT) AS g
INNER LOOP JOIN ${names.outbox} AS o ${hint} ON o.[Id] = g.[id]
WHERE ${fenced('o.[State] IN (0, 1)')}`;
}

/** OUTPUT goes into a variable, because a table with a trigger cannot send it to the client. */
function noteDone(state: string): string {
  return `OUTPUT deleted.[Id], deleted.[PartitionKey], ${state}, g.[follow] INTO @done ([Id], [PartitionKey], [State], [Follow])`;
}

function publishedSql(names: Names, afterSuccess: AfterSuccess): string {
  const change =
    afterSuccess === 'keep'
      ? `UPDATE o SET [State] = 2, [Parked] = 0, [BlocksKey] = 0, [LockedUntilUtc] = NULL, [ProcessedAtUtc] = ${now}`
      : 'DELETE o';
  const archive = `
INSERT INTO ${names.outboxArchive} (${archived}, [State], [ProcessedAtUtc])
SELECT ${archived.replaceAll('[', 'o.[')}, 2, ${now}
${givenRows(names, changing)}
  AND NOT EXISTS (SELECT 1 FROM ${names.outboxArchive} AS a ${writing} WHERE a.[Id] = o.[Id]);`;
  return `${afterSuccess === 'archive' ? archive : ''}
${change}
${noteDone('2')}
${givenRows(names)};`;
}

function failedSql(names: Names, block: boolean): string {
  const ends = '(g.[ms] IS NULL OR o.[RetryCount] >= o.[MaxRetries])';
  return `
UPDATE o SET [State] = IIF(${ends}, 3, 0), [Parked] = 0,
  [RetryCount] = IIF(g.[ms] IS NULL, o.[RetryCount], ${oneMore('o.[RetryCount]')}),
  [NextAttemptAtUtc] = IIF(${ends}, NULL, ${later('g.[ms]')}),
  [BlocksKey] = ${block ? `IIF(${ends} AND o.[PartitionKey] IS NOT NULL, 1, 0)` : '0'},
  [ProcessedAtUtc] = IIF(${ends}, ${now}, NULL), [LockedUntilUtc] = NULL, [LastError] = g.[reason]
${noteDone('inserted.[State]')}
${givenRows(names)};`;
}

/** `@p5` whether Failed messages block their keys. */
function keyPolicySql(names: Names): string {
  return `
DECLARE @wrong TABLE ([id] UNIQUEIDENTIFIER NOT NULL, [follow] BIT NOT NULL);
INSERT INTO @wrong ([id], [follow])
SELECT TOP (1000) o.[Id], 1 FROM ${failedKeyedRows(names)} AND o.[Destination] = @p1 AND ${fenced('o.[BlocksKey] <> @p5')};
UPDATE o SET [BlocksKey] = @p5
${noteDone('3')}
FROM @wrong AS g INNER LOOP JOIN ${names.outbox} AS o ${taking} ON o.[Id] = g.[id]
WHERE ${fenced('o.[State] = 3')};`;
}

/** A key unparks twice as many rows as it ended until it reaches 100, and then keeps its pace. */
const endedKeys = `
    SELECT d.[PartitionKey], CASE WHEN COUNT(*) >= 100 THEN COUNT(*) WHEN COUNT(*) > 50 THEN 100 ELSE 2 * COUNT(*) END AS [Most]
    FROM @done AS d WHERE d.[Follow] = 1 AND d.[State] > 0 AND d.[PartitionKey] IS NOT NULL
    GROUP BY d.[PartitionKey], DATALENGTH(d.[PartitionKey])`;

/** Extends the lease by `@p4` milliseconds and makes the change, in one transaction. 0 releases the lease. */
function settleSql(names: Names, change: string, follow: boolean): string {
  const freed = `\nUNION ALL SELECT DISTINCT N'freed', CONVERT(NVARCHAR(36), f.[Bucket]) FROM @freed AS f`;
  const work = `${fence(names, later('@p4'), 'IIF(@p4 > 0, l.[LockToken], NULL)')}${change}${follow ? unpark(names, endedKeys) : ''}`;
  return `
DECLARE @done TABLE ([Id] UNIQUEIDENTIFIER NOT NULL, [PartitionKey] ${KEY} NULL, [State] INT NOT NULL, [Follow] BIT NOT NULL);${atomically(work)}
SELECT N'bucket' AS [kind], CONVERT(NVARCHAR(36), m.[Bucket]) AS [value] FROM @mine AS m
UNION ALL SELECT N'settled', ${idText('d.[Id]')} FROM @done AS d
UNION ALL SELECT N'ended', ${idText('d.[Id]')} FROM @done AS d WHERE d.[State] = 3${follow ? freed : ''};`;
}

/** Settles outbox messages on SQL Server, in one round trip per kind of outcome. */
export function outboxSettles(database: Database, names: Names): OutboxSettles {
  async function settle(
    change: string,
    lease: LaneLease,
    leaseMs: number,
    outcomes: Outcome[],
  ): Promise<Settled> {
    const follow = outcomes.some((outcome) => outcome.follow);
    const values = [...leaseValues(lease), leaseMs, JSON.stringify(outcomes)];
    const { rows } = await database.query(settleSql(names, change, follow), values);
    const list = (kind: string): string[] =>
      rows.filter((row) => row['kind'] === kind).map((row) => String(row['value']));
    return {
      settled: list('settled'),
      ended: list('ended'),
      buckets: list('bucket').map(Number),
      freed: list('freed').map(Number),
    };
  }
  return {
    published(lease, messages, { afterSuccess, leaseMs }) {
      const outcomes = messages.map((message) => ({ id: message.id, follow: mayHaveFollowers(message) }));
      return settle(publishedSql(names, afterSuccess), lease, leaseMs, outcomes);
    },

    async applyKeyPolicy(lease, { leaseMs, onFailedKey }) {
      const block = onFailedKey === 'block';
      const { rows } = await database.query(settleSql(names, keyPolicySql(names), !block), [
        ...leaseValues(lease),
        leaseMs,
        Number(block),
      ]);
      return rows.filter((row) => row['kind'] === 'settled').length;
    },

    failed(lease, failures, { leaseMs, onFailedKey }) {
      const block = onFailedKey === 'block';
      const outcomes = failures.map(({ message, reason, retryInSeconds }) => ({
        id: message.id,
        follow: !block && mayHaveFollowers(message),
        reason,
        ms: retryInSeconds === null ? null : Math.ceil(retryInSeconds * 1000),
      }));
      return settle(failedSql(names, block), lease, leaseMs, outcomes);
    },
  };
}
