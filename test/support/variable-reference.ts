/** The rows of the variables' tables in docs/configuration.md, from the list in environment.ts. */
import { readFileSync } from 'node:fs';
import { variableDefaults } from '../../shared/lambda/settings/environment.ts';

/** A variable's cells, by the heading of their column. */
export type VariableRow = Readonly<Record<string, string>>;

const defaults: Readonly<Record<string, unknown>> = variableDefaults;

const code = (text: string): string => `\`${text}\``;

/** A default as a table shows it. */
function valueText(value: unknown): string {
  if (typeof value === 'number') return String(value);
  return code(typeof value === 'string' ? value : JSON.stringify(value));
}

function rowOf(name: string, comment: string): VariableRow {
  const [description = '', ...tags] = comment
    .replaceAll(/\s*\n\s*\*?\s*/g, ' ')
    .trim()
    .split(' @');
  const tag = (tagName: string): string | undefined =>
    tags.find((each) => each.startsWith(`${tagName} `))?.slice(tagName.length + 1);
  const prop = tag('prop');
  return {
    Variable: code(name),
    Default: name in defaults ? valueText(defaults[name]) : (tag('default') ?? 'none'),
    Prop: prop ? code(prop) : '',
    Description: description,
  };
}

/** The variables that have a doc comment, by the section that the line comment above them names. */
export function variableSections(): Map<string, VariableRow[]> {
  const source = readFileSync('shared/lambda/settings/environment.ts', 'utf8');
  const list = /^export const variables = .*?^\}\);/ms.exec(source)?.[0] ?? '';
  const sections = new Map<string, VariableRow[]>();
  for (const part of list.split(/^ {2}\/\/ /m).slice(1)) {
    const documented = [...part.matchAll(/\/\*\*(.*?)\*\/\s+(\w+):/gs)];
    const rows = documented.map(([, comment = '', name = '']) => rowOf(name, comment));
    if (rows.length > 0) sections.set(part.slice(0, part.indexOf('\n')), rows);
  }
  return sections;
}
