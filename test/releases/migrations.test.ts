import { describe, expect, test } from 'vitest';
import { type Step, stepKey, stepsOfFiles } from '../../shared/engines/common/migration/steps.ts';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { migrationSteps as postgresSteps } from '../../shared/engines/postgres/schema/migration-steps.ts';
import { sqlServerInboxStore } from '../../shared/engines/sqlserver/inbox/store.ts';
import { sqlServerNames } from '../../shared/engines/sqlserver/names.ts';
import { migrationSteps as sqlServerSteps } from '../../shared/engines/sqlserver/schema/migration-steps.ts';
import { type Release, recorded, recordedIn, releases } from './releases.ts';

const engines = [
  { engine: 'postgres', names: postgresNames(), steps: postgresSteps(postgresNames()) },
  { engine: 'sqlserver', names: sqlServerNames(), steps: sqlServerSteps(sqlServerNames()) },
];

function filesOf(release: Release, engine: string): string[] {
  return recordedIn(release, `migrations/${engine}`);
}

/** The keys under which a release's `migrate` recorded its steps. */
function keysOf(release: Release, engine: string): string[] {
  const files = filesOf(release, engine).map((file, index) =>
    [...file.matchAll(/^-- step: ([^,\n]+)/gm)].map(([, name]) => `${index + 1} ${name}`),
  );
  // A pattern that matched nothing would let every comparison pass.
  expect(files.length).toBeGreaterThan(0);
  expect(files).not.toContainEqual([]);
  return files.flat();
}

/** A step as its file has it, without comments. SQL Server is sent a procedure as a literal inside EXEC. */
function asWritten(step: Step): Step {
  const [, literal] = /^EXEC \(N'(.*^CREATE OR ALTER PROCEDURE .*)'\);$/ms.exec(step.text) ?? [];
  return { ...step, text: (literal?.replaceAll("''", "'") ?? step.text).replace(/^\s*--.*\n/gm, '') };
}

describe.each(engines)('the migrations for $engine', ({ engine, names, steps }) => {
  test.each(releases)('keep the name of every step of $version, so that none runs again', (release) => {
    expect(steps.map(stepKey)).toEqual(expect.arrayContaining(keysOf(release, engine)));
  });

  // 0.2.0 rewrote the steps of 0.1.0. The dump of 0.1.0 shows that the later steps make up for that.
  test.each(releases.slice(1))('keep the versions of $version as they were released', (release) => {
    const files = filesOf(release, engine);
    expect(steps.filter(({ version }) => version <= files.length).map(asWritten)).toEqual(
      stepsOfFiles(files, names.placeholders).map(asWritten),
    );
  });
});

describe.each(releases)('SQL Server after $version', (release) => {
  /** Each column that a script defines, as `[table].[column]`. */
  function columnsOf(sql: string): string[] {
    const created = [...sql.matchAll(/CREATE TABLE \[dbo\]\.(\S+) \((.*?)\n *\);/gs)].flatMap(([, table, body = '']) =>
      [...body.matchAll(/^ +(\[\w+\]) /gm)].map(([, column]) => `${table}.${column}`),
    );
    const added = [...sql.matchAll(/ALTER TABLE \[dbo\]\.(\S+) ADD (\[\w+\])/g)];
    return [...created, ...added.map(([, table, column]) => `${table}.${column}`)];
  }

  test('gets every column from a step that is still to run, before any such step indexes it', () => {
    const steps = sqlServerSteps(sqlServerNames());
    const done = keysOf(release, 'sqlserver');
    const columns = columnsOf(recorded(release, 'sqlserver/schema.sql'));
    expect(columns).toContain('[OutboxMessages].[Payload]');
    for (const step of steps.filter((each) => !done.includes(stepKey(each)))) {
      columns.push(...columnsOf(step.text));
      for (const [, table, body = ''] of step.text.matchAll(/CREATE INDEX \S+ ON \[dbo\]\.(\S+) ([^;]*)/g)) {
        for (const [column] of body.matchAll(/\[\w+\]/g)) expect(columns, stepKey(step)).toContain(`${table}.${column}`);
      }
    }
    expect(columns).toEqual(expect.arrayContaining(steps.flatMap(({ text }) => columnsOf(text))));
  });

  test('looks a receipt up under the digest that the release stored', async () => {
    const { receipt, digest } = JSON.parse(recorded(release, 'sqlserver/receipt.json'));
    const sent: string[] = [];
    const executor = {
      async query(_text: string, values: unknown[] = []) {
        sent.push(values.join().toLowerCase());
        return { rows: [] };
      },
    };
    const store = sqlServerInboxStore(executor as never);
    await store.receive({ executor } as never, receipt);
    await store.findReceipt?.({ executor } as never, receipt);
    expect(sent).toEqual([expect.stringContaining(digest), expect.stringContaining(digest)]);
  });
});
