import { columnsIn, cutBefore, items, type Node, parse, reference, word } from './syntax.ts';

/** The columns of each table, by its name in a statement. */
export type Tables = ReadonlyMap<string, readonly string[]>;

/** The server's own views have columns that we cannot know. */
const UNKNOWN = ['?'];

/** What one query can name: the columns of each alias. The innermost query comes first. */
type Scopes = readonly Tables[];

const STARTS = 'SELECT INSERT UPDATE DELETE DECLARE IF ELSE WHILE BEGIN UNION EXCEPT ;'.split(' ');
const AFTER_LIST = 'FROM INTO WHERE ORDER OPTION FOR VALUES'.split(' ');

/** Looks up each column of a batch, as the server does when it compiles one. Case matters, as it does in some databases. */
export class Batch {
  readonly problems = new Set<string>();
  /** The columns of each result that goes to the client. */
  readonly results: readonly (readonly string[])[];
  readonly inserts: { readonly table: string; readonly columns: readonly string[] }[] = [];
  readonly #tables: Map<string, readonly string[]>;

  constructor(text: string, tables: Tables) {
    this.#tables = new Map(tables);
    this.results = this.#queries(parse(text), []);
  }

  /** Checks statements, or what stands in parentheses, and returns the columns of each result. */
  #queries(nodes: readonly Node[], outer: Scopes): (readonly string[])[] {
    const results: (readonly string[])[] = [];
    /** The columns that the next SELECT must fill: those of its INSERT, or of the query before its UNION. */
    let toFill: readonly string[] | undefined;
    let last: readonly string[] = [];
    for (const query of statements(nodes)) {
      const [verb] = query;
      if (verb === 'UNION' || verb === 'EXCEPT') toFill = last;
      else if (verb === 'DECLARE' && query[2] === 'TABLE')
        this.#tables.set(word(query[1]), columnsIn(query[3]));
      else if (verb === ';') toFill = undefined;
      else {
        const selected = this.#query(query, outer);
        if (verb === 'INSERT') toFill = this.#insert(query);
        if (selected === undefined) continue;
        if (verb === 'SELECT' && toFill) this.#sameCount(toFill, selected);
        else results.push(selected);
        last = toFill ?? selected;
      }
      if (verb === 'SELECT') toFill = undefined;
    }
    return results;
  }

  /** Checks one query, and returns the columns of its SELECT or OUTPUT, if it has a result. */
  #query(query: readonly Node[], outer: Scopes): readonly string[] | undefined {
    const [verb] = query;
    const scope = new Map<string, readonly string[]>();
    const scopes = [scope, ...outer];
    const rest = this.#withoutSources(query, scope, outer);
    const target = this.#target(query, scope);
    const selected = this.#list(rest, scope);

    for (const [at, node] of rest.entries()) {
      const { alias, column } = reference(node);
      const assigned = verb === 'UPDATE' && rest[at + 1] === '=' && ['SET', ','].includes(word(rest[at - 1]));
      const sorted = rest.slice(0, at).includes('ORDER') && selected?.includes(column ?? '');
      if (rest[at - 1] === 'INTO' || rest[at - 2] === 'INTO') continue;
      if (Array.isArray(node)) this.#queries(node, scopes);
      else if (column === undefined || column === '*' || rest[at - 1] === 'AS') continue;
      else if (assigned) this.#expect([column], target, 'the table that is updated');
      else if (alias || !sorted) this.#lookUp(alias, column, scopes);
    }
    if (verb === 'SELECT' || !rest.includes('OUTPUT')) return selected;
    const into = rest.indexOf('INTO', rest.indexOf('OUTPUT'));
    if (into < 0) return selected;
    this.#sameCount(this.#filled(word(rest[into + 1]), rest[into + 2]), selected ?? []);
    return undefined;
  }

  /** Moves each `FROM <table> AS <alias> WITH (<hints>)` into the scope, and returns what is left. */
  #withoutSources(query: readonly Node[], scope: Map<string, readonly string[]>, outer: Scopes): Node[] {
    const [rest, ahead]: [Node[], Node[]] = [[], [...query]];
    const after = (keyword: string) => (ahead[0] === keyword ? ahead.splice(0, 2)[1] : undefined);
    const parentheses = () => (Array.isArray(ahead[0]) ? (ahead.shift() as Node[]) : undefined);
    while (ahead.length > 0) {
      const keyword = ahead.shift() ?? '';
      rest.push(keyword);
      if (!['FROM', 'JOIN', 'APPLY'].includes(word(keyword))) continue;
      const source = ahead.shift() ?? '';
      // Only APPLY sees the tables to its left.
      const visible = keyword === 'APPLY' ? [scope, ...outer] : outer;
      let columns = Array.isArray(source) ? (this.#queries(source, visible)[0] ?? []) : this.#table(source);
      this.#queries(parentheses() ?? [], visible);
      if (source === 'OPENJSON' && ahead[0] === 'WITH') columns = columnsIn(after('WITH'));
      const alias = word(after('AS') ?? source);
      const renamed = parentheses();
      if (renamed) columns = columnsIn(renamed);
      scope.set(alias, columns);
      // A hint names an index, and then the columns to seek by.
      for (const [hint, seek] of items(after('WITH'))) {
        if (hint === 'FORCESEEK') this.#expect(columnsIn(seek?.[1]), columns, alias);
      }
    }
    return rest;
  }

  /** The columns of the table that a statement changes. They join its scope. */
  #target([verb, ...query]: readonly Node[], scope: Map<string, readonly string[]>): readonly string[] {
    if (!['INSERT', 'UPDATE', 'DELETE'].includes(word(verb))) return [];
    const name = word(query.find((node) => word(node) && !['INTO', 'FROM', 'TOP'].includes(word(node))));
    const columns = scope.get(name) ?? this.#table(name);
    if (verb !== 'INSERT') scope.set(name, columns).set('deleted', columns);
    if (verb !== 'DELETE') scope.set('inserted', columns);
    return columns;
  }

  /** The names in a SELECT or OUTPUT list. An expression without a name has an empty one. */
  #list(query: readonly Node[], scope: Tables): string[] | undefined {
    const start = query[0] === 'SELECT' ? 0 : query.indexOf('OUTPUT');
    if (start < 0) return undefined;
    const [list = []] = cutBefore(query.slice(start + 1), AFTER_LIST);
    if (list[0] === 'DISTINCT') list.shift();
    if (list[0] === 'TOP') list.splice(0, 2);
    if (word(list[0]).startsWith('@') && list[1] === '=') return undefined;
    return items(list).flatMap((item) => {
      const { alias, column = '' } = item.length === 1 || item.at(-2) === 'AS' ? reference(item.at(-1)) : {};
      if (column !== '*') return column;
      return alias ? (scope.get(alias) ?? []) : [...scope.values()].flat();
    });
  }

  #insert([, , name, list, ...rest]: readonly Node[]): readonly string[] {
    const columns = this.#filled(word(name), list);
    const [, values = []] = cutBefore([list ?? '', ...rest], ['VALUES']);
    for (const row of values.filter(Array.isArray)) this.#sameCount(columns, items(row));
    this.inserts.push({ table: word(name), columns });
    return columns;
  }

  /** The columns that `INTO <table> (<list>)` fills. */
  #filled(table: string, list: Node | undefined): readonly string[] {
    const columns = this.#table(table);
    this.#expect(columnsIn(list), columns, table);
    return Array.isArray(list) ? columnsIn(list) : columns;
  }

  #table(name: string): readonly string[] {
    if (name.startsWith('sys.')) return UNKNOWN;
    if (name === 'OPENJSON') return ['key', 'value', 'type'];
    if (!this.#tables.has(name)) this.problems.add(`${name} is not a table`);
    return this.#tables.get(name) ?? UNKNOWN;
  }

  #lookUp(alias: string | undefined, column: string, scopes: Scopes): void {
    const sources = scopes.flatMap((scope) => [...scope]);
    const named = sources.find(([name]) => name === alias);
    if (alias === undefined)
      this.#expect(
        [column],
        sources.flatMap(([, columns]) => columns),
        'any table of its query',
      );
    else if (named) this.#expect([column], named[1], alias);
    else this.problems.add(`${alias}.[${column}] has an alias that its query does not define`);
  }

  #expect(named: readonly string[], columns: readonly string[], table: string): void {
    if (columns.includes('?')) return;
    for (const column of named) {
      if (!columns.includes(column)) this.problems.add(`[${column}] is not a column of ${table}`);
    }
  }

  #sameCount(columns: readonly string[], values: readonly unknown[]): void {
    if (columns.length === values.length) return;
    this.problems.add(`${values.length} values fill the ${columns.length} columns (${columns.join(', ')})`);
  }
}

/** Cuts a batch into queries. The ELSE of a CASE starts none. */
function statements(nodes: readonly Node[]): Node[][] {
  let cases = 0;
  const outsideCases = nodes.map((node) => {
    if (node === 'CASE') cases += 1;
    if (node === 'END' && cases > 0) cases -= 1;
    return node === 'ELSE' && cases > 0 ? 'THEN' : node;
  });
  return cutBefore(outsideCases, STARTS);
}
