/** The rows of the variables' tables in docs/configuration.md, from the list in environment.ts. */
import { readFileSync } from 'node:fs';
import * as v from 'valibot';
import { variableDefaults, variables } from '../../shared/lambda/settings/environment.ts';

/** A variable's cells, by the heading of their column. */
export type VariableRow = Readonly<Record<string, string>>;

const schemas: Readonly<Record<string, v.GenericSchema>> = variables;
const defaults: Readonly<Record<string, unknown>> = variableDefaults;

export const code = (text: string): string => `\`${text}\``;

/** A default as a table shows it. */
export function valueText(value: unknown): string {
  if (typeof value === 'number') return String(value);
  return code(typeof value === 'string' ? value : JSON.stringify(value));
}

/** What a schema takes, judging by how it refuses a question mark. */
export function typeOf(schema: v.GenericSchema): string {
  const [issue] = v.safeParse(schema, '?').issues ?? [];
  const expected = issue?.message ?? 'a string';
  const range = /number from (\S+) to (\S+)$/.exec(expected);
  if (range) return `${range[1]}–${range[2]}`;
  if (expected.startsWith('one of '))
    return expected.slice('one of '.length).split(', ').map(code).join(', ');
  if (expected.startsWith('a URL')) return 'URL';
  if (expected.startsWith('a string')) return 'string';
  if (expected === 'true or false') return 'boolean';
  if (expected === 'an object') return 'JSON object';
  throw new Error(`The reference has no name for a type that is ${expected}.`);
}

function rowOf(name: string, comment: string): VariableRow {
  const [description = '', ...tags] = comment
    .replaceAll(/\s*\n\s*\*?\s*/g, ' ')
    .trim()
    .split(' @');
  const tag = (tagName: string): string | undefined =>
    tags.find((each) => each.startsWith(`${tagName} `))?.slice(tagName.length + 1);
  const [option, prop] = [tag('option'), tag('prop')];
  return {
    Variable: code(name),
    Type: typeOf(schemas[name] ?? v.never(`not in the list: ${name}`)),
    Default: name in defaults ? valueText(defaults[name]) : (tag('default') ?? 'none'),
    Option: option ? code(option) : '',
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
