/** Reduces a statement to its words, and reads the names among them. */
import { type Token, tokens } from '../../engines/postgres/tokens.ts';

export interface QualifiedName {
  /** Undefined if the search path decides. */
  readonly schema: string | undefined;
  readonly name: string;
}

/** The strings of these statements can hold SQL, or a table's name. */
const HAS_CODE = new Set(['do', 'call', 'select', 'execute', 'function', 'procedure', 'set']);
export const MAX_NESTING = 3;
const MAX_NAME_BYTES = 63;

/** The words, names, dots and outer commas of some SQL, and those of its strings that can hold more. */
export function outline(sql: string): { words: string[]; bodies: string[] } {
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

export function skip(words: readonly string[], start: number, optional: string): number {
  let at = start;
  for (const word of optional.split(' ')) if (words[at] === word) at += 1;
  return at;
}

export function afterName(words: readonly string[], start: number): number {
  let at = start + 1;
  while (words[at] === '.') at += 2;
  return at;
}

export function nameAt(words: readonly string[], start: number): QualifiedName {
  const end = afterName(words, start);
  return { schema: end - start > 1 ? words[end - 3] : undefined, name: truncated(words[end - 1] ?? '') };
}

/** As the server does, at a whole character. */
function truncated(name: string): string {
  if (Buffer.byteLength(name) <= MAX_NAME_BYTES) return name;
  return name.slice(0, new TextEncoder().encodeInto(name, new Uint8Array(MAX_NAME_BYTES)).read);
}
