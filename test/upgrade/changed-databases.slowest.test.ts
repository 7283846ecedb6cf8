/** Databases as their users change them. Each must upgrade, keep what the user added, and work afterwards. */
import type pg from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';
import { migrate, migrationSql, postgresNames } from '../../shared/engines/postgres/index.ts';
import { type Release, releases } from '../releases/releases.ts';
import { expectBlocksHold, expectKeysResume, maintain, useDatabase } from '../releases/support/checks.ts';
import { restore } from '../releases/support/dump.ts';
import { workingTree } from '../releases/support/installation.ts';
import { placesAfterFill, States } from '../releases/support/states.ts';
import { runScript } from '../support/script.ts';
import { lastWithOlderSchema } from './older-schema.ts';

const today = await workingTree();
const names = postgresNames();
const ARCHIVE = 'outbox_messages_archive';

/** Moves a table's rows into a partitioned table of the same name. */
const partitioned = (table: string, by: string, partitions: string) => `
  ALTER TABLE ${table} RENAME TO former;
  CREATE TABLE ${table} (LIKE former INCLUDING DEFAULTS) PARTITION BY ${by};
  ${partitions};
  INSERT INTO ${table} SELECT * FROM former;
  DROP TABLE former`;
const olderAndNewer = `
  CREATE TABLE older PARTITION OF ${ARCHIVE} FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
  CREATE TABLE newer PARTITION OF ${ARCHIVE} DEFAULT`;
const halves = (table: string) =>
  [0, 1]
    .map((n) => `CREATE TABLE half_${n} PARTITION OF ${table} FOR VALUES WITH (MODULUS 2, REMAINDER ${n})`)
    .join(';');

const changes: Record<string, string> = {
  'an archive partitioned by processed_at_utc': partitioned(
    ARCHIVE,
    'RANGE (processed_at_utc)',
    olderAndNewer,
  ),
  'an archive partitioned by created_at_utc': partitioned(ARCHIVE, 'RANGE (created_at_utc)', olderAndNewer),
  'an archive partitioned twice, across schemas': partitioned(
    ARCHIVE,
    'RANGE (created_at_utc)',
    `CREATE SCHEMA "cold. ""store""";
     CREATE TABLE "cold. ""store"""."by id" PARTITION OF ${ARCHIVE} DEFAULT PARTITION BY HASH (id);
     ${halves('"cold. ""store"""."by id"').replaceAll('half_', '"cold. ""store""".half_')}`,
  ),
  'an archive with a primary key of its own': `
    ALTER TABLE ${ARCHIVE} DROP CONSTRAINT IF EXISTS ix_${ARCHIVE}_identity;
    ALTER TABLE ${ARCHIVE} ADD COLUMN n bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY`,
  'own indexes': `
    CREATE INDEX own_correlation ON outbox_messages (correlation_id);
    CREATE INDEX own_headers ON inbox_messages USING gin (headers);
    CREATE INDEX own_failed ON inbox_messages (lower(message_type)) WHERE state = 3;
    CREATE INDEX own_archive ON ${ARCHIVE} USING brin (processed_at_utc)`,
  views: `
    CREATE VIEW own_sent AS SELECT * FROM outbox_messages;
    CREATE VIEW own_archived AS SELECT * FROM ${ARCHIVE};
    CREATE VIEW own_lanes AS SELECT * FROM outbox_lanes;
    CREATE MATERIALIZED VIEW own_received AS SELECT * FROM inbox_messages`,
};

async function changed(release: Release, change: string): Promise<pg.Pool> {
  const { pool } = await useDatabase();
  await restore(pool, release);
  await pool.query(change);
  return pool;
}

const column = async (pool: pg.Pool, text: string) =>
  (await pool.query({ text, rowMode: 'array' })).rows.flat();
const own = (pool: pg.Pool) =>
  column(pool, "SELECT oid FROM pg_class WHERE relname ~ '^(own_|older$|newer$|half_.$)' ORDER BY 1");
const indexesOf = (pool: pg.Pool, table: string) =>
  column(
    pool,
    `SELECT substring(pg_get_indexdef(indexrelid) FROM 'btree (.*)') FROM pg_index WHERE indrelid = '${table}'::regclass AND indisvalid`,
  );

async function expectSettled(pool: pg.Pool): Promise<void> {
  expect((await migrate(pool, names)).applied).toEqual([]);
  const { findings } = (await maintain({ command: 'doctor' })) as { findings: Record<string, string>[] };
  const ofSchema = findings.filter(({ check }) => ['schema', 'table', 'index'].includes(check));
  expect(ofSchema.map(({ severity }) => severity)).toEqual(['ok', 'ok', 'ok']);
}

/**
 * From the first release, every step of the migration meets the change. From the last one with an older schema, the
 * change has undone steps that do not run again. `test/releases` opens the rows of every release.
 */
const starts = [releases[0], lastWithOlderSchema] as Release[];

describe.each(starts)('a database of $version', (release) => {
  describe.each(['migrate', 'the printed script'])('after %s', (way) => {
    test.each(Object.entries(changes))('keeps %s, and works', async (_, change) => {
      const pool = await changed(release, change);
      const before = await own(pool);
      if (way === 'migrate') await migrate(pool, names);
      else await runScript(pool, migrationSql(names));

      const recorded = new States(pool, 'recorded');
      expect(await recorded.places()).toEqual(placesAfterFill);
      expect(await own(pool)).toEqual(before);
      await expectBlocksHold(today, [recorded]);
      await expectKeysResume(today, [recorded]);
      // This archives a message, too.
      const after = new States(pool, 'after');
      await after.fill(today, [recorded]);
      expect(await after.places()).toEqual(placesAfterFill);

      // The script leaves the index of a partitioned archive to the command.
      if (way !== 'migrate') await migrate(pool, names);
      await expectSettled(pool);
    });
  });

  test('with startEmpty, gets the archive back that was dropped as unused', async () => {
    const pool = await changed(release, `DROP TABLE ${ARCHIVE}`);
    const { pending } = await migrate(pool, names, { dryRun: true });
    await expect(migrate(pool, names)).rejects.toThrow('startEmpty');
    const { applied } = await migrate(pool, names, { startEmpty: true });
    expect(applied).toEqual(expect.arrayContaining([...pending]));
    const after = new States(pool, 'after');
    await after.fill(today, [new States(pool, 'recorded')]);
    expect(await after.places()).toEqual(placesAfterFill);
    await expectSettled(pool);
  });
});

test('another table that was partitioned gets its indexes, too', async () => {
  const table = 'inbox_receipts';
  const key = `ALTER TABLE ${table} ADD PRIMARY KEY (digest)`;
  const pool = await changed(
    releases[1] as Release,
    `${partitioned(table, 'HASH (digest)', halves(table))}; ${key}`,
  );
  await migrate(pool, names);
  await expectSettled(pool);
  expect(await indexesOf(pool, 'half_1')).toHaveLength(2);
});

describe.each(['migrate', 'the printed script'])(
  'after %s, an archive that replaced a renamed one',
  (way) => {
    const renamed = `ALTER TABLE ${ARCHIVE} RENAME TO older`;
    const attached = (including: string) => `${renamed};
    CREATE TABLE ${ARCHIVE} (LIKE older INCLUDING ${including}) PARTITION BY RANGE (processed_at_utc);
    ALTER TABLE ${ARCHIVE} ATTACH PARTITION older FOR VALUES FROM (MINVALUE) TO ('2900-01-01');
    CREATE TABLE newer PARTITION OF ${ARCHIVE} DEFAULT`;

    test.each([
      ['is its first partition', attached('DEFAULTS')],
      ['is its first partition, and passed on its key', attached('ALL')],
      ['stands beside it', `${renamed}; CREATE TABLE ${ARCHIVE} (LIKE older INCLUDING DEFAULTS)`],
      ['had no successor', renamed],
    ])('has one index if the old table %s', async (_, change) => {
      const pool = await changed(releases[2] as Release, change);
      if (way !== 'migrate') await runScript(pool, migrationSql(names));
      await migrate(pool, names, { startEmpty: change === renamed });

      expect(await indexesOf(pool, ARCHIVE)).toEqual(['(id, processed_at_utc)']);
      const keys = "SELECT contype FROM pg_constraint WHERE conrelid = 'older'::regclass";
      expect(await column(pool, keys)).toContain('p');
      await expectSettled(pool);
    });
  },
);

test('a partitioned table that lacks its key loses only its duplicates', async () => {
  const table = 'inbox_receipts';
  const pool = await changed(releases[2] as Release, partitioned(table, 'HASH (digest)', halves(table)));
  await pool.query(
    `INSERT INTO ${table} (digest) SELECT sha256(int4send(n)) FROM generate_series(1, 50) AS n`,
  );
  const digests = `SELECT digest FROM ${table} ORDER BY 1`;
  const before = await column(pool, digests);
  await pool.query(`INSERT INTO half_0 SELECT * FROM half_0; INSERT INTO half_1 SELECT * FROM half_1`);
  await migrate(pool, names);
  expect(await column(pool, digests)).toEqual(before);
});

test('an outbox that replaced a renamed one gets its indexes', async () => {
  const pool = await changed(releases[2] as Release, 'SELECT');
  await migrate(pool, names);
  const before = await indexesOf(pool, 'outbox_messages');
  await pool.query('ALTER TABLE outbox_messages RENAME TO older');
  await migrate(pool, names, { startEmpty: true });
  expect((await indexesOf(pool, 'outbox_messages')).sort()).toEqual(before.sort());
});

describe('the index of a partitioned archive', () => {
  const [, release] = releases as [Release, Release];
  const byCreation = partitioned(ARCHIVE, 'RANGE (created_at_utc)', olderAndNewer);

  test('is on each partition once, and on those that come later', async () => {
    const pool = await changed(release, byCreation);
    await migrate(pool, names);
    await pool.query(
      `CREATE TABLE later PARTITION OF ${ARCHIVE} FOR VALUES FROM ('2900-01-01') TO (MAXVALUE)`,
    );
    for (const table of ['older', 'newer', 'later'])
      expect(await indexesOf(pool, table)).toEqual(['(id, processed_at_utc)']);
  });

  test('is built while a relay writes, and its build resumes', async () => {
    const pool = await changed(release, byCreation);
    const stop = (step: string) => {
      if (step === '6 archive identity') throw new Error('stopped');
    };
    await expect(migrate(pool, names, { onStep: stop })).rejects.toThrow('stopped');
    const [slow, relay] = [await pool.connect(), await pool.connect()];
    onTestFinished(() => {
      for (const client of [slow, relay]) client.release(true);
    });
    const archive = `INSERT INTO ${ARCHIVE} SELECT * FROM newer LIMIT 1`;
    await slow.query(`BEGIN; ${archive}`);
    await expect(migrate(pool, names, { waitSeconds: 0.1 })).rejects.toThrow('long-running transaction');

    const migrating = migrate(pool, names);
    const waiting =
      "SELECT query FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
    await expect
      .poll(() => column(pool, waiting), { timeout: 60_000 })
      .toEqual([expect.stringMatching(/CONCURRENTLY/)]);
    await relay.query(archive);
    await slow.query('COMMIT');
    await migrating;
    expect(await indexesOf(pool, 'newer')).toHaveLength(1);
    expect(
      await column(
        pool,
        "SELECT indexrelid FROM pg_index WHERE NOT indisvalid AND indexrelid <> 'crm.unfinished'::regclass",
      ),
    ).toEqual([]);
  });

  test.each([
    ['changed', `CREATE INDEX ix_${ARCHIVE}_identity ON ${ARCHIVE} (destination)`],
    ['left unfinished', `CREATE INDEX ix_${ARCHIVE}_identity ON ONLY ${ARCHIVE} (id, processed_at_utc)`],
  ])('is repaired if it was %s', async (_, index) => {
    const pool = await changed(release, `${byCreation}; ${index}`);
    await migrate(pool, names);
    expect(await indexesOf(pool, 'newer')).toEqual(['(id, processed_at_utc)']);
    await expectSettled(pool);
  });
});
