/**
 * The newest migration, in a database that is in use. Nothing here names a release or a step, so a new migration meets it
 * too. One that reads rows is refused at the limit of rows, as it would be in a user's deployment.
 */
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import type pg from 'pg';
import { expect, inject, onTestFinished, test } from 'vitest';
import type { MigrateAnswer } from '../../shared/engines/common/admin.ts';
import { expectBlocksHold, expectKeysResume } from '../releases/support/checks.ts';
import { workingTree } from '../releases/support/installation.ts';
import { until } from '../support/until.ts';
import { Lambda } from './lambda.ts';
import { lastWithOlderSchema } from './older-schema.ts';
import { Traffic } from './traffic.ts';
import { setUp } from './under-traffic.ts';
import { addSignsOfUse, BOXES, createOwnedDatabase, nameAuditColumns } from './used-database.ts';

const release = inject('builds').find(({ version }) => version === lastWithOlderSchema?.version);
assert(release);
const today = await workingTree();

/** Whether the newest migration reads rows on purpose. This one builds two indexes. */
const READS_ROWS = true;

const column = async (pool: pg.Pool, text: string) =>
  (await pool.query({ text, rowMode: 'array' })).rows.flat();

/** Today's bundle, in a process of its own. A deployment sends it an empty event. */
async function migrateFunction(url: string): Promise<(event: object) => Promise<MigrateAnswer>> {
  const lambda = await new Lambda().start({});
  const folder = resolve('dist/bundles/postgres/migrate');
  lambda.functions.set('migrate', {
    folder,
    handler: 'index.handler',
    variables: { RELAYBOX_DATABASE_URL: url },
  });
  return async (event) => (await lambda.invoke('migrate', event)) as MigrateAnswer;
}

/** The number of columns of each table. */
async function widths(pool: pg.Pool): Promise<Map<string, number>> {
  const { rows } = await pool.query(
    "SELECT relname, relnatts FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = 'r'",
  );
  return new Map(rows.map(({ relname, relnatts }) => [relname, relnatts]));
}

/** Holds a snapshot and the owner's tables, as a dump does. */
async function openReader(pool: pg.Pool) {
  const tables = await column(pool, 'SELECT tablename FROM pg_tables WHERE tableowner = current_user');
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  await client.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; LOCK ${tables.join()} IN ACCESS SHARE MODE`);
  const [{ pid }] = (await client.query('SELECT pg_backend_pid() AS pid')).rows;
  const blocked = `FROM pg_locks WHERE NOT granted AND ${pid} = ANY (pg_blocking_pids(pid))`;
  const waits = `SELECT waitstart ${blocked} AND locktype = 'relation'`;
  const buildWaits = async () =>
    (await column(pool, `SELECT 1 ${blocked} AND locktype = 'virtualxid'`)).length > 0;
  return {
    /** When two waits for its locks began. A migration may need no lock and end, or wait for its snapshot and block nobody. */
    async twoWaits(migration: Promise<unknown>): Promise<number[]> {
      let ended = false;
      const end = () => {
        ended = true;
      };
      migration.then(end, end);
      const starts = new Set<number>();
      const look = async () => {
        for (const start of await column(pool, waits)) if (start) starts.add(Number(start));
        if (await buildWaits()) end();
        return [...starts];
      };
      return await until(look, ({ length }) => ended || length >= 2);
    },
    end: () => client.query('COMMIT'),
  };
}

test(`from ${release.version}: the migrate function warns, outwaits a reader, and loses no message`, async () => {
  const { pool, url, old, brokers, before } = await setUp(release, createOwnedDatabase);
  const traffic = new Traffic(pool, brokers);
  await traffic.prepare();
  await addSignsOfUse({ pool, url });
  const [invoke, oldWidths] = [await migrateFunction(url), await widths(pool)];
  const stopOld = traffic.start(old, [before]);
  await traffic.produce(old, 20);

  // The user corrects only the triggers that the check names.
  const { pending, warnings = [] } = await invoke({ command: 'migrate', dryRun: true });
  const isNamed = (what: string, table: string) =>
    warnings.some((warning) => warning.startsWith(what) && warning.includes(table));
  const named = BOXES.filter((box) => isNamed('The trigger audit', box));
  for (const box of named) await nameAuditColumns(pool, box);

  if (READS_ROWS) await expect(invoke({})).rejects.toThrow('--max-rows 72000000');
  const reader = await openReader(pool);
  const deployment = invoke(READS_ROWS ? { command: 'migrate', maxRows: 72_000_000 } : {});
  const waits = reader.twoWaits(deployment).finally(reader.end);
  await traffic.during(old, Promise.all([deployment, waits]));

  expect(pending).not.toEqual([]);
  expect((await deployment).applied).toEqual(pending);
  // A wait of two seconds, and then three for requests. A slow machine only makes that longer.
  const [first = 0, second = Number.POSITIVE_INFINITY] = await waits;
  expect(second - first).toBeGreaterThan(4900);
  const changed = [...(await widths(pool))]
    .filter(([table, width]) => width !== oldWidths.get(table))
    .map(([table]) => table);
  expect(named).toEqual(BOXES.filter((box) => changed.includes(box)));
  expect(changed.filter((table) => !isNamed('The publication warehouse', table))).toEqual([]);

  const stopNew = traffic.start(today, [before]);
  await traffic.produce(old, 20);
  await stopOld();
  await traffic.produce(today, 20);
  await traffic.drained();
  await stopNew();
  await traffic.expectEachOnce(today);
  for (const box of BOXES) {
    const idsOf = (table: string) => column(pool, `SELECT id FROM ${table} ORDER BY id`);
    expect(await idsOf(`${box}_audit`)).toEqual(await idsOf(`${box}_report`));
  }
  await expectBlocksHold(today, [before]);
  await expectKeysResume(today, [before]);
});
