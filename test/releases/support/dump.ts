/** A dump that needs no `pg_dump`: the schema is the release's own script, and the rows are JSON. */

import type pg from 'pg';
import { runScript } from '../../support/script.ts';
import { type Release, recorded } from '../releases.ts';

interface Dump {
  readonly takenAt: string;
  readonly tables: Record<string, unknown[]>;
  readonly sequences: Record<string, string>;
}

export async function dumpRows(pool: pg.Pool): Promise<Dump> {
  const column = async (sql: string) => (await pool.query({ text: sql, rowMode: 'array' })).rows.flat();
  const tables: Dump['tables'] = {};
  for (const table of await column(
    "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1",
  )) {
    // As text, because a bigint may be too large for a JavaScript number.
    tables[table] = await column(
      `SELECT (SELECT json_object_agg(key, value) FROM json_each_text(to_json(t))) FROM ${table} AS t`,
    );
  }
  const [sequences] = await column(
    'SELECT json_object_agg(sequencename, last_value::text) FROM pg_sequences',
  );
  return { takenAt: new Date().toISOString(), tables, sequences };
}

/** One row to a line. Stack traces lose the folders of the machine that recorded them. */
export function dumpText({ tables, ...rest }: Dump): string {
  const lines = Object.entries(tables).map(
    ([table, rows]) => `"${table}": [\n${rows.map((row) => JSON.stringify(row)).join(',\n')}\n]`,
  );
  const text = `${JSON.stringify(rest).slice(0, -1)},"tables": {\n${lines.join(',\n')}\n}}\n`;
  return text.replace(/(?<=file:\/\/|at |\()\/[^\s"]*?\/(dist|test)\//g, '/$1/');
}

export async function restore(pool: pg.Pool, release: Release): Promise<void> {
  await restoreSchema(pool, release);
  await restoreRows(pool, release);
}

export async function restoreSchema(pool: pg.Pool, release: Release): Promise<void> {
  await runScript(pool, recorded(release, 'postgres/schema.sql'));
}

/** Restores a release's rows as if the dump had just been taken, so that their waits and leases still run. */
export async function restoreRows(
  pool: pg.Pool,
  release: Release,
  file = 'postgres/rows.json',
): Promise<void> {
  const { takenAt, tables, sequences }: Dump = JSON.parse(recorded(release, file));
  // A test may fake `Date`.
  const ageMs = Math.round(performance.timeOrigin + performance.now()) - Date.parse(takenAt);
  for (const [table, rows] of Object.entries(tables)) {
    const { rows: columns } = await pool.query(
      'SELECT attname AS name, format_type(atttypid, atttypmod) AS type FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 ORDER BY attnum',
      [table],
    );
    const values = columns.map(({ name, type }) => {
      const text = `(r ->> '${name}')`;
      if (type.endsWith('[]')) return `translate(${text}, '[]', '{}')::${type}`;
      return `${text}::${type}${name.endsWith('_utc') ? ` + interval '${ageMs} ms'` : ''}`;
    });
    await pool.query(`TRUNCATE ${table}`);
    await pool.query(`INSERT INTO ${table} SELECT ${values} FROM json_array_elements($1) AS r`, [
      JSON.stringify(rows),
    ]);
  }
  for (const [name, value] of Object.entries(sequences))
    await pool.query('SELECT setval($1, $2)', [name, value]);
}
