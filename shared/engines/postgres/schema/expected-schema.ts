/**
 * Reads what the migrations create from the migrations themselves, so that there is no second list to maintain. It
 * understands the forms that they use, with one column per line. A test compares the result with a real catalog.
 */

import type { Names } from '../names.ts';
import { migrationSteps, NAME, statementsOf, versionTableSql } from './migration-steps.ts';

export interface ExpectedColumn {
  /** As in ADD COLUMN. */
  readonly definition: string;
  readonly type: string;
  readonly notNull: boolean;
  default: string | undefined;
}

/** A table, a sequence, a domain or an index. */
export interface Expected {
  readonly kind: string;
  /** Quoted and qualified. */
  readonly name: string;
  /** The statements that create it. */
  readonly statements: string[];
  readonly columns: Map<string, ExpectedColumn>;
  /** A table's storage parameters, such as `fillfactor`, with their values. */
  readonly storage: Map<string, string>;
  /** A table's primary key. */
  key?: string;
  /** An index's table, and everything after that in its definition. */
  readonly index?: { readonly table: string; readonly unique: boolean; readonly body: string };
}

const HEAD = new RegExp(
  String.raw`^(?:DO \S+ BEGIN\s+)?(?:CREATE|ALTER) (UNIQUE )?(TABLE|SEQUENCE|DOMAIN|INDEX)(?: CONCURRENTLY)?(?: IF NOT EXISTS)? (${NAME})(?:\s+ON (${NAME}))?(.*)`,
  's',
);
const MAKES_KEY = new RegExp(`PRIMARY KEY USING INDEX (${NAME})`);
const COLUMN = /^ +(?:ADD COLUMN IF NOT EXISTS )?(([a-z_]+) +(\S+) (.*?)),?$/gm;

/** Everything that the migrations leave behind, each after the things it depends on. */
export function expectedSchema(names: Names, legacyIdentity: boolean): Expected[] {
  const steps = migrationSteps(names).filter((step) => !(legacyIdentity && step.unlessLegacyIdentity));
  const all = new Map<string, Expected>();
  for (const statement of [versionTableSql(names), ...steps.flatMap(statementsOf)]) {
    const [, keyIndex] = MAKES_KEY.exec(statement) ?? [];
    if (keyIndex) all.get(`${names.schema}.${keyIndex}`)?.statements.push(statement);
    const [, unique, kind, own = '', table, body = ''] = HEAD.exec(statement) ?? [];
    // The backfill drops its own table at the end.
    if (kind === undefined || (table ?? own).endsWith('.relaybox_backfill')) continue;
    const name = table === undefined ? own : `${names.schema}.${own}`;
    const expected: Expected = all.get(name) ?? {
      kind: kind.toLowerCase(),
      name,
      statements: [],
      columns: new Map(),
      storage: new Map(),
      ...(table !== undefined && { index: { table, unique: unique !== undefined, body } }),
    };
    all.set(name, expected);
    expected.statements.push(statement);
    if (kind === 'TABLE') readTable(expected, body);
  }
  return [...all.values()].sort((a, b) => Number(b.kind === 'sequence') - Number(a.kind === 'sequence'));
}

function readTable(table: Expected, body: string): void {
  for (const [, definition = '', name = '', type = '', rest = ''] of body.matchAll(COLUMN)) {
    if (rest.includes('PRIMARY KEY')) table.key = name;
    const notNull = /NOT NULL|PRIMARY KEY/.test(rest);
    table.columns.set(name, { definition, type, notNull, default: /DEFAULT (.*)/.exec(rest)?.[1] });
  }
  const storage = /\b(?:WITH|SET) \((.*)\)$/.exec(body)?.[1] ?? '';
  for (const [, name = '', value = ''] of storage.matchAll(/(\w+) = ([\w.]+)/g))
    table.storage.set(name, value);
  const key = /PRIMARY KEY \((.*?)\)/.exec(body)?.[1];
  if (key !== undefined) table.key = key;
  const [, name = '', value] = /ALTER COLUMN (\w+) SET DEFAULT\s+(.*)/s.exec(body) ?? [];
  const column = table.columns.get(name);
  if (column) column.default = value;
}
