/** The doc comments are the reference, in an editor and on the site. */
import { globSync } from 'node:fs';
import { expect, it } from 'vitest';
import { defaults } from '../../shared/core/defaults.ts';
import { entriesOf } from '../releases/entries.ts';
import { type Doc, type Interface, readDeclarations } from '../support/declarations.ts';
import { exportsOf } from '../support/exports.ts';
import { publicMembers } from '../support/members.ts';

const { interfaces, calls, unions } = readDeclarations([
  ...globSync('infra/{constructs,monitoring}/**/*.ts').sort(),
  'infra/checks/index.ts',
  'infra/facts/queues.ts',
  'shared/core/tables.ts',
]);
const publicCalls = calls.filter(({ name }) =>
  /^(new Relaybox$|relaybox\.|Database\.|Destination\.|handlerCode$)/.test(name),
);

function interfacesIn(types: readonly string[]): Interface[] {
  const members = types.flatMap((type) => unions.get(type) ?? type);
  const words = members.flatMap((type) => type.match(/(?<![.'\w])[A-Z]\w*/g) ?? []);
  return interfaces.filter(({ name }) => words.includes(name));
}

/** Every interface that a call of `relaybox/cdk` takes, directly or through a prop or a base. */
function propTypes(): Interface[] {
  const parameters = publicCalls.flatMap((call) => call.parameters);
  const reached = new Set(interfacesIn(parameters.map(({ type }) => type)));
  for (const { props, bases } of reached) {
    const named = [...props.flatMap(({ types }) => types), ...bases];
    for (const type of interfacesIn(named)) reached.add(type);
  }
  return [...reached];
}

const props = propTypes().flatMap((type) =>
  type.props.map((prop) => ({ ...prop, name: `${type.name}.${prop.name}` })),
);

function withoutComment(all: readonly (Doc & { readonly name: string })[]): string[] {
  expect(all.length).toBeGreaterThan(50);
  return all.filter(({ summary }) => !summary).map(({ name }) => name);
}

it('every export has a comment', () => {
  const exported = entriesOf('.').flatMap(({ module }) => exportsOf(`${module}.ts`));
  expect(withoutComment(exported)).toEqual([]);
});

it('every call, prop and public member of a construct has a comment', () => {
  const members = exportsOf('infra/index.ts').flatMap(publicMembers);
  expect(withoutComment([...publicCalls, ...props, ...members])).toEqual([]);
});

it('every optional prop has a default', () => {
  const lacking = props.filter(({ optional, tags }) => optional && !tags.get('default'));
  expect(lacking.map(({ name }) => name)).toEqual([]);
});

it.each([
  ['MaintainOptions.outboxRetention', `Duration.days(${defaults.outboxRetentionDays})`],
  ['MaintainOptions.inboxRetention', `Duration.days(${defaults.inboxRetentionDays})`],
  ['MaintainOptions.receiptRetention', `Duration.days(${defaults.inboxRetentionDays})`],
  ['RelayOptions.parallelism', String(defaults.relayParallelism)],
])("the comment of %s has the code's default", (name, value) => {
  expect(props.find((prop) => prop.name === name)?.tags.get('default')).toBe(value);
});
