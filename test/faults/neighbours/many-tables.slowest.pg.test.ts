import pg from 'pg';
import { expect, test, vi } from 'vitest';
import { postgresNames } from '../../../shared/engines/postgres/names.ts';
import { checkSchema, needs } from '../../../shared/engines/postgres/schema/check.ts';
import { asAdmin, type TestDatabase } from '../../support/database.ts';
import { expectMainJob, install, lock, ownedDatabase } from './main-job.ts';

vi.setConfig({ testTimeout: 900_000 });

async function withTables(count: number): Promise<TestDatabase> {
  const db = await ownedDatabase();
  await db.pool.query(`DO $$ BEGIN FOR n IN 1..${count} LOOP
    EXECUTE format('CREATE TABLE other_%s (id int PRIMARY KEY DEFAULT 1, sequence int GENERATED ALWAYS AS (id * 2) STORED)', n);
    IF n % 50 = 0 THEN COMMIT; END IF;
  END LOOP; END $$`);
  await install(db);
  await db.pool.query('VACUUM ANALYZE pg_class, pg_attribute, pg_attrdef, pg_index, pg_type');
  return db;
}

/** The pages that the statements of a relay's startup check touch, once the session's caches are filled. */
async function buffersOfCheck(db: TestDatabase): Promise<number> {
  const spy = vi.spyOn(pg.Client.prototype, 'query');
  await checkSchema(db.pool, postgresNames(), needs.relay);
  const statements = spy.mock.calls.map(([query]) => query as unknown as pg.QueryConfig);
  spy.mockRestore();
  let buffers = 0;
  await asAdmin(db.url, async (client) => {
    for (const { text, values = [] } of statements) {
      const used = values.filter((_, at) => text.includes(`$${at + 1}`));
      await client.query(text, used);
      const { rows } = await client.query(`EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${text}`, used);
      const [{ Plan }] = rows[0]['QUERY PLAN'];
      buffers += Plan['Shared Hit Blocks'] + Plan['Shared Read Blocks'];
    }
  });
  return buffers;
}

test('beside 5,000 tables, of which one is locked, the main job runs and the startup check stays small', async () => {
  const few = await buffersOfCheck(await withTables(500));
  const db = await withTables(5000);
  await lock(db, 'other_2500');
  await expectMainJob(db);
  const many = await buffersOfCheck(db);
  console.info(`The startup check touches ${few} buffers beside 500 tables, and ${many} beside 5,000.`);
  expect(many).toBeLessThan(2 * few);
});
