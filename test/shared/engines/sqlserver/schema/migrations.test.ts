import { describe, expect, it } from 'vitest';
import { ConfigurationError } from '../../../../../shared/core/errors.ts';
import { stepKey } from '../../../../../shared/engines/common/migration/steps.ts';
import { indexName, sqlServerNames } from '../../../../../shared/engines/sqlserver/names.ts';
import { migrate } from '../../../../../shared/engines/sqlserver/schema/migrate.ts';
import { migrationFiles } from '../../../../../shared/engines/sqlserver/schema/migration-files.ts';
import { migrationSql } from '../../../../../shared/engines/sqlserver/schema/migration-sql.ts';
import { migrationSteps } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';
import { bare, names } from '../../../../support/sqlserver-statements.ts';

const steps = migrationSteps(names);
const printed = migrationSql(names);
/** The same with the names that nobody chose, which are easier to look for. */
const usual = migrationSql(sqlServerNames());

describe('migrations for SQL Server', () => {
  it('render with any names, quoted where they are names and escaped where they are texts', () => {
    // `relaybox_add` has that word in its list of the texts that are no tenant.
    expect(printed).not.toMatch(/\{\{|\}\}|undefined(?!'+, N'+null')/);
    expect(printed).toContain(`CREATE TABLE [my "app"].[o'brien] (`);
    expect(printed).toContain(`OBJECT_ID(N'[my "app"].[o''brien]')`);
    for (const batch of printed.split(/^GO$/m)) {
      const code = bare(batch);
      expect(code.split('(').length, batch).toBe(code.split(')').length);
      expect(code).not.toMatch(/['[\]](?!['[\]])[^\s(),;.='[\]]*'/);
    }
  });

  it('are printed in batches, with the options that their indexes ask for set before anything', () => {
    const batches = printed.split(/^GO\n?/m);
    expect(batches.length).toBeGreaterThan(steps.length);
    for (const option of ['QUOTED_IDENTIFIER', 'ANSI_NULLS', 'ANSI_PADDING', 'ARITHABORT']) {
      expect(batches[0]).toContain(option);
    }
    expect(batches[0]).toContain('NUMERIC_ROUNDABORT OFF');
    for (const batch of batches.slice(1)) {
      const code = bare(batch);
      expect(code.match(/BEGIN TRANSACTION/g)?.length, batch).toBe(code.match(/COMMIT TRANSACTION/g)?.length);
    }
  });

  it('record each step in its own batch, and each version at its end', () => {
    for (const step of steps) expect(printed).toContain(`[Step] = N'${step.name}'`);
    for (const [index] of migrationFiles.entries()) {
      expect(printed).toContain(`[Version] = ${index + 1} AND [Step] = N'complete'`);
    }
    expect(new Set(steps.map(stepKey)).size).toBe(steps.length);
  });

  it('printed, call a version complete only where none of its steps is missing: a tool may go on after an error', () => {
    const ends = printed.split(/^GO$/m).filter((batch) => batch.includes("[Step] = N'complete'"));
    expect(ends).toHaveLength(migrationFiles.length);
    for (const [index, end] of ends.entries()) {
      const version = steps.filter((step) => step.version === index + 1);
      expect(end.trim()).toMatch(/^IF NOT EXISTS \(SELECT 1 FROM \(VALUES /);
      for (const { name, unlessLegacyIdentity } of version) {
        if (unlessLegacyIdentity) expect(end).not.toContain(`(N'${name}')`);
        else expect(end).toContain(`(N'${name}')`);
      }
    }
  });

  it('never make writers queue behind a table lock for more than two seconds', async () => {
    for (const [edition, major, index, option] of [
      [2, 16, 2_000, 'ONLINE = OFF)'],
      [3, 15, 2_000, 'ONLINE = ON)'],
      [3, 16, 60_000, 'ONLINE = ON (WAIT_AT_LOW_PRIORITY'],
    ] as const) {
      const batches: string[] = [];
      const row = { database: 'app', level: 150, edition, major, got: 0, there: 0, rows: 0 };
      const client = {
        query: async (text: string) => {
          const rows = text.includes('sys.indexes') ? [] : [row];
          return { rows, sets: [rows] };
        },
        batch: async (text: string) => void batches.push(text),
        release: async () => undefined,
      };
      await migrate({ connect: async () => client }, names);
      const limits = (mode: string) =>
        steps
          .filter((step) => step.mode === mode)
          .map(({ name }) => {
            const batch = batches.find((text) => text.includes(`[Step] = N'${name}'`));
            return Number(/SET LOCK_TIMEOUT (-?\d+)/.exec(batch ?? '')?.[1]);
          });
      expect(new Set(limits('transaction'))).toEqual(new Set([2_000]));
      expect(new Set(limits('batches'))).toEqual(new Set([60_000]));
      expect(new Set(limits('index'))).toEqual(new Set([index]));
      for (const batch of batches.filter((text) => text.includes('CREATE INDEX')))
        expect(batch).toContain(option);
    }
  });

  it('can be run again: what makes something looks first whether it is there', () => {
    for (const { name, text } of steps) {
      const code = bare(text);
      const makes = code.match(/\b(?:CREATE|ADD) /g)?.length ?? 0;
      const looks = code.match(/\bIF (?:OBJECT_ID|COL_LENGTH|INDEXPROPERTY|(?:NOT )?EXISTS)/g)?.length ?? 0;
      // The clustered index of a new table is made with it, under one look.
      const together = code.match(/CREATE CLUSTERED INDEX/g)?.length ?? 0;
      expect(looks, name).toBeGreaterThanOrEqual(makes - together);
    }
  });

  it('ask nothing of the sessions that insert into the outbox: no filtered index, no computed column on it', () => {
    const made = [...printed.matchAll(/CREATE (?:UNIQUE |CLUSTERED )*INDEX [^;]*;/g)].map(([text]) => text);
    const outbox = made.filter((text) => text.includes(` ON ${names.outbox} `));
    expect(outbox.length).toBeGreaterThanOrEqual(4);
    for (const text of outbox) expect(text).not.toMatch(/\bWHERE\b/);
    expect(usual).not.toMatch(/\[OutboxMessages\] ADD \[\w+\] AS/);
    expect(usual.match(/ADD \[\w+\] AS/g)?.length, 'the inbox and its keys have some').toBe(5);
  });

  it('rewrite no table of before: what is added is nullable and has its default later', () => {
    const added = [
      ...usual.matchAll(/ALTER TABLE \[dbo\]\.\[\w+(?:Messages|Receipts)\] ADD (\[\w+\] [^;]*);/g),
    ].map((match) => match[1] ?? '');
    expect(added.length).toBeGreaterThanOrEqual(10);
    for (const column of added) {
      if (/\] AS /.test(column)) expect(column).not.toContain('PERSISTED');
      else expect(column).toMatch(/^(?!.*(?:NOT NULL|IDENTITY)).* NULL$/);
    }
  });

  it('allow no page locks, which READPAST cannot skip', () => {
    const indexes = printed.match(/CREATE (?:UNIQUE )?INDEX [^;]*;/g) ?? [];
    expect(indexes.length).toBeGreaterThan(10);
    for (const index of indexes) expect(index).toContain('ALLOW_PAGE_LOCKS = OFF, ONLINE = OFF');
    for (const table of [names.outbox, names.inbox, names.keys, names.leases]) {
      expect(printed).toContain(`ALTER INDEX ALL ON ${table} SET (ALLOW_PAGE_LOCKS = OFF)`);
    }
  });

  it('build each index before a procedure that names it', () => {
    for (const [at, { name, text }] of steps.entries()) {
      const earlier = steps.slice(0, at).map((step) => step.text);
      for (const [, index] of text.matchAll(/INDEX\((\[.*?\])\)/g))
        expect(earlier.join(), name).toContain(`CREATE INDEX ${index} `);
    }
  });

  it('leave the .NET package’s identity alone until they are told otherwise', () => {
    expect(steps.filter(({ unlessLegacyIdentity }) => unlessLegacyIdentity).map(({ name }) => name)).toEqual([
      'inbox identity',
    ]);
    expect(printed).toContain(
      'Skip this step if the inbox has a unique index on (Source, ExternalMessageId)',
    );
  });

  it('write old rows in batches too small for a table lock', () => {
    const batched = steps.filter(({ text }) => bare(text).includes('WHILE'));
    expect(batched).toEqual(steps.filter(({ mode }) => mode === 'batches'));
    for (const { text } of batched) {
      expect(text).toContain('@done + 1000');
      expect(text).toContain('WITH (ROWLOCK');
    }
  });
});

describe('names of tables on SQL Server', () => {
  it('are bracketed and qualified, whatever they look like', () => {
    expect(names.outbox).toBe(`[my "app"].[o'brien]`);
    expect(names.leases).toBe('[my "app"].[OutboxLeases]');
    expect(sqlServerNames().inbox).toBe('[dbo].[InboxMessages]');
  });

  it('that would mean another thing are refused, with the option and its value', () => {
    expect(() => sqlServerNames({ schema: '' })).toThrow(ConfigurationError);
    expect(() => sqlServerNames({ outboxTable: 'dbo.OutboxMessages' })).toThrow(/outboxTable .*without dots/);
    expect(() => sqlServerNames({ outboxTable: '[OutboxMessages]' })).toThrow(/without dots or brackets/);
    expect(() => sqlServerNames({ inboxTable: 'x'.repeat(129) })).toThrow(/129 characters/);
    expect(() => sqlServerNames({ inboxTable: 'a\0b' })).toThrow(/inboxTable/);
    expect(() => sqlServerNames({ inboxTable: '{{outbox}}' })).toThrow(/inboxTable/);
    expect(() => sqlServerNames({ outboxTable: 'Messages', inboxTable: 'MESSAGES' })).toThrow(/"Messages"/);
  });

  it('of indexes are cut to 128 characters and stay different', () => {
    const cut = ['a', 'b'].flatMap((end) =>
      ['due', 'key'].map((kind) => indexName(`${'n'.repeat(127)}${end}`, kind)),
    );
    expect(new Set(cut).size).toBe(4);
    for (const name of cut) expect(name.length).toBeLessThanOrEqual(128);
  });
});
