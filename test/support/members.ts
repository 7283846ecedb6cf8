/** Reads the public members of a class, with their doc comments. */
import type { ESTree } from 'vite';
import type { Doc, Source } from './declarations.ts';
import { type Declared, lookUp, sourceOf } from './exports.ts';

export interface Member extends Doc {
  /** A static member's name begins with its class's. */
  readonly name: string;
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
  return { ...source.doc(element), name };
}
