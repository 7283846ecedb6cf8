/** As much of T-SQL's syntax as it takes to find the columns. */

/** A word, a name, a literal or a sign, or the nodes between two parentheses. `o.[Id]` is one node. */
export type Node = string | Node[];

const PART = String.raw`(?:\[(?:[^\]]|\]\])*\]|[@#\w]+)`;
const TOKEN = new RegExp(String.raw`--.*|N?'(?:[^']|'')*'|${PART}(?:\.(?:${PART}|\*))*|\S`, 'g');

export function parse(text: string): Node[] {
  const open: Node[][] = [[]];
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === '(') open.push([]);
    else if (token === ')') open.at(-2)?.push(open.pop() ?? []);
    else if (!token.startsWith('--')) open.at(-1)?.push(token);
  }
  return open[0] ?? [];
}

/** The node as text. Parentheses have none. */
export function word(node: Node | undefined): string {
  return typeof node === 'string' ? node : '';
}

/** Cuts the nodes before each of these words. */
export function cutBefore(nodes: readonly Node[], words: readonly string[]): Node[][] {
  const pieces: Node[][] = [[]];
  for (const node of nodes) {
    if (words.includes(word(node))) pieces.push([]);
    pieces.at(-1)?.push(node);
  }
  return pieces;
}

/** The items of a list with commas. */
export function items(list: Node | undefined): Node[][] {
  if (!Array.isArray(list)) return [];
  return cutBefore(list, [',']).map((item) => item.filter((node) => node !== ','));
}

/** The parts of `o.[Id]`, `[Id]` or `o.*`. */
export function reference(node: Node | undefined): { alias?: string; column?: string } {
  const [, alias, column] = /^(?:(\w+)\.)?(\[\w+\]|\*)$/.exec(word(node)) ?? [];
  return { ...(alias && { alias }), ...(column && { column: column.replace(/[[\]]/g, '') }) };
}

/** The names in `([Id], [State])`, or in `([Id] INT, [State] INT, PRIMARY KEY ([Id]))`. */
export function columnsIn(list: Node | undefined): string[] {
  return items(list).flatMap(([first]) => reference(first).column ?? []);
}
