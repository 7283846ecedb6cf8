/** Finds the tables that statements name, create and remove. It does not see a name that SQL computes. */
import { type Token, tokens } from '../../engines/postgres/driver/tx/tokens.ts';
import type { Statement } from './folder.ts';

export interface TableName {
  /** Undefined if the search path decides. */
  readonly schema: string | undefined;
  readonly name: string;
}

/** The words that can stand right before a table. */
const BEFORE_TABLE = new Set(
  'table view from join into update references on truncate exists only like using of lock inherits to ,'.split(
    ' ',
  ),
);
/** The strings of these statements can hold SQL, or a table's name. */
const HAS_CODE = new Set(['do', 'call', 'select', 'execute', 'function', 'procedure', 'set']);
const MAX_NESTING = 3;
const MAX_NAME_BYTES = 63;

/** What a series of statements says about tables. */
export class TableUse {
  /** Every word and name. Any of them may be a schema. */
  readonly words: Set<string> = new Set();
  readonly named: TableName[] = [];
  /** What they may create, also under a condition or by a rename. */
  readonly created: TableName[] = [];
  /** The temporary tables that are left at their end. */
  readonly temporary: Set<string> = new Set();
  /** By name. A table with a parent is dropped with it. */
  readonly #lasting = new Map<string, TableName[]>();
  readonly #children = new Map<string, string[]>();

  constructor(statements: readonly Pick<Statement, 'sql'>[]) {
    for (const { sql } of statements) this.#read(sql, 0);
  }

  /** The tables that certainly exist once all statements have run. */
  get lasting(): TableName[] {
    return [...this.#lasting.values()].flat();
  }

  #read(sql: string, nesting: number): void {
    const { words, bodies } = outline(sql);
    for (const [at, word] of words.entries()) {
      this.words.add(word);
      if (BEFORE_TABLE.has(word)) this.named.push(nameAt(words, at + 1));
      if (word === 'create') this.#create(words, at + 1, nesting === 0 && at === 0);
      if (word === 'drop') this.#drop(words, at + 1);
      if (word === 'alter') this.#alter(words, at + 1);
      if (word === 'into' && words[0] === 'select') this.#selectInto(words, at + 1);
    }
    // A whole string can be a name, as in `format('DROP TABLE %I', 'orders')`.
    if (nesting > 0 && afterName(words, 0) === words.length) this.named.push(nameAt(words, 0));
    if (nesting < MAX_NESTING) for (const body of bodies) this.#read(body, nesting + 1);
  }

  #create(words: readonly string[], start: number, certain: boolean): void {
    const kind = skip(words, start, 'global local temp temporary unlogged foreign materialized');
    if (words[kind] !== 'table' && words[start] !== 'materialized') return;
    const at = skip(words, kind + 1, 'if not exists');
    const table = nameAt(words, at);
    if (words[kind - 1]?.startsWith('temp') || table.schema === 'pg_temp') {
      this.temporary.add(table.name);
      return;
    }
    this.created.push(table);
    // A view or a foreign table can go with a CASCADE on something else.
    if (!certain || words[start] === 'materialized' || words[start] === 'foreign') return;
    append(this.#lasting, table.name, table);
    const parent = words.findIndex((word) => word === 'of' || word === 'inherits');
    if (parent > 0) append(this.#children, nameAt(words, parent + 1).name, table.name);
  }

  #selectInto(words: readonly string[], start: number): void {
    const table = nameAt(words, skip(words, start, 'temp temporary unlogged table'));
    if (words[start] === 'temp' || words[start] === 'temporary') this.temporary.add(table.name);
    else this.created.push(table);
  }

  #drop(words: readonly string[], kind: number): void {
    if (words[kind] !== 'table' && words[kind] !== 'schema') return;
    let at = skip(words, kind + 1, 'if exists');
    do {
      if (words[kind] === 'table') this.#remove(nameAt(words, at).name);
      else this.#removeSchema(nameAt(words, at).name);
      at = afterName(words, at) + 1;
    } while (words[at - 1] === ',');
  }

  #alter(words: readonly string[], kind: number): void {
    const at = skip(words, kind + 1, 'if exists only');
    const { schema, name } = nameAt(words, at);
    const end = afterName(words, at);
    const action = `${words[kind]} ${words[end]} ${words[end + 1]}`;
    const target = nameAt(words, end + 2).name;
    if (action === 'schema rename to') this.#removeSchema(name);
    if (action === 'table attach partition') append(this.#children, name, target);
    if (action !== 'table rename to' && action !== 'table set schema') return;
    this.#remove(name);
    this.created.push(action === 'table rename to' ? { schema, name: target } : { schema: target, name });
  }

  #remove(name: string): void {
    const children = this.#children.get(name) ?? [];
    this.#children.delete(name);
    this.#lasting.delete(name);
    this.temporary.delete(name);
    for (const child of children) this.#remove(child);
  }

  #removeSchema(dropped: string): void {
    const unqualified = this.words.has('search_path') ? dropped : 'public';
    for (const { schema = unqualified, name } of this.lasting) if (schema === dropped) this.#remove(name);
  }
}

/** The words, names, dots and outer commas of some SQL, and those of its strings that can hold more. */
function outline(sql: string): { words: string[]; bodies: string[] } {
  const words: string[] = [];
  const bodies: string[] = [];
  let depth = 0;
  let hasCode = false;
  for (const token of tokens(sql)) {
    const { kind, text } = token;
    if (kind === 'word' && HAS_CODE.has(text) && !isData(words[0])) hasCode = true;
    if (kind === 'string' && hasCode) bodies.push(text);
    if (kind === 'symbol') depth += Number(text === '(') - Number(text === ')');
    if (counts(token, depth, words)) words.push(text);
  }
  return { words, bodies };
}

function isData(command: string | undefined): boolean {
  return command === 'insert' || command === 'update';
}

/** The commas of an INSERT or an UPDATE part rows and columns, and there may be millions. */
function counts({ kind, text }: Token, depth: number, before: readonly string[]): boolean {
  if (kind !== 'symbol') return kind === 'word' || kind === 'name';
  return text === '.' || text === ';' || (text === ',' && depth === 0 && !isData(before[0]));
}

function skip(words: readonly string[], start: number, optional: string): number {
  let at = start;
  for (const word of optional.split(' ')) if (words[at] === word) at += 1;
  return at;
}

function afterName(words: readonly string[], start: number): number {
  let at = start + 1;
  while (words[at] === '.') at += 2;
  return at;
}

function nameAt(words: readonly string[], start: number): TableName {
  const end = afterName(words, start);
  return { schema: end - start > 1 ? words[end - 3] : undefined, name: truncated(words[end - 1] ?? '') };
}

/** As the server does, at a whole character. */
function truncated(name: string): string {
  if (Buffer.byteLength(name) <= MAX_NAME_BYTES) return name;
  return name.slice(0, new TextEncoder().encodeInto(name, new Uint8Array(MAX_NAME_BYTES)).read);
}

function append<Value>(map: Map<string, Value[]>, key: string, value: Value): void {
  const values = map.get(key) ?? [];
  values.push(value);
  map.set(key, values);
}
