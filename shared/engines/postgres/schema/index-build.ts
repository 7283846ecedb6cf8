/** Builds and drops indexes without blocking writers. */
import type { Database } from '../driver/database.ts';
import { literal, type Names } from '../names.ts';
import { NAME } from './migration-steps.ts';

/** What a build needs of the migration's connection. */
export interface BuildSession extends Database {
  inTransaction(statement: string): Promise<void>;
  outsideTransaction(statement: string, lockMs?: number): Promise<void>;
}

const CREATES = new RegExp(
  String.raw`^CREATE (UNIQUE )?INDEX CONCURRENTLY IF NOT EXISTS (${NAME})\s+ON (${NAME})(.*)`,
  's',
);

interface Index {
  readonly unique: boolean;
  /** These three are quoted. An index is in the schema of its table. */
  readonly schema: string;
  readonly name: string;
  readonly table: string;
  /** Everything after the table's name. */
  readonly body: string;
}

/** Runs a migration's `CREATE INDEX CONCURRENTLY`. It is safe to repeat after an interruption. */
export async function buildIndex(session: BuildSession, names: Names, statement: string): Promise<void> {
  const [, unique, name = '', table = '', body = ''] = CREATES.exec(statement) ?? [];
  const index = { unique: unique !== undefined, schema: names.schema, name, table, body };
  if (await isBuilt(session, index)) return;
  if (!(await isPartitioned(session, table))) return await buildOnTable(session, index);
  await buildOnPartitions(session, { ...index, unique: index.unique && needsUnique(names, table) });
}

/**
 * Whether a unique index must stay unique on a partitioned table, where it has to include the partition key. The
 * archive's is unique only to serve as a primary key, and users partition that table by any column.
 */
export function needsUnique(names: Names, table: string): boolean {
  return table !== names.outboxArchive;
}

/** PostgreSQL cannot drop the index of a partitioned table concurrently. */
export async function dropIndex(session: BuildSession, name: string): Promise<void> {
  if (await isPartitioned(session, name)) await session.inTransaction(`DROP INDEX IF EXISTS ${name}`);
  else await session.outsideTransaction(`DROP INDEX CONCURRENTLY IF EXISTS ${name}`);
}

/**
 * A table that is renamed, for example to become a partition, keeps the names of its indexes. This renames those of
 * `indexes` that are on another table than their own, because IF NOT EXISTS would accept them.
 */
export function freeNamesSql(indexes: readonly { readonly name: string; readonly table: string }[]): string {
  const rows = indexes.map(({ name, table }) => `(${literal(name)}, ${literal(table)})`);
  return `DO $relaybox$ DECLARE stray regclass; BEGIN
  FOR stray IN SELECT indexrelid FROM (VALUES ${rows.join(',\n    ')}) AS ours (name, "table")
    JOIN pg_index ON indexrelid = to_regclass(name) WHERE indrelid IS DISTINCT FROM to_regclass("table")
  LOOP EXECUTE format('ALTER INDEX %s RENAME TO %I', stray, 'ix_relaybox_former_' || stray::oid); END LOOP;
END $relaybox$;`;
}

/** True if the index is there and valid. Otherwise it frees the name. An interrupted build leaves an invalid index. */
async function isBuilt(session: BuildSession, index: Index): Promise<boolean> {
  const name = `${index.schema}.${index.name}`;
  const sql = `SELECT indisvalid AS valid, indrelid = to_regclass($2) AS own
    FROM pg_index WHERE indexrelid = to_regclass($1)`;
  const [found] = (await session.query(sql, [name, index.table])).rows;
  if (found === undefined) return false;
  if (found['own'] && found['valid']) return true;
  if (found['own']) await dropIndex(session, name);
  else await session.inTransaction(freeNamesSql([{ name, table: index.table }]));
  return false;
}

async function isPartitioned(session: BuildSession, relation: string): Promise<boolean> {
  const sql = "SELECT FROM pg_class WHERE oid = to_regclass($1) AND relkind IN ('p', 'I')";
  return (await session.query(sql, [relation])).rows.length > 0;
}

async function buildOnTable(session: BuildSession, index: Index): Promise<void> {
  // On an empty table a plain build is instant, and it does not wait for old snapshots.
  if ((await session.query(`SELECT FROM ${index.table} LIMIT 1`)).rows.length === 0)
    return await session.inTransaction(createSql(index, 'INDEX'));
  try {
    await session.outsideTransaction(createSql(index, 'INDEX CONCURRENTLY'));
  } catch (error) {
    // A failed build leaves an invalid index. If it can't be dropped now, the next run drops it.
    const drop = `DROP INDEX CONCURRENTLY IF EXISTS ${index.schema}.${index.name}`;
    await session.outsideTransaction(drop, 500).catch(() => undefined);
    throw error;
  }
}

/** The names of a partition's index depend only on the two, so that a second run finds it. */
const partitionsSql = `
SELECT relnamespace::regnamespace::text AS schema, oid::regclass::text AS table,
  'ix_relaybox_' || left(md5(oid::text || $2::text), 16) AS name
FROM pg_partition_tree(to_regclass($1)) JOIN pg_class ON oid = relid WHERE relkind = 'r' ORDER BY oid`;

/**
 * A concurrent build is refused on a partitioned table. A plain one adopts the partitions' indexes, and reads no rows.
 * The script of `migrate --sql` leaves the partitions' indexes out, so `relaybox migrate` must follow it.
 */
async function buildOnPartitions(session: BuildSession, index: Index): Promise<void> {
  const { rows } = await session.query(partitionsSql, [index.table, index.name]);
  for (const partition of rows) {
    const part = { ...index, ...partition };
    if (!(await isBuilt(session, part))) await buildOnTable(session, part);
  }
  await session.inTransaction(createSql(index, 'INDEX'));
}

function createSql({ unique, name, table, body }: Index, how: 'INDEX' | 'INDEX CONCURRENTLY'): string {
  return `CREATE ${unique ? 'UNIQUE ' : ''}${how} IF NOT EXISTS ${name} ON ${table}${body}`;
}
