/**
 * The layout of an entry point's page. The plugin's own gives each parameter and result a heading, and puts a field's
 * paragraphs into one cell of a table. Here, the plugin only prints the types, the signatures and the comments.
 */
import {
  Comment,
  type DeclarationReflection,
  ReflectionKind as Kind,
  type Reflection,
  type SignatureReflection,
} from 'typedoc';
import { type MarkdownPageEvent, MarkdownTheme, MarkdownThemeContext } from 'typedoc-plugin-markdown';

const GROUPS = {
  Functions: Kind.Function,
  Classes: Kind.Class,
  Constants: Kind.Variable | Kind.Enum,
  Types: Kind.Interface | Kind.TypeAlias,
};

/** The members of these interfaces get a heading each, under the name by which users call them, such as `outbox.add`. */
const BOXES = new Map([
  ['BoundOutbox', 'outbox'],
  ['BoundInbox', 'inbox'],
  ['Outbox', 'outbox'],
  ['Inbox', 'inbox'],
]);

export class CompactTheme extends MarkdownTheme {
  override getRenderContext(page: MarkdownPageEvent<Reflection>): MarkdownThemeContext {
    return new CompactPage(this, page, this.application.options);
  }
}

class CompactPage extends MarkdownThemeContext {
  constructor(...args: ConstructorParameters<typeof MarkdownThemeContext>) {
    super(...args);
    this.templates.reflection = ({ model }) => this.#page(model);
    this.helpers.getTypeParameters = (all = []) => all.map(({ name }) => `\`${name}\``).join(', ');
    const { referenceType, someType } = this.partials;
    // The arguments of our own types only hand the catalogue and the transaction on.
    this.partials.referenceType = (type) => {
      if (type.name === 'NoInfer') return someType(type.typeArguments?.[0]);
      if (type.name === 'HandlerContextOf') return this.#linkToType('HandlerContext');
      if (type.package === 'relaybox') type.typeArguments = undefined;
      return referenceType(type);
    };
  }

  /** Links to the heading of an export or a method. If a type has the name of a value, its heading is the second with that anchor. */
  override urlTo(target: Reflection): string {
    const module = target.parent as DeclarationReflection;
    if (BOXES.has(module.name))
      return this.urlTo(module).replace(/#.*/, `#${methodTitle(target).replace('.', '').toLowerCase()}`);
    if (!module.kindOf(Kind.Module)) return this.urlTo(module);
    const anchor = target.name.toLowerCase();
    const namesakes = module.children?.filter(
      (each) => !each.isReference() && each.name.toLowerCase() === anchor,
    );
    const suffix = namesakes?.length === 2 && target.kindOf(GROUPS.Types) ? '-1' : '';
    return `${module === this.page.model ? '' : this.router.getFullUrl(module)}#${anchor}${suffix}`;
  }

  #page(module: DeclarationReflection): string {
    const exported = (module.children ?? []).toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
    const targets = exported.map((each) => (each.isReference() ? each.getTargetReflectionDeep() : each));
    const contents: string[] = [];
    const sections: string[] = [];
    for (const [title, kind] of Object.entries(GROUPS)) {
      const links = targets.filter((each) => each.kindOf(kind)).map((each) => this.#link(each));
      const own = exported.filter((each) => each.kindOf(kind));
      if (links.length > 0) contents.push(`**${title}:** ${links.join(', ')}`);
      if (own.length > 0) sections.push(`## ${title}`, ...own.map((each) => this.#export(each)));
    }
    const boxes = targets.filter(({ name }) => BOXES.has(name)) as DeclarationReflection[];
    const calls = boxes.flatMap(methodsOf).map((each) => this.#link(each, methodTitle(each)));
    if (calls.length > 0) contents.unshift(`**Calls:** ${calls.join(', ')}`);
    const intro = this.#comment(module.comment) || `Import these names from \`${module.name}\`.`;
    return paragraphs(
      `# ${module.name}`,
      `${intro} [The index](index.md) lists the other pages.`,
      ...contents,
      ...sections,
    );
  }

  #link(target: Reflection, label = target.name): string {
    return `[\`${label}\`](${this.urlTo(target)})`;
  }

  /** Both engines export some names, so this page's own type comes first. */
  #linkToType(name: string): string {
    const types = this.page.project.getReflectionsByKind(GROUPS.Types).filter((each) => each.name === name);
    const target = types.find(({ parent }) => parent === this.page.model) ?? types[0];
    if (!target) throw new Error(`A @signature names ${name}, but the reference has no such type.`);
    return this.#link(target);
  }

  /** Some types are written for the compiler's inference. Their comments give the plain forms, in `@signature` tags. */
  #plainSignatures(comment: Comment | undefined): string[] {
    return (comment?.getTags('@signature') ?? []).map(({ content }) =>
      Comment.combineDisplayParts(content)
        .replaceAll('`', '')
        .replaceAll(/[<>{}[\]|]/g, '\\$&')
        .replaceAll(/\b(?!Promise)[A-Z]\w+/g, (name) => this.#linkToType(name))
        .replace(/^[\w.]+(?=\()/, '**$&**'),
    );
  }

  #export(model: DeclarationReflection): string {
    const members = model.children ?? [];
    const methods = methodsOf(model);
    const constructors = members.filter((each) => each.kindOf(Kind.Constructor));
    const others = members.filter((each) => !methods.includes(each) && !constructors.includes(each));
    const fields = this.#fields([...others, ...literalFieldsOf(model)]);
    // The definition of a conditional type is for the compiler. Its comment says what it means.
    const showsType = model.type && model.type.type !== 'conditional' && !model.comment?.getTag('@signature');
    return paragraphs(
      `### ${model.name}`,
      showsType ? this.partials.declarationTitle(model) : '',
      this.#described(model),
      ...constructors.map((each) => this.#described(each)),
      ...methods.flatMap((each) => [`#### ${methodTitle(each)}`, this.#described(each)]),
      methods.length > 0 && fields.length > 0 ? `#### Properties of ${model.name}` : '',
      ...fields,
    );
  }

  /** The signatures and the comments. Overloads without a comment serve the compiler, so only the last one is shown. */
  #described({ signatures = [], comment }: DeclarationReflection): string {
    const plain = this.#plainSignatures(comment).map((each) => `> ${each}`);
    const shown = signatures.filter((each) => each.comment || each === signatures.at(-1));
    const forms = plain.length > 0 ? plain : shown.map((each) => this.#signature(each));
    return paragraphs(...forms, this.#comment(comment));
  }

  #signature(signature: SignatureReflection): string {
    const parameters = (signature.parameters ?? []).filter(({ comment }) => comment);
    const method = signature.parent;
    const title = BOXES.has(method.parent?.name ?? '') ? methodTitle(method) : signature.name;
    return paragraphs(
      this.partials.signatureTitle(signature).replace(`**${signature.name}**`, `**${title}**`),
      this.#comment(signature.comment, { showTags: false }),
      ...parameters.map(({ name, comment }) => `- **\`${name}\`**: ${this.#comment(comment)}`),
      this.#comment(signature.comment, { showSummary: false }),
    );
  }

  /** A list item for each field, and for each field of a nested object. */
  #fields(fields: DeclarationReflection[]): string[] {
    return this.helpers.getFlattenedDeclarations(fields.toSorted(requiredFirst)).map((field) => {
      const { name, flags, signatures, getSignature, type = getSignature?.type } = field;
      const [plain] = this.#plainSignatures(field.comment);
      const typeText =
        plain ?? (signatures ? this.partials.functionType(signatures) : this.partials.someType(type));
      const comments = [field, getSignature, ...(signatures ?? [])].map((each) =>
        this.#comment(each?.comment),
      );
      const title = `${flags.isStatic ? 'static ' : ''}${name}${flags.isOptional ? '?' : ''}`;
      const item = paragraphs(`**\`${title}\`**: ${typeText}`, ...comments);
      return `- ${item.replaceAll(/\n(?=.)/g, '\n  ')}`;
    });
  }

  #comment(comment: Comment | undefined, options: { showSummary?: false; showTags?: false } = {}): string {
    if (!comment) return '';
    const thrown = comment.getTags('@throws').map(({ typeAnnotation }) => typeAnnotation?.slice(1, -1));
    const shown = comment.clone();
    shown.removeTags('@signature');
    return (
      this.partials
        .comment(shown, { showReturns: true, ...options })
        .trim()
        // A comment names a page of the manual by its path in the package.
        .replaceAll(/(?<=\s)`?docs\/([\w/-]+\.md(?:#[\w-]+)?)`?/g, '[docs/$1](../$1)')
        // TypeDoc makes a block of most defaults, although they are a word or a sentence.
        .replaceAll(/(?<=\*\*Default\*\*\s+)```ts\n(.*?)\n```/gs, '$1')
        .replaceAll(/\*\*(Default|Returns)\*\*\s+(- )?/g, '**$1:** ')
        .replaceAll(/\*\*Throws\*\*\s+/g, () => `**Throws** \`${thrown.shift() ?? 'Error'}\` `)
    );
  }
}

function methodsOf(model: DeclarationReflection): DeclarationReflection[] {
  const members = model.children ?? [];
  if (BOXES.has(model.name)) return members;
  return model.kindOf(Kind.Class) ? members.filter((each) => each.kindOf(Kind.Method)) : [];
}

function methodTitle({ name, parent }: Reflection): string {
  const owner = parent?.name ?? '';
  return `${BOXES.get(owner) ?? owner}.${name}`;
}

/** The required fields keep the order of their source. The optional ones follow by name. */
function requiredFirst(a: Reflection, b: Reflection): number {
  if (a.flags.isOptional && b.flags.isOptional) return a.name.localeCompare(b.name, 'en');
  return Number(a.flags.isOptional) - Number(b.flags.isOptional);
}

/** The fields of the objects that a type or a constant spells out, also as part of a union or an intersection. */
function literalFieldsOf({ type }: DeclarationReflection): DeclarationReflection[] {
  const parts = type?.type === 'union' || type?.type === 'intersection' ? type.types : [type];
  const fields = parts.flatMap((part) => (part?.type === 'reflection' && part.declaration.children) || []);
  return fields.filter(({ comment }) => comment);
}

function paragraphs(...texts: string[]): string {
  return texts.filter(Boolean).join('\n\n');
}
