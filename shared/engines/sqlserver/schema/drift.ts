/** Compares a database with the migrations. Each `IF … IS NULL` in them is a test for something that is missing. */
import { canonical, type Drift, ofTrafficTable, RECOVER } from '../../common/migration/drift.ts';
import type { Step } from '../../common/migration/steps.ts';
import type { Database } from '../driver/database.ts';
import { literal, type Names } from '../names.ts';
import { lacksKey } from './check.ts';
import { legacyIdentity } from './legacy-identity.ts';
import { routineDrift } from './routine-drift.ts';

const NAME = String.raw`(?:\[(?:[^\]]|\]\])+\]\.?)+`;
const GUARD = new RegExp(
  String.raw`^IF (.*? IS NULL(?:\s+AND .*? IS NULL)?)\s+(?:BEGIN\s+)?(?:CREATE (?:UNIQUE )?(\w+)|ALTER TABLE (${NAME}) (?:WITH NOCHECK )?ADD( CONSTRAINT)?) (${NAME})([^]*?);$`,
  'gm',
);
const INDEX = new RegExp(String.raw`^ ON (${NAME}) \((.*?)\).*?(?:WHERE (.*?))?\s+WITH \(`, 's');
const KEY = /^ *(?:(\[\w+\]) .*)?PRIMARY KEY \w+(?: \((.*?)\))?( WITH \(.*?\))?/m;

/** A drift, and the condition in T-SQL under which it is there. */
export interface Expectation extends Drift {
  readonly when: string;
  /** For something missing: the table or sequence that a login must see in order to know. */
  readonly object?: string;
}

/** What can be missing or changed, in the order in which to repair it. */
export function expectations(steps: readonly Step[]): Expectation[] {
  // The backfill drops its own table at the end.
  const all = steps
    .filter(({ text }) => !text.includes('.[RelayboxBackfill]'))
    .flatMap(({ text }) =>
      [...text.replace(/^\s*--.*\n/gm, '').matchAll(GUARD)].flatMap(
        ([, when = '', created, table, constraint, name = '', body = '']) => {
          const kind = created?.toLowerCase() ?? (constraint ? 'constraint' : 'column');
          const object = table ?? INDEX.exec(body)?.[1] ?? name;
          return [
            {
              when,
              object,
              what: `The ${kind} ${name}${table ? ` of ${table}` : ''} is missing`,
              repair: [text],
              lostTable: kind === 'table',
              ...(kind === 'column' && { todo: RECOVER }),
            },
            ...(kind === 'table' ? lostKey(name, body) : []),
            ...(kind === 'index' ? brokenIndex(name, body, text) : []),
          ];
        },
      ),
    );
  // An upgrade repeats what the first version creates.
  return all.filter(({ what }, place) => all.findIndex((other) => other.what === what) === place);
}

function lostKey(table: string, body: string): Expectation[] {
  const [, column, columns = column, options = ''] = KEY.exec(body) ?? [];
  const repair = [`ALTER TABLE ${table} ADD PRIMARY KEY (${columns})${options};`];
  return [{ when: lacksKey(literal(table)), what: `The table ${table} is missing its primary key`, repair }];
}

function brokenIndex(name: string, body: string, step: string): Expectation[] {
  const [, table = '', columns = '', filter = ''] = INDEX.exec(body) ?? [];
  const is = (test: string) =>
    `EXISTS (SELECT 1 FROM sys.indexes AS x WHERE x.[object_id] = OBJECT_ID(${literal(table)}) AND QUOTENAME(x.[name]) = ${literal(name)} AND (${test}))`;
  const actualFilter = [...'()[] '].reduce(
    (text, noise) => `REPLACE(${text}, N'${noise}', N'')`,
    // A login without VIEW DEFINITION sees a filter as NULL, which must not count as a change.
    "IIF(x.[has_filter] = 1, x.[filter_definition], N'')",
  );
  const changes = [
    `${actualFilter} COLLATE Latin1_General_CI_AS <> ${literal(canonical(filter))}`,
    ...columns
      .split(', ')
      .map(
        (column, place) =>
          `ISNULL(QUOTENAME(INDEX_COL(${literal(table)}, x.[index_id], ${place + 1})), N'') <> ${literal(column)}`,
      ),
  ];
  return [
    {
      when: is('x.[is_disabled] = 1'),
      what: `The index ${name} is disabled`,
      repair: [`ALTER INDEX ${name} ON ${table} REBUILD;`],
    },
    {
      when: is(changes.join(' OR ')),
      what: `The index ${name} was changed and no longer matches its definition in the migrations`,
      repair: [`DROP INDEX IF EXISTS ${name} ON ${table};`, step],
    },
  ];
}

/** SQL Server hides the objects on which a login has no right, so only a login that sees everything can miss a whole one. */
export async function schemaDrift(
  database: Database,
  names: Names,
  steps: readonly Step[],
): Promise<Drift[]> {
  const legacy = (await database.query(legacyIdentity, [names.inbox])).rows.length > 0;
  const all = expectations(steps.filter((step) => !(legacy && step.unlessLegacyIdentity)));
  const seesAll = `HAS_PERMS_BY_NAME(${literal(names.schema)}, 'SCHEMA', 'ALTER') = 1`;
  const tests = all.map(({ when, object }, place) => {
    const seen = object ? ` AND (OBJECT_ID(${literal(object)}) IS NOT NULL OR ${seesAll})` : '';
    return `SELECT ${place} AS [place] WHERE ${when}${seen}`;
  });
  const { rows } = await database.query(tests.join('\nUNION ALL '));
  const found = all.filter((_, place) => rows.some((row) => row['place'] === place));
  const ofTables = found.map((drift) => (drift.what.includes(names.traffic) ? ofTrafficTable(drift) : drift));
  return [...ofTables, ...(await routineDrift(database, names, steps))];
}
