import { type Drift, sequenceBehind } from '../../common/migration/drift.ts';
import type { Database } from '../driver/database.ts';
import { bucketOf, literal, type Names } from '../names.ts';
import { blocking, ready } from '../outbox/predicates.ts';

type Box = 'outbox' | 'inbox';

/** No index is ordered by sequence alone, so we sample the far end of the indexes that hold unfinished rows. */
const unfinished: Readonly<Record<Box, readonly string[]>> = {
  outbox: [
    `${ready('t')} ORDER BY destination DESC, ${bucketOf('t')} DESC, sequence DESC`,
    `${blocking('t')} ORDER BY destination DESC, partition_key DESC, sequence DESC`,
  ],
  inbox: [
    `processed_at_utc IS NULL AND next_attempt_at_utc IS NULL AND partition_key IS NULL
     ORDER BY consumer DESC, message_type DESC, sequence DESC`,
    `partition_key IS NOT NULL AND (processed_at_utc IS NULL OR blocks_key)
     ORDER BY consumer DESC, source DESC, partition_key DESC, sequence DESC`,
  ],
};

/** The predicate of each box's index of end times. */
const ended: Readonly<Record<Box, string>> = {
  outbox: 'state IN (2, 4) AND processed_at_utc IS NOT NULL',
  inbox: 'processed_at_utc IS NOT NULL',
};

/**
 * How many rows each caller samples. Unfinished rows come from their indexes, but each ended row is read from the table.
 * A cold start waits for its sample, and an open console runs `doctor` every minute.
 */
const sampleSizes = {
  start: { unfinished: 5_000, ended: 0 },
  doctor: { unfinished: 100_000, ended: 1_000 },
  migrate: { unfinished: 100_000, ended: 100_000 },
} as const;

/**
 * Once traffic has gone on after a sequence was set back, the newest rows all have low numbers. So we also sample the
 * oldest rows, and a few that ended 1, 2, 4 and more minutes ago, up to 45 days.
 */
function historySamples(table: string, box: Box, newest: number): string[] {
  const history = `SELECT sequence FROM ${table} WHERE ${ended[box]}`;
  return [
    `(${history} ORDER BY processed_at_utc DESC LIMIT ${newest})`,
    `(${history} ORDER BY processed_at_utc LIMIT 50)`,
    `(SELECT earlier.sequence FROM generate_series(0, 16) AS n CROSS JOIN LATERAL (
      ${history} AND processed_at_utc < now() - 2 ^ n * interval '1 minute' ORDER BY processed_at_utc DESC LIMIT 50
    ) AS earlier)`,
  ];
}

/**
 * Finds out if a sequence would hand out a number that is not above all those in a sample of the rows. So it can miss
 * one that is slightly behind.
 */
export async function sequenceDrift(
  database: Database,
  names: Names,
  box: Box,
  caller: keyof typeof sampleSizes,
): Promise<Drift[]> {
  const [table, sequence] = [names[box], names[`${box}Sequence`]];
  const sizes = sampleSizes[caller];
  const samples = unfinished[box].map(
    (rows) => `(SELECT sequence FROM ${table} AS t WHERE ${rows} LIMIT ${sizes.unfinished})`,
  );
  if (sizes.ended > 0) samples.push(...historySamples(table, box, sizes.ended));
  const { rows } = await database.query(`
SELECT max(sequence)::text AS stored FROM (${samples.join(' UNION ALL ')}) AS sample
HAVING max(sequence) >= (SELECT last_value + is_called::int FROM ${sequence})`);
  const repair = `SELECT pg_catalog.setval(${literal(sequence)}, greatest(max(sequence), pg_catalog.nextval(${literal(sequence)}))) FROM ${table}`;
  return rows.map((row) => sequenceBehind(sequence, row['stored'], repair));
}

/** Numbers the unfinished rows that have no sequence, oldest first. `next` is the column's default. */
export function numberRowsSql(table: string, next: string): string {
  return `UPDATE ${table} AS t SET sequence = n.next FROM (SELECT id, ${next} AS next FROM ${table} WHERE sequence IS NULL AND state NOT IN (2, 4) ORDER BY created_at_utc, id) AS n WHERE t.id = n.id`;
}
