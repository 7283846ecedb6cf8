/** Reads the public members of a class, for docs/construct.md. */
import type { ESTree } from 'vite';
import { type Doc, parameterName, type Source } from './declarations.ts';
import { type Declared, lookUp, sourceOf } from './exports.ts';

export interface Member extends Doc {
  /** A static member's name begins with its class's. */
  readonly name: string;
  /** The class that declares it, which can be a base class. */
  readonly owner: string;
  /** As a program writes it: `queue`, `grantWake(grantee)` or, if it is static, `Engine.of(name)`. */
  readonly usage: string;
  /** A property's type or a method's result, as it is written. Empty if the compiler infers it. */
  readonly types: readonly string[];
}

/** Includes what the class inherits from Relaybox's classes, but not from the CDK's. */
export function publicMembers({ name, file, node }: Declared): Member[] {
  if (node.type !== 'ClassDeclaration') return [];
  const source = sourceOf(file);
  const own = node.body.body.flatMap((element) => readMember(source, name, element) ?? []);
  const base = node.superClass && lookUp(file, source.text(node.superClass));
  const all = [...own, ...(base ? publicMembers(base) : [])];
  const distinct = all.filter((member) => member === all.find((each) => each.name === member.name));
  return distinct.filter(({ tags }) => !tags.has('internal'));
}

function readMember(source: Source, owner: string, element: ESTree.ClassElement): Member | undefined {
  if (!('key' in element) || element.key.type !== 'Identifier') return undefined;
  const name = element.static ? `${owner}.${element.key.name}` : element.key.name;
  if (name === 'constructor' || (element.accessibility ?? 'public') !== 'public') return undefined;
  const doc = source.doc(element);
  const annotation = 'kind' in element ? element.value.returnType : element.typeAnnotation;
  let usage = name;
  if ('kind' in element && element.kind === 'method') {
    const { parameters } = source.call(name, element.value, doc);
    usage += `(${parameters.map(parameterName).join(', ')})`;
  }
  return { ...doc, name, owner, usage, types: annotation ? source.types(annotation.typeAnnotation) : [] };
}
