/** Reads declarations and their doc comments from source files. */
import { readFileSync } from 'node:fs';
import { type ESTree, parseSync } from 'vite';

export interface Doc {
  /** The comment up to its first tag, on one line. Empty without a comment. */
  readonly summary: string;
  readonly tags: ReadonlyMap<string, string>;
}

export interface Prop extends Doc {
  readonly name: string;
  readonly optional: boolean;
  /** The type as it is written. A union has one entry for each member. */
  readonly types: readonly string[];
}

export interface Interface extends Doc {
  readonly name: string;
  readonly props: readonly Prop[];
  /** As they are written, such as `Omit<UserCode, 'function'>`. */
  readonly bases: readonly string[];
}

/** A function, or a class's public constructor or method. */
export interface Call extends Doc {
  /** As it is called: `new Thing`, `Thing.create`, `thing.add` or `make`. */
  readonly name: string;
  readonly parameters: readonly { readonly name: string; readonly type: string }[];
}

export interface Declarations {
  readonly interfaces: Interface[];
  readonly calls: Call[];
  /** The members of each type that names a union. */
  readonly unions: Map<string, readonly string[]>;
}

/** What the files export, without what is marked `@internal`. */
export function readDeclarations(files: readonly string[]): Declarations {
  const found: Declarations = { interfaces: [], calls: [], unions: new Map() };
  for (const source of files.map((file) => new Source(file))) {
    for (const statement of source.statements) {
      if (statement.type !== 'ExportNamedDeclaration') continue;
      const [node, doc] = [statement.declaration, source.doc(statement)];
      if (!isPublic(doc)) continue;
      if (node?.type === 'TSInterfaceDeclaration') found.interfaces.push(source.interface(node, doc));
      if (node?.type === 'ClassDeclaration') found.calls.push(...source.methods(node, doc));
      if (node?.type === 'FunctionDeclaration' && node.id)
        found.calls.push(source.call(node.id.name, node, doc));
      if (node?.type === 'TSTypeAliasDeclaration' && node.typeAnnotation.type === 'TSUnionType')
        found.unions.set(node.id.name, source.types(node.typeAnnotation));
    }
  }
  return found;
}

const isPublic = ({ tags }: Doc): boolean => !tags.has('internal');

/** One parsed file. */
export class Source {
  readonly statements: ESTree.Program['body'];
  readonly #code: string;
  readonly #comments: readonly (ESTree.Span & { value: string })[];

  constructor(file: string) {
    this.#code = readFileSync(file, 'utf8');
    const { program, comments } = parseSync(file, this.#code);
    this.statements = program.body;
    this.#comments = comments.filter(({ value }) => value.startsWith('*'));
  }

  doc({ start }: ESTree.Span): Doc {
    const last = this.#comments.findLast(({ end }) => end <= start);
    const comment = last && this.#code.slice(last.end, start).trim() === '' ? last.value : '';
    const [summary = '', ...tags] = comment.replace(/(^|\n)\s*\*/g, '').split(/\s@(?=\w)/);
    const named = tags.map((tag) => tag.trim().split(/\s+(.*)/s));
    return { summary: summary.trim(), tags: new Map(named.map(([name = '', text = '']) => [name, text])) };
  }

  types(type: ESTree.TSType): string[] {
    return (type.type === 'TSUnionType' ? type.types : [type]).map((each) => this.text(each));
  }

  interface({ id, body, extends: heritage }: ESTree.TSInterfaceDeclaration, doc: Doc): Interface {
    const props = body.body.flatMap((member): Prop[] => {
      if (member.type !== 'TSPropertySignature' || !member.typeAnnotation) return [];
      const types = this.types(member.typeAnnotation.typeAnnotation);
      return [{ ...this.doc(member), name: this.text(member.key), optional: member.optional, types }];
    });
    const bases = heritage.map((base) => this.text(base));
    return { ...doc, name: id.name, props: props.filter(isPublic), bases };
  }

  /** A constructor has its class's comment. */
  methods({ id, body, abstract }: ESTree.Class, classDoc: Doc): Call[] {
    const owner = id?.name ?? '';
    const calls = body.body.flatMap((member): Call[] => {
      if (member.type !== 'MethodDefinition' || member.key.type !== 'Identifier') return [];
      // A method with overloads is described by its first signature.
      if (body.body.find((each) => each.key?.name === member.key.name) !== member) return [];
      if ((member.accessibility ?? 'public') !== 'public') return [];
      if (member.kind === 'constructor')
        return abstract ? [] : [this.call(`new ${owner}`, member.value, classDoc)];
      const name = `${member.static ? owner : owner.toLowerCase()}.${member.key.name}`;
      return member.kind === 'method' ? [this.call(name, member.value, this.doc(member))] : [];
    });
    return calls.filter(isPublic);
  }

  call(name: string, { params }: ESTree.Function, doc: Doc): Call {
    const parameters = params.map((parameter) => {
      const defaulted = parameter.type === 'AssignmentPattern';
      const [own = '', type = ''] = this.text(defaulted ? parameter.left : parameter).split(/: (.*)/s);
      return { name: defaulted ? `${own}?` : own, type };
    });
    return { ...doc, name, parameters };
  }

  text({ start, end }: ESTree.Span): string {
    return this.#code.slice(start, end);
  }
}
