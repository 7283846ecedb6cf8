/**
 * The layout of an entry point's page. The plugin's own gives each parameter and result a heading, and puts a field's
 * paragraphs into one cell of a table. Here, the plugin only prints the types, the signatures and the comments.
 */
import {
  type Comment,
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
      if (type.package === 'relaybox') type.typeArguments = undefined;
      return referenceType(type);
    };
  }

  /** Links to an export's heading. If a type has the name of a value, its heading is the second with that anchor. */
  override urlTo(target: Reflection): string {
    const module = target.parent as DeclarationReflection;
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
    const intro = this.#comment(module.comment) || `Import these names from \`${module.name}\`.`;
    return paragraphs(
      `# ${module.name}`,
      `${intro} [The index](index.md) lists the other pages.`,
      ...contents,
      ...sections,
    );
  }

  #link(target: Reflection): string {
    return `[\`${target.name}\`](${this.urlTo(target)})`;
  }

  #export(model: DeclarationReflection): string {
    const members = model.children ?? [];
    const methods = model.kindOf(Kind.Class) ? members.filter((each) => each.kindOf(Kind.Method)) : [];
    const constructors = members.filter((each) => each.kindOf(Kind.Constructor));
    const fields = members.filter((each) => !methods.includes(each) && !constructors.includes(each));
    return paragraphs(
      `### ${model.name}`,
      // The definition of a conditional type is for the compiler. Its comment says what it means.
      model.type && model.type.type !== 'conditional' ? this.partials.declarationTitle(model) : '',
      this.#described(model),
      ...constructors.map((each) => this.#described(each)),
      ...this.#fields([...fields, ...literalFieldsOf(model)]),
      ...methods.flatMap((each) => [`#### ${model.name}.${each.name}`, this.#described(each)]),
    );
  }

  /** The signatures and the comments. Overloads without a comment serve the compiler, so only the last one is shown. */
  #described({ signatures = [], comment }: DeclarationReflection): string {
    const shown = signatures.filter((each) => each.comment || each === signatures.at(-1));
    return paragraphs(...shown.map((each) => this.#signature(each)), this.#comment(comment));
  }

  #signature(signature: SignatureReflection): string {
    const parameters = (signature.parameters ?? []).filter(({ comment }) => comment);
    return paragraphs(
      this.partials.signatureTitle(signature),
      this.#comment(signature.comment, { showTags: false }),
      ...parameters.map(({ name, comment }) => `- **\`${name}\`**: ${this.#comment(comment)}`),
      this.#comment(signature.comment, { showSummary: false }),
    );
  }

  /** A list item for each field, and for each field of a nested object. */
  #fields(fields: DeclarationReflection[]): string[] {
    return this.helpers.getFlattenedDeclarations(fields).map((field) => {
      const { name, flags, signatures, getSignature, type = getSignature?.type } = field;
      const typeText = signatures ? this.partials.functionType(signatures) : this.partials.someType(type);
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
    return (
      this.partials
        .comment(comment, { showReturns: true, ...options })
        .trim()
        // TypeDoc makes a block of most defaults, although they are a word or a sentence.
        .replaceAll(/(?<=\*\*Default\*\*\s+)```ts\n(.*?)\n```/gs, '$1')
        .replaceAll(/\*\*(Default|Returns)\*\*\s+(- )?/g, '**$1:** ')
        .replaceAll(/\*\*Throws\*\*\s+/g, () => `**Throws** \`${thrown.shift() ?? 'Error'}\` `)
    );
  }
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
