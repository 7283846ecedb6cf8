/**
 * Gives each nested transaction its own local settings and role. A savepoint does not: `SET LOCAL` outlives RELEASE, and
 * every statement on the connection sees it. So the values are read when a transaction gives up the connection, and set
 * again when it gets it back. Only the settings that a statement or a function names are watched. A name that a function
 * computes is missed.
 */
import pg from 'pg';
import type { SettingsPerTransaction } from '../../../../transaction/nesting.ts';
import { IDENTITY, localSettingsIn, type SettingChanges } from './setting-changes.ts';

/** Runs a statement as the application, and returns its first column as text. */
export type Ask = (text: string, values?: unknown[]) => Promise<readonly (string | null)[]>;

/** Null is a custom setting that does not exist yet. */
type Values = Map<string, string | null>;

/** `SET` takes these as lists of names. */
const LISTS = ['search_path', 'temp_tablespaces'];

/**
 * The application's functions that set something. Ids below 16384 are the server's own.
 *
 * A `BEGIN ATOMIC` body is stored as a tree, and printing it locks the tables that it reads. So a body that reads a
 * table is printed only if it calls `set_config`, whose id is 2078 in every version.
 */
const FUNCTIONS = String.raw`
SELECT source FROM pg_catalog.pg_proc, COALESCE(CASE
  WHEN prosqlbody::pg_catalog.text OPERATOR(pg_catalog.~) ':funcid 2078 '
    OR prosqlbody::pg_catalog.text OPERATOR(pg_catalog.!~) ':relid [1-9]'
  THEN pg_catalog.pg_get_function_sqlbody(oid) END, prosrc) AS source
WHERE oid OPERATOR(pg_catalog.>=) 16384::pg_catalog.oid AND source OPERATOR(pg_catalog.~*) E'set_config|set\\s+local'`;

export class LocalSettings implements SettingsPerTransaction {
  readonly #ask: Ask;
  /** Each watched setting, with the value that all transactions shared when the watch began. */
  readonly #shared: Values = new Map();
  readonly #saved = new Map<object, Values>();
  /** What each transaction has set for the session, which is meant to outlive its commit. */
  readonly #lasting = new Map<object, Set<string>>();
  /** Whose settings the connection has. `nobody` after a rollback. */
  #holder: object | 'nobody' | undefined;

  constructor(ask: Ask) {
    this.#ask = ask;
  }

  /** Call this before a statement that changes settings while a nested transaction is open. */
  async expect({ names, lasting }: SettingChanges): Promise<void> {
    await this.#watch(names);
    const own = this.#lasting.get(Object(this.#holder));
    for (const name of names) own?.delete(name);
    for (const name of lasting) own?.add(name);
  }

  async begin(begun: object, parent: object): Promise<void> {
    this.#saved.set(parent, await this.#read([...this.#shared.keys()]));
    const first = this.#holder === undefined;
    this.#holder = begun;
    this.#lasting.set(begun, new Set());
    // Any statement may call one of these functions, or fire it as a trigger.
    if (first)
      await this.#watch((await this.#ask(FUNCTIONS)).flatMap((source) => localSettingsIn(source ?? '')));
  }

  async enter(transaction: object): Promise<void> {
    if (this.#holder === undefined || this.#holder === transaction) return;
    await this.#restore(transaction, await this.#save());
  }

  async committed(ended: object, parent: object): Promise<void> {
    const current = await this.#save();
    for (const name of this.#lasting.get(ended) ?? []) {
      this.#saved.get(parent)?.set(name, this.#valueOf(ended, name));
      this.#lasting.get(parent)?.add(name);
    }
    await this.#restore(parent, current);
  }

  rolledBack(keeper?: object): void {
    if (this.#holder !== undefined) this.#holder = keeper ?? 'nobody';
  }

  async #watch(names: readonly string[]): Promise<void> {
    const added = [...new Set(names)].filter((name) => !this.#shared.has(name));
    for (const [name, value] of await this.#read(added)) this.#shared.set(name, value);
  }

  async #save(): Promise<Values> {
    const current = await this.#read([...this.#shared.keys()]);
    if (typeof this.#holder === 'object') this.#saved.set(this.#holder, new Map(current));
    return current;
  }

  async #restore(transaction: object, current: Values): Promise<void> {
    this.#holder = transaction;
    const changed = [...current.keys()].filter(
      (name) => (current.get(name) ?? '') !== (this.#valueOf(transaction, name) ?? ''),
    );
    if (changed.length === 0) return;
    // The role is set last, because it may lack the right to change the others.
    const identity = IDENTITY.filter((name) => current.has(name));
    const names = [...changed.filter((name) => !identity.includes(name)), ...identity];
    const commands = names.map((name) => setLocal(name, this.#valueOf(transaction, name)));
    await this.#ask([...identity.map((name) => setLocal(name, null)), ...commands].join('; '));
  }

  #valueOf(transaction: object, name: string): string | null {
    const saved = this.#saved.get(transaction);
    return (saved?.has(name) ? saved : this.#shared).get(name) ?? null;
  }

  async #read(names: string[]): Promise<Values> {
    if (names.length === 0) return new Map();
    const text =
      'SELECT pg_catalog.current_setting(name, true) FROM pg_catalog.unnest($1::pg_catalog.text[]) AS name';
    const values = await this.#ask(text, [names]);
    return new Map(names.map((name, index) => [name, values[index] ?? null]));
  }
}

/** Not `set_config`, which would pin an RDS Proxy for an application that avoids it. `SET` takes no parameters. */
function setLocal(name: string, value: string | null): string {
  const items = value !== null && LISTS.includes(name) ? namesIn(value) : [value];
  const literals = items.map((item) => (item === null ? 'DEFAULT' : pg.escapeLiteral(item)));
  return `SET LOCAL ${pg.escapeIdentifier(name)} TO ${literals.join(', ')}`;
}

function namesIn(list: string): string[] {
  const names = list.match(/"(?:[^"]|"")*"|[^\s,]+/g) ?? [''];
  return names.map((name) =>
    name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase(),
  );
}
