import { randomUUID } from 'node:crypto';
import type pg from 'pg';
import { afterAll, describe, expect, inject, test } from 'vitest';
import { codeOf } from '../../shared/engines/common/migration/routine-files.ts';
import { allRoutines } from '../../shared/engines/common/routines.ts';
import { migrate, migrationSql, postgresNames } from '../../shared/engines/postgres/index.ts';
import { asAdmin } from '../support/database.ts';
import { oldestAndLast, oneOrAll } from '../support/depth.ts';
import { runScript } from '../support/script.ts';
import { type Release, releases } from './releases.ts';
import { useDatabase } from './support/checks.ts';
import { restoreSchema } from './support/dump.ts';

const names = postgresNames();
const routineNames = allRoutines;
const [owner, producer, anonymous] = ['owner', 'producer', 'anonymous'].map((role) => `${role}_${randomUUID().slice(0, 8)}`);
const onServer = (sql: string) => asAdmin(inject('postgresUrl'), (admin) => admin.query(sql));
await onServer(`CREATE ROLE ${owner} ROLE CURRENT_USER; CREATE ROLE ${producer}; CREATE ROLE ${anonymous}`);
afterAll(() => onServer(`DROP ROLE ${owner}, ${producer}, ${anonymous}`));

/** Each routine's definition, owner and grants. */
async function routinesIn(pool: pg.Pool) {
  const { rows } = await pool.query(
    `SELECT pg_get_functiondef(oid) AS definition, proowner::regrole::text AS owner,
       ARRAY(SELECT unnest(proacl)::text ORDER BY 1) AS grants
     FROM pg_proc WHERE pronamespace = 'public'::regnamespace AND proname = ANY ($1) ORDER BY proname`,
    [routineNames],
  );
  return rows.map((row) => ({ ...row, definition: codeOf(row.definition) }));
}

/** Default privileges would open every new function, to a role that should have it and to one that should not. */
async function emptyDatabase(): Promise<pg.Pool> {
  const { pool } = await useDatabase();
  await pool.query(`ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO ${producer}, ${anonymous}`);
  return pool;
}

/** Gives the tables and the routines to a role other than the one that migrates. */
async function handOver(pool: pg.Pool): Promise<void> {
  const { rows } = await pool.query(
    `SELECT format('ALTER TABLE %I OWNER TO ${owner};', tablename) AS sql FROM pg_tables WHERE schemaname = 'public'
     UNION ALL SELECT format('ALTER FUNCTION %s OWNER TO ${owner};', oid::regprocedure)
     FROM pg_proc WHERE pronamespace = 'public'::regnamespace AND proname = ANY ($1)`,
    [routineNames],
  );
  await pool.query(rows.map(({ sql }) => sql).join('\n'));
}

async function routinesOfNewDatabase(change?: (pool: pg.Pool) => Promise<unknown>) {
  const pool = await emptyDatabase();
  await migrate(pool, names);
  await change?.(pool);
  const found = await routinesIn(pool);
  expect(found).toHaveLength(routineNames.length);
  return found;
}

const upgrades = {
  migrate: (pool: pg.Pool) => migrate(pool, names),
  'the printed script': (pool: pg.Pool) => runScript(pool, migrationSql(names)),
};

describe.each(Object.entries(upgrades))('after %s', (_, upgrade) => {
  test.each(oldestAndLast(releases))('the routines, owners and grants of $version equal those of a new database', async (release) => {
    const expected = await routinesOfNewDatabase(handOver);
    const pool = await emptyDatabase();
    await restoreSchema(pool, release);
    await handOver(pool);
    await upgrade(pool);
    expect(await routinesIn(pool)).toEqual(expected);
  });

  test('a login of the last release keeps its grant, although it may not insert into the outbox', async () => {
    const grant = (pool: pg.Pool) => pool.query(`GRANT EXECUTE ON FUNCTION relaybox_inbox_add TO ${producer}`);
    const expected = await routinesOfNewDatabase(grant);
    const pool = await emptyDatabase();
    await restoreSchema(pool, releases.at(-1) as Release);
    await grant(pool);
    await upgrade(pool);
    expect(await routinesIn(pool)).toEqual(expected);
    expect(JSON.stringify(expected)).toContain(producer);
    expect(JSON.stringify(expected)).not.toContain(anonymous);
  });
});

test.each(oneOrAll(routineNames))('an upgrade that stopped before %s resumes without a repair', async (name) => {
  const expected = await routinesOfNewDatabase();
  const pool = await emptyDatabase();
  await restoreSchema(pool, releases.find(({ version }) => version === '0.7.0') as Release);
  const stop = (step: string) => {
    if (step.endsWith(` ${name}`)) throw new Error('stopped');
  };
  await expect(migrate(pool, names, { onStep: stop })).rejects.toThrow('stopped');
  const { applied } = await migrate(pool, names);
  expect(applied.filter((step) => step.startsWith('repair'))).toEqual([]);
  expect(await routinesIn(pool)).toEqual(expected);
});
