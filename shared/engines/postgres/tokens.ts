/** Reads the application's SQL as PostgreSQL's lexer does, so that a comment or a string cannot hide or fake a command. */

export interface Token {
  /** A `word` is in lower case. A `name` was in double quotes. */
  readonly kind: 'word' | 'name' | 'string' | 'parameter' | 'symbol';
  /** Without its quotes. */
  readonly text: string;
  /** Where it starts in the SQL. */
  readonly at: number;
}

type Kind = Token['kind'];

// PostgreSQL's own white space. Any other space is part of a name.
const BLANK = /[ \t\n\r\f\v]+|--[^\n\r]*/y;
const WORD = /[a-z_\u0080-\uffff][\w$\u0080-\uffff]*/iy;
const PARAMETER = /\$\d+/y;
const DOLLAR_QUOTE = /\$(?:[a-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$/iy;
/** Blanks, numbers, brackets and operators, as far as they can begin no comment. */
const FILLER = /[^a-z_\u0080-\uffff$'";/-]*/iy;
const NOT_ASCII = /[\u0080-\uffff]/;

/** Reads only as far as the caller does. */
export function* tokens(sql: string): Generator<Token, undefined> {
  for (let at = 0; at < sql.length;) {
    const [kind, end] = pieceAt(sql, at);
    if (kind !== 'blank') yield { kind, text: textOf(kind, sql.slice(at, end)), at };
    at = end;
  }
}

/** Only the semicolons and the tokens of these kinds. It passes over the rest, which may be megabytes of values. */
export function* skim(
  sql: string,
  kinds: readonly ('word' | 'name' | 'string')[],
): Generator<Token, undefined> {
  for (let at = 0; at < sql.length;) {
    const [kind, end] = pieceAt(sql, at);
    if (kind !== 'blank' && (sql[at] === ';' || (kinds as readonly Kind[]).includes(kind)))
      yield { kind, text: textOf(kind, sql.slice(at, end)), at };
    at = endOf(FILLER, sql, end) ?? end;
  }
}

/** At most so many tokens from the start. */
export function firstTokens(sql: string, count: number): Token[] {
  const first: Token[] = [];
  for (const token of tokens(sql)) if (first.push(token) === count) break;
  return first;
}

/** The token's text if it is a word, so that a quoted "commit" is not taken for the command. */
export function wordOf(token: Token | undefined): string {
  return token?.kind === 'word' ? token.text : '';
}

/** The token's text if it is a symbol, so that a quoted ';' ends no statement. */
export function symbolOf(token: Token | undefined): string {
  return token?.kind === 'symbol' ? token.text : '';
}

type Piece = readonly [kind: Kind | 'blank', end: number];

function pieceAt(sql: string, at: number): Piece {
  const first = sql[at];
  if (first === "'") return ['string', endOfQuoted(sql, at, false)];
  if (first === '"') return ['name', endOfQuoted(sql, at, false)];
  if (first === '$') return dollarPieceAt(sql, at);
  if (first === '/' && sql[at + 1] === '*') return ['blank', endOfComment(sql, at)];
  if ((first === 'e' || first === 'E') && sql[at + 1] === "'")
    return ['string', endOfQuoted(sql, at + 1, true)];
  const word = endOf(WORD, sql, at);
  if (word !== undefined) return ['word', word];
  const blank = endOf(BLANK, sql, at);
  return blank === undefined ? ['symbol', at + 1] : ['blank', blank];
}

function dollarPieceAt(sql: string, at: number): Piece {
  const start = endOf(DOLLAR_QUOTE, sql, at);
  if (start !== undefined) {
    const closing = sql.indexOf(sql.slice(at, start), start);
    return ['string', closing < 0 ? sql.length : closing + start - at];
  }
  const parameter = endOf(PARAMETER, sql, at);
  return parameter === undefined ? ['symbol', at + 1] : ['parameter', parameter];
}

function endOf(pattern: RegExp, sql: string, at: number): number | undefined {
  pattern.lastIndex = at;
  return pattern.test(sql) ? pattern.lastIndex : undefined;
}

function endOfQuoted(sql: string, start: number, escapes: boolean): number {
  const quote = sql[start];
  let at = start + 1;
  while (at < sql.length && (sql[at] !== quote || sql[at + 1] === quote))
    at += sql[at] === quote || (escapes && sql[at] === '\\') ? 2 : 1;
  return at + 1;
}

/** Comments nest in PostgreSQL. */
function endOfComment(sql: string, start: number): number {
  let at = start;
  let depth = 0;
  do {
    const step = sql.startsWith('/*', at) ? 1 : sql.startsWith('*/', at) ? -1 : 0;
    depth += step;
    at += step === 0 ? 1 : 2;
  } while (depth > 0 && at < sql.length);
  return at;
}

function textOf(kind: Kind, written: string): string {
  if (kind === 'word') return folded(written);
  return kind === 'string' || kind === 'name' ? unquoted(written) : written;
}

/** Only ASCII letters fold. */
function folded(word: string): string {
  return NOT_ASCII.test(word) ? word.replace(/[A-Z]+/g, (part) => part.toLowerCase()) : word.toLowerCase();
}

function unquoted(written: string): string {
  if (written.startsWith('$')) {
    const quote = written.slice(0, written.indexOf('$', 1) + 1);
    return written.endsWith(quote) ? written.slice(quote.length, -quote.length) : '';
  }
  const quote = written.startsWith('"') ? '"' : "'";
  const end = written.endsWith(quote) ? -1 : undefined;
  return written.slice(written.indexOf(quote) + 1, end).replaceAll(quote + quote, quote);
}
