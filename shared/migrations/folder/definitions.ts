/** Finds the objects whose last definition wins, such as functions and views. It does not see a name that SQL computes. */
import type { Statement } from './folder.ts';
import { afterName, MAX_NESTING, nameAt, outline, type QualifiedName, skip } from './outline.ts';

/** An object that a statement changes. */
export interface Definition extends QualifiedName {
  readonly kind: string;
  /** That of a trigger or a policy. Other tables can have one of the same name. */
  readonly table: QualifiedName | undefined;
  /** An amendment, such as an enum's new value, undoes nothing. Rights are lost only with their object. */
  readonly change: 'drop' | 'definition' | 'amendment' | 'rights';
  /** The words and names of its statement. */
  readonly words: readonly string[];
}

/** The kinds, and the set of names that each belongs to. */
const NAMESPACES: ReadonlyMap<string, string> = new Map([
  ['function', 'routine'],
  ['procedure', 'routine'],
  ['routine', 'routine'],
  ['view', 'view'],
  ['trigger', 'trigger'],
  ['policy', 'policy'],
  ['type', 'type'],
  ['domain', 'type'],
]);
const VERBS = ['create', 'alter', 'drop', 'grant', 'revoke'];
/** Elsewhere, as in `ALTER TABLE orders DROP type`, the same words mean a column. */
const BEFORE_COMMAND = [';', 'begin', 'then', 'else', 'loop'];
/** What `format` fills in. */
const COMPUTED = /%(?:\d\$)?[Is]/g;

export function definitionsIn({ sql }: Pick<Statement, 'sql'>): Definition[] {
  return read(sql, 0).filter(({ schema, name }) => name !== '' && schema !== 'pg_temp');
}

/**
 * True if `late` could undo `other`. A function's overloads count as one object. A drop with `CASCADE` could undo each
 * object that names the dropped one.
 */
export function redefines(late: Definition, other: Definition): boolean {
  const cascades = late.change === 'drop' && late.table === undefined && late.words.at(-1) === 'cascade';
  if (cascades && other.change === 'definition' && other.words.includes(late.name)) return true;
  const undoes = late.change === 'drop' || (late.change === 'definition' && other.change !== 'rights');
  if (!undoes || NAMESPACES.get(late.kind) !== NAMESPACES.get(other.kind)) return false;
  return mayBeSame(late, other) && mayBeSame(late.table, other.table);
}

function mayBeSame(a: QualifiedName | undefined, b: QualifiedName | undefined): boolean {
  return a?.name === b?.name && (a?.schema === undefined || b?.schema === undefined || a.schema === b.schema);
}

function read(sql: string, nesting: number): Definition[] {
  const { words, bodies } = outline(sql);
  const own = words.flatMap((word, at) => {
    if (!VERBS.includes(word) || !BEFORE_COMMAND.includes(words[at - 1] ?? ';')) return [];
    const end = words.indexOf(';', at);
    const command = words.slice(at, end < 0 ? undefined : end);
    return word === 'grant' || word === 'revoke' ? ofGrant(command) : ofCommand(command);
  });
  // A block runs its body at once, and a new function does not.
  if (nesting === MAX_NESTING || (nesting === 0 && words[0] !== 'do')) return own;
  return [...own, ...bodies.flatMap((body) => read(body.replace(COMPUTED, '""'), nesting + 1))];
}

function ofCommand(words: readonly string[]): Definition[] {
  const kindAt = skip(words, 1, 'or replace constraint event materialized recursive');
  // ALTER TABLE also works on a view.
  const altersTable = words[0] === 'alter' && words[1] === 'table';
  const kind = altersTable ? 'view' : (words[kindAt] ?? '');
  if (!NAMESPACES.has(kind)) return [];
  const start = skip(words, kindAt + 1, 'if not exists only');
  const end = afterName(words, start);
  const hasTable = (kind === 'trigger' && words[1] !== 'event') || kind === 'policy';
  const table = hasTable ? nameAt(words, words.indexOf('on', end) + 1) : undefined;
  let change: Definition['change'] = words[0] === 'drop' ? 'drop' : 'definition';
  if (altersTable || (words[end] === 'add' && words[end + 1] === 'value')) change = 'amendment';
  const first = nameAt(words, start);
  const others = words.flatMap((word, at) => {
    if (words[0] === 'drop' && word === ',') return nameAt(words, at + 1);
    const renames = words[0] === 'alter' && word === 'rename' && words[at + 1] === 'to';
    return renames ? { ...first, name: nameAt(words, at + 2).name } : [];
  });
  return [first, ...others].map((name) => ({ ...name, kind, table, change, words }));
}

function ofGrant(words: readonly string[]): Definition[] {
  const on = words.indexOf('on');
  if (on < 0) return [];
  const objects = words.slice(
    on + 1,
    words.findIndex((word) => word === 'to' || word === 'from'),
  );
  const [first = ''] = objects;
  const kind = NAMESPACES.has(first) ? first : 'view';
  const starts = [
    skip(objects, 0, `table ${kind}`),
    ...objects.flatMap((word, at) => (word === ',' ? at + 1 : [])),
  ];
  return starts.map((at) => ({ ...nameAt(objects, at), kind, table: undefined, change: 'rights', words }));
}
