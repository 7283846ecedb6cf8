import { globSync, readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { parseAst } from 'vitest/node';
import { recordSql } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';
import { names } from '../../../../support/sqlserver-statements.ts';
import { Batch } from './batch.ts';
import { allStatements, batchOf, type Miss, tables } from './recorded.ts';
import { procedures } from './schema.ts';

const ENGINE = 'shared/engines/sqlserver';

const misses: Miss[] = [];
const sent = await allStatements(misses);
const routines = procedures(names);
const statements = [...sent, ...routines, { by: 'record a step', text: recordSql(names, 1, 'step') }];

const ofNewOutboxRow = 'LockedUntilUtc ProcessedAtUtc LastError BlocksKey ErasedAtUtc';
const ofInboxCopy =
  'LockedUntilUtc LockToken LostLeases FinalAttempt BlocksKey Identity LaneDigest KeyDigest TenantDigest Replays ErasedAtUtc AttemptDueAtUtc AttemptStartedAtUtc TimedReplays';
/** What each INSERT of a message may leave out: columns that are computed, have a default, or are written later. */
const leftOut = new Map<string, Record<string, string>>([
  [
    names.outbox,
    {
      add: ofNewOutboxRow,
      'producer add': ofNewOutboxRow,
      relaybox_add: 'LockedUntilUtc BlocksKey ErasedAtUtc Sequence',
      requeue: `${ofNewOutboxRow} RetryCount State Parked`,
    },
  ],
  [
    names.inbox,
    {
      ingest: `${ofInboxCopy} NextAttemptAtUtc RetryCount Attempts`,
      relaybox_inbox_add: `${ofInboxCopy} RetryCount Attempts`,
      requeue: `${ofInboxCopy} NextAttemptAtUtc`,
      'run now': `${ofInboxCopy} NextAttemptAtUtc RetryCount Attempts ProcessedAtUtc LastError Sequence`,
    },
  ],
  [names.outboxArchive, { 'settle archive': 'ErasedAtUtc' }],
]);

/** Reads that expect a column to be absent, because one reader serves several statements. */
const absent = [
  /^(?:claim.*|probe) reads token in .*\/lease-keys\.ts$/,
  /^(?:claim.*|probe) reads only_kind in .*\/store\/taken\.ts$/,
  /^(?:claim.*|probe) reads has_tenants in .*\/(?:lease-keys|store\/taken)\.ts$/,
  /^mark reads (?:next_type|held) in .*\/inbox\/settle\.ts$/,
  /^release reads ended in .*\/store\/settle\.ts$/,
];

describe('the statements and procedures of SQL Server', () => {
  it('name only columns that exist, and give each listed column a value', () => {
    const problems = statements.flatMap(({ by, text }) =>
      [...batchOf(text).problems].map((problem) => `${by}: ${problem}`),
    );
    expect([...new Set(problems)]).toEqual([]);
    expect(routines.length).toBeGreaterThanOrEqual(5);
  });

  it.each(routines)('declare each variable of $by once, in the case in which it is used', ({ text }) => {
    const code = text.replace(/--.*/g, '').replace(/@(?:Resource|LockMode|LockOwner) =/g, '');
    const type =
      /(@\w+) (?:TABLE|(?:N?VAR)?CHAR|(?:BIG|TINY)?INT|BIT|BINARY|FLOAT|DATETIMEOFFSET|UNIQUEIDENTIFIER)\b/g;
    const declared = [...code.matchAll(type)].map(([, name]) => name);
    expect(declared.sort()).toEqual([...new Set(code.match(/(?<!@)@\w+/g))].sort());
  });

  it('insert every field of a message', () => {
    const problems = statements.flatMap(({ by, text }) =>
      batchOf(text).inserts.flatMap(({ table, columns }) => {
        if (!leftOut.has(table)) return [];
        const mayLack = leftOut.get(table)?.[by]?.split(' ') ?? [];
        return (tables.get(table) ?? [])
          .filter((column) => !columns.includes(column) && !mayLack.includes(column))
          .map((column) => `${by}: the INSERT into ${table} lacks [${column}]`);
      }),
    );
    expect(problems).toEqual([]);
  });

  it.each([
    { by: 'add', parameter: 0 },
    { by: 'ingest', parameter: 1 },
    { by: 'inbox.add', parameter: 0, routine: 'relaybox_inbox_add' },
    { by: 'inbox.add with a delay', parameter: 0, routine: 'relaybox_inbox_add' },
    { by: 'inbox.add with a jobKey', parameter: 0, routine: 'relaybox_inbox_add' },
    { by: 'inbox.cancel with a jobKey', parameter: 0, routine: 'relaybox_inbox_cancel' },
    { by: 'inbox.cancel', parameter: 0, routine: 'relaybox_inbox_cancel' },
    { by: 'inbox.get', parameter: 0, routine: 'relaybox_inbox_get' },
    { by: 'inbox.get with a jobKey', parameter: 0, routine: 'relaybox_inbox_get' },
  ])('take every field from the JSON that "$by" sends', ({ by, parameter, routine }) => {
    const call = sent.find((one) => one.by === by);
    const [row] = [JSON.parse(String(call?.values[parameter]))].flat();
    const text = (routine ? routines.find((one) => one.by === routine) : call)?.text ?? '';
    const isTaken = (field: string) =>
      routine ? new RegExp(`'\\$(?:\\[0\\])?\\.${field}'`).test(text) : text.includes(`.[${field}]`);
    const ignored = Object.keys(row).filter((field) => !isTaken(field));
    // The procedure computes the identity itself.
    expect(ignored, `Fields that "${by}" sends in vain`).toEqual(
      routine === 'relaybox_inbox_add' ? ['identity'] : [],
    );
  });

  it('select what the engine and the stores read', () => {
    // The operators' readers serve both boxes, and columns.results.pg.test.ts checks their statements.
    const found = misses
      .filter(({ reader }) => !reader.startsWith('shared/operations/'))
      .map(({ by, column, reader }) => `${by} reads ${column} in ${reader}`);
    expect([...new Set(found)].filter((miss) => !absent.some((known) => known.test(miss)))).toEqual([]);
  });

  it('select, somewhere, each column that is read on a path that no recorder takes', () => {
    const selected = new Set(statements.flatMap(({ text }) => batchOf(text).results.flat()));
    const files = globSync([
      `${ENGINE}/{.,outbox,inbox,inbox/tenants,operations}/*.ts`,
      'shared/{operations,{in,out}box/store}/**/*.ts',
    ]);
    const problems = files.flatMap((file) =>
      [
        ...readFileSync(file, 'utf8').matchAll(
          /(?:(?:\brow(?:\?\.)?|\]\?\.)\[|\.(?:text|number|flag|raw)(?:OrNull)?\()'(\w+)'/g,
        ),
      ]
        .filter(([, column = '']) => !selected.has(column))
        .map(([, column]) => `${file} reads ${column}`),
    );
    expect(problems).toEqual([]);
  });

  it('are all recorded', () => {
    const files = globSync(`${ENGINE}/{.,outbox,inbox,inbox/tenants,operations}/*.ts`);
    const recorded = statements.map(({ text }) => text).join('\n');
    // `filterOf` puts an alias before each column of a filter.
    const withoutAliases = recorded.replace(/\w+\.\[/g, '[');
    const missing = files.flatMap((file) =>
      textsIn(file)
        .filter((text) => /\[\w+\]/.test(text) && !recorded.includes(text) && !withoutAliases.includes(text))
        .map((text) => `${file}: ${text.trim()}`),
    );
    expect(files.length).toBeGreaterThan(40);
    expect(missing, 'Add a call that sends these to test/support/sqlserver-*statements.ts').toEqual([]);
  });
});

describe('the check of columns finds', () => {
  const known = new Map([
    ['[a]', ['Id', 'State']],
    ['[b]', ['Id', 'Key']],
  ]);
  it.each([
    ['SELECT 1 FROM [a] WHERE [Key] = 1', '[Key] is not a column of any table of its query'],
    ['SELECT x.[state] FROM [a] AS x', '[state] is not a column of x'],
    ['SELECT x.[Key] FROM [b] AS x; SELECT 1 FROM [a] AS x ORDER BY x.[Key]', '[Key] is not a column of x'],
    ['SELECT y.[Id] FROM [a] AS x', 'y.[Id] has an alias that its query does not define'],
    ['SELECT d.[State] FROM (SELECT x.[Id] FROM [a] AS x) AS d', '[State] is not a column of d'],
    ['SELECT j.[k] FROM OPENJSON(@p1) WITH ([id] INT) AS j', '[k] is not a column of j'],
    ['SELECT 1 FROM [a] AS x WITH (FORCESEEK([ix] ([Key])))', '[Key] is not a column of x'],
    [
      'UPDATE x SET [Key] = 1 FROM [a] AS x JOIN [b] AS y ON 1 = 1',
      '[Key] is not a column of the table that is updated',
    ],
    ['DELETE FROM [a] OUTPUT deleted.[Key]', '[Key] is not a column of deleted'],
    ['INSERT INTO [a] ([Key]) VALUES (1)', '[Key] is not a column of [a]'],
    ['INSERT INTO [a] ([Id], [State]) SELECT 1', '1 values fill the 2 columns (Id, State)'],
    ['DECLARE @t TABLE ([Id] INT); DELETE FROM [a] OUTPUT 1, 2 INTO @t', '2 values fill the 1 columns (Id)'],
    ['SELECT [Id] FROM [a] UNION ALL SELECT [Id], [Key] FROM [b]', '2 values fill the 1 columns (Id)'],
    ['SELECT 1 FROM [c]', '[c] is not a table'],
  ])('%s', (text, problem) => {
    expect([...new Batch(text, known).problems]).toEqual([problem]);
  });
});

/** The strings of a source file, and the pieces of its templates. */
function textsIn(file: string): string[] {
  const texts: string[] = [];
  const { code } = transformSync(readFileSync(file, 'utf8'), { loader: 'ts' });
  const visit = (node: object): void => {
    for (const [key, value] of Object.entries(node)) {
      if (typeof value === 'string' && (key === 'value' || key === 'cooked')) texts.push(value);
      else if (typeof value === 'object' && value !== null) visit(value);
    }
  };
  visit(parseAst(code));
  return texts;
}
