import { describe, expect, test } from 'vitest';
import { oldestAndLast } from '../support/depth.ts';
import { stage } from '../support/stage.ts';
import { recorded, releasesWith } from './releases.ts';
import { FOLDERS, ran, TABLES } from './support/folders.ts';

const FILE = 'postgres/folders.json';

describe.each(oldestAndLast(releasesWith(FILE)))('the record of $version', (release) => {
  const { table, rows } = JSON.parse(recorded(release, FILE));

  test.each(Object.keys(rows))('of %s stays, and only what is left runs', async (name) => {
    const { versions, rest = '' } = FOLDERS[name];
    const db = await stage(`${TABLES} INSERT INTO gate DEFAULT VALUES; ${table}`);
    await db.pool.query(
      'INSERT INTO relaybox_migrations SELECT * FROM json_populate_recordset(NULL::relaybox_migrations, $1)',
      [JSON.stringify(rows[name])],
    );
    const finished = async () => (await db.sql('SELECT * FROM relaybox_migrations WHERE progress IS NULL')).rows;
    const before = await finished();
    await db.deploy({ ...versions.at(-1), '20250101090000_next/migration.sql': ran('next') });
    expect(await db.value('SELECT name FROM runs ORDER BY at')).toBe(`${rest} next`.trim());
    expect(await finished()).toEqual(expect.arrayContaining(before));
  });
});
