/** Finds the settings that a statement changes. The server's reply does not name them, and it cannot list custom ones. */
import { statementsOf, type Token, wordOf } from './tokens.ts';

export interface SettingChanges {
  /** The settings that it may change. Too many names do no harm: each is compared with the server's value. */
  readonly names: readonly string[];
  /** Of those, the ones that it plainly changes for the session. */
  readonly lasting: readonly string[];
  /** It may change a setting for the session through `set_config`, which the server's reply does not show. */
  readonly hiddenLasting: boolean;
  /** It changes a setting whose name is neither in its text nor in its values. */
  readonly unnamed: boolean;
}

interface Change {
  /** Undefined if the statement computes it. */
  readonly name: string | undefined;
  /** Undefined if the statement computes it. */
  readonly local: boolean | undefined;
  readonly call?: true;
}

/** The settings that decide whose rights a statement has. Setting the first resets the second. */
export const IDENTITY: readonly string[] = ['session_authorization', 'role'];

/** The settings that `SET` has other words for. */
const SPELLINGS: Readonly<Record<string, readonly string[]>> = {
  'session authorization': ['session_authorization', 'role'],
  'time zone': ['timezone'],
  'xml option': ['xmloption'],
  schema: ['search_path'],
  names: ['client_encoding'],
  transaction: [],
  constraints: [],
  characteristics: [],
  all: [],
};

/** In PL/pgSQL, a command follows a semicolon or one of these words. Any other `SET` is a clause, as in UPDATE. */
const BEFORE_COMMAND: readonly string[] = ['begin', 'then', 'else', 'loop'];

/** A `SET` with one of these words ends with the transaction. */
const FOR_TRANSACTION: readonly string[] = ['local', 'transaction', 'constraints'];

/** What a computed name may be. Other built-in settings are left out, because some are secret from most logins. */
const PLAUSIBLE = /^(?:role|search_path|timezone|row_security|\w+_timeout|[a-z_]\w*(?:\.[a-z_]\w*)+)$/;

/** Returns undefined if the statement changes none. */
export function settingChanges(text: string, values: readonly unknown[] = []): SettingChanges | undefined {
  if (!/\b(?:set_config|reset)\b|\bset\b(?!\s+"?\w+"?\s*=)|(?:^|[;\n\r]|\*\/)\s*set\b/i.test(text))
    return undefined;
  const statements = statementsOf(text);
  const changes = statements.flatMap((statement) => [
    ...commands(statement, 0),
    ...calls(statement, values),
    ...(wordOf(statement[0]) === 'do' ? inStrings(statement) : []),
  ]);
  if (changes.length === 0) return undefined;
  const computed = changes.some(({ name }) => name === undefined);
  const guesses = computed ? plausibleNames(statements.flat(), values) : [];
  const namesOf = (some: Change[]) => some.flatMap(({ name }) => name ?? guesses);
  return {
    names: namesOf(changes),
    lasting: namesOf(changes.filter(({ local }) => local === false)),
    hiddenLasting: changes.some(({ call, local }) => call && local !== true),
    unnamed: changes.some(({ name, local }) => name === undefined && local !== false) && guesses.length === 0,
  };
}

/** True if this text undoes the `synchronous_commit` that Relaybox may have set for the session. */
export function resetsDurability(text: string): boolean {
  if (!/\breset\b/i.test(text)) return false;
  return statementsOf(text).some(
    ([command, name]) =>
      wordOf(command) === 'reset' && /^(?:all|synchronous_commit)$/i.test(name?.text ?? ''),
  );
}

/**
 * True if a DO block in this text may run a `SET` for the session, which the server's reply does not show. It is no
 * part of `settingChanges`, for which parallel nested transactions can be refused.
 */
export function setsSessionInBlock(text: string): boolean {
  if (!/\bdo\b(?!\s+(?:update|nothing)\b)/i.test(text)) return false;
  const blocks = statementsOf(text).filter(([first]) => wordOf(first) === 'do');
  return blocks.flat().some(setsSessionInString);
}

function setsSessionInString(token: Token | undefined): boolean {
  return token?.kind === 'string' && statementsOf(token.text).some(setsSession);
}

function setsSession(statement: readonly Token[]): boolean {
  return statement.some((token, at) => {
    // Only the first string starts the command. A later one may be the rest of an UPDATE.
    if (wordOf(token) === 'execute')
      return setsSessionInString(statement.slice(at).find(({ kind }) => kind === 'string'));
    const startsCommand = at === 0 || BEFORE_COMMAND.includes(wordOf(statement[at - 1]));
    if (wordOf(token) !== 'set' || !startsCommand) return false;
    // In `SET local.x`, the word is part of the name.
    return !FOR_TRANSACTION.includes(wordOf(statement[at + 1])) || statement[at + 2]?.text === '.';
  });
}

/** The settings that the source of a function may change until the transaction ends. */
export function localSettingsIn(source: string): string[] {
  return inCode(source).flatMap(({ name, local }) => (local === false ? [] : (name ?? [])));
}

/** In procedural code a command can stand anywhere, also in a string for EXECUTE. */
function inCode(source: string): Change[] {
  if (!/\bset(?:_config)?\b/i.test(source)) return [];
  return statementsOf(source).flatMap((statement) => [
    ...statement.flatMap((_, at) => (wordOf(statement[at + 1]) === 'local' ? commands(statement, at) : [])),
    ...calls(statement, []),
    ...inStrings(statement),
  ]);
}

function inStrings(statement: readonly Token[]): Change[] {
  return statement.flatMap(({ kind, text }) => (kind === 'string' ? inCode(text) : []));
}

/** `SET` or `RESET` at this place. */
function commands(statement: readonly Token[], start: number): Change[] {
  const word = (offset: number) => wordOf(statement[start + offset]);
  if (word(0) !== 'set' && word(0) !== 'reset') return [];
  // `SET local.x` and `SET SESSION AUTHORIZATION` have no scope.
  const scoped = /^(?:local|session)$/.test(word(1)) && word(2) !== 'authorization';
  const from = scoped && statement[start + 2]?.kind !== 'symbol' ? 2 : 1;
  const parts = [statement[start + from]?.text];
  for (let at = start + from + 1; statement[at]?.text === '.'; at += 2) parts.push(statement[at + 1]?.text);
  const name = parts.join('.').toLowerCase();
  const spelling = [`${name} ${word(from + 1)}`, name].find((words) => Object.hasOwn(SPELLINGS, words));
  const names = SPELLINGS[spelling ?? ''] ?? (/^\w/.test(name) ? [name] : []);
  return names.map((name) => ({ name, local: from === 2 && word(1) === 'local' }));
}

/** Each `set_config(name, value, is_local)`. */
function calls(statement: readonly Token[], values: readonly unknown[]): Change[] {
  return statement.flatMap(({ kind, text }, at): Change[] => {
    if (text !== 'set_config' || kind === 'string') return [];
    const [name, , local] = argumentsAt(statement, at + 1).map((argument) => constant(argument, values));
    const flag = /^(?:(t|true|on|1)|f|false|off|0)$/.exec(local ?? '');
    return [{ name, local: flag ? flag[1] !== undefined : undefined, call: true }];
  });
}

function argumentsAt(statement: readonly Token[], start: number): Token[][] {
  const found: Token[][] = [[]];
  let depth = 1;
  for (let at = start + 1, token = statement[at]; token; token = statement[++at]) {
    const symbol = token.kind === 'symbol' ? token.text : '';
    depth += Number(symbol === '(' || symbol === '[') - Number(symbol === ')' || symbol === ']');
    if (depth === 0) break;
    if (depth === 1 && symbol === ',') found.push([]);
    else found.at(-1)?.push(token);
  }
  return found;
}

/** The lower-case value of a literal or a parameter, with or without a cast. */
function constant([first, ...rest]: readonly Token[], values: readonly unknown[]): string | undefined {
  if (rest.length > 0 && (rest.length !== 3 || rest[0]?.text !== ':')) return undefined;
  if (first?.kind === 'parameter') return values[Number(first.text.slice(1)) - 1]?.toString().toLowerCase();
  return first?.kind === 'string' || /^(?:true|false)$/.test(wordOf(first))
    ? first?.text.toLowerCase()
    : undefined;
}

/** The names in the statement's literals and values, also behind a prefix such as `'request.jwt.claim.' || key`. */
function plausibleNames(all: readonly Token[], values: readonly unknown[]): string[] {
  const literals = all.filter(({ kind }) => kind === 'string').map(({ text }) => text.toLowerCase());
  const bound = JSON.stringify(values, (_, value) => (typeof value === 'bigint' ? undefined : value));
  const words = [...new Set(`${literals} ${bound.toLowerCase()}`.match(/[\w.]+/g))];
  const prefixes = ['', ...literals.filter((text) => /\..*[._]$|\.$/.test(text))];
  return prefixes
    .flatMap((prefix) => words.map((word) => prefix + word))
    .filter((name) => PLAUSIBLE.test(name));
}
