/** Follows a module's exports to their declarations. It only parses, so it needs neither a build nor the compiler. */
import { dirname, join } from 'node:path/posix';
import type { ESTree } from 'vite';
import { type Doc, Source } from './declarations.ts';

export interface Declared extends Doc {
  readonly name: string;
  /** The file that declares it, from the repository's root. */
  readonly file: string;
  readonly node: ESTree.Node;
}

const sources = new Map<string, Source>();

export function sourceOf(file: string): Source {
  const source = sources.get(file) ?? new Source(file);
  sources.set(file, source);
  return source;
}

/** Everything that a file exports, in its order. Of several declarations with one name, the first counts. */
export function exportsOf(file: string): Declared[] {
  const all = sourceOf(file).statements.flatMap((statement) => exportedBy(file, statement));
  return all.filter((each) => each === all.find(({ name }) => name === each.name));
}

/** What a name means inside a file. Undefined if it comes from another package. */
export function lookUp(file: string, name: string): Declared | undefined {
  const source = sourceOf(file);
  for (const statement of source.statements) {
    const own = declaredBy(file, statement).find((each) => each.name === name);
    if (own) return own;
    if (statement.type !== 'ImportDeclaration') continue;
    const specifier = statement.specifiers.find(({ local }) => local.name === name);
    if (specifier?.type === 'ImportSpecifier')
      return imported(file, statement.source.value, source.text(specifier.imported));
  }
  return undefined;
}

function imported(file: string, path: string, name: string): Declared | undefined {
  if (!path.startsWith('.')) return undefined;
  return exportsOf(join(dirname(file), path)).find((each) => each.name === name);
}

function exportedBy(file: string, statement: ESTree.Node): Declared[] {
  if (statement.type === 'ExportAllDeclaration')
    return exportsOf(join(dirname(file), statement.source.value));
  if (statement.type !== 'ExportNamedDeclaration') return [];
  if (statement.declaration) return declaredBy(file, statement);
  const source = sourceOf(file);
  return statement.specifiers.map((specifier) => {
    const local = source.text(specifier.local);
    // Another package's type is described where it is exported.
    if (statement.source?.value.startsWith('.') === false)
      return { ...source.doc(statement), name: source.text(specifier.exported), file, node: statement };
    const found = statement.source ? imported(file, statement.source.value, local) : lookUp(file, local);
    if (!found) throw new Error(`${file} exports ${local}, but its declaration was not found.`);
    return { ...found, name: source.text(specifier.exported) };
  });
}

function declaredBy(file: string, statement: ESTree.Node): Declared[] {
  const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
  if (!node) return [];
  const doc = sourceOf(file).doc(statement);
  const parts: ESTree.Node[] = node.type === 'VariableDeclaration' ? node.declarations : [node];
  return parts.flatMap((part) =>
    'id' in part && part.id?.type === 'Identifier' ? { ...doc, name: part.id.name, file, node } : [],
  );
}
