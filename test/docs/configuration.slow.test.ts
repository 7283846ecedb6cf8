import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { defaults } from '../../shared/core/defaults.ts';
import { databaseHost } from '../../shared/lambda/settings/database.ts';
import { destination } from '../../shared/lambda/settings/destinations.ts';
import { expectTables } from '../support/tables.ts';
import { variableSections } from '../support/variable-reference.ts';

const root = new URL('../../', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8');
const variable = /\bRELAYBOX_[A-Z]+(?:_[A-Z]+)*\b/g;

const page = read('docs/configuration.md');
const documented = new Set(page.match(variable) ?? []);

/** The tables' rows in a text, as cells. */
const rowsOf = (text = ''): string[][] =>
  (text.match(/(?<=^\| )`.*(?= \|$)/gm) ?? []).map((row) => row.split('|').map((cell) => cell.trim()));

/** Errors' codes begin alike; docs/errors.md has all of them. RELAYBOX_SCHEMA is both. */
const codes = new Set(read('docs/errors.md').match(variable));

function inCode(files: string): Set<string> {
  const names = globSync(files, { cwd: root }).flatMap((file) => read(file).match(variable) ?? []);
  return new Set(names.filter((name) => !codes.has(name) || documented.has(name)));
}

it('docs/configuration.md has every variable that the library, the constructs, the laptop and the command line read', () => {
  const names = inCode('{shared,functions,infra,local,cli,scripts,examples}/**/*.ts');
  expect(names.size).toBeGreaterThan(20);
  expect([...names].filter((name) => !documented.has(name))).toEqual([]);
});

it('some page has every variable that the tests’ runs read', () => {
  const pages = globSync(['docs/*.md', 'CONTRIBUTING.md', 'test/{,sqlserver/}README.md'], { cwd: root })
    .map(read)
    .join('\n');
  const names = inCode('{test/support,test/cloud,test/bench,test/package,test/sqlserver}/**/*.ts');
  expect([...names].filter((name) => !pages.includes(`\`${name}\``))).toEqual([]);
});

it('docs/configuration.md has the variables of others that the library reads by name', () => {
  const named = globSync('shared/**/*.ts', { cwd: root }).flatMap((file) =>
    [...read(file).matchAll(/env(?:\['|\.)([A-Z_]+)/g)].map((match) => match[1] ?? ''),
  );
  // Only Lambda may set these.
  const own = (name: string): boolean => /^(?:_X_AMZN|AWS_LAMBDA)_/.test(name);
  expect(named.length).toBeGreaterThan(20);
  expect(named.filter((name) => !own(name) && !page.includes(`\`${name}\``))).toEqual([]);
});

it('docs/configuration.md has no variable that nothing reads', () => {
  const names = inCode('{shared,functions,infra,local,cli,test/support}/**/*.ts');
  expect([...documented].filter((name) => !names.has(name))).toEqual([]);
});

it('docs/configuration.md has each field of a variable that is an object, and no other', () => {
  const fields = (head: string): string[] =>
    rowsOf(page.slice(page.indexOf(head)).split('\n\n')[0])
      .flatMap(([first]) => first?.match(/(?<=[`"])\w+(?=[`"])/g) ?? [])
      .sort();
  const taken = (...schemas: { entries: object }[]) =>
    [...new Set(schemas.flatMap(({ entries }) => Object.keys(entries)))].sort();
  expect(fields('| Field of `RELAYBOX_DATABASE`')).toEqual(taken(databaseHost));
  expect(fields('| Field of a destination')).toEqual(taken(...destination.options));
});

/** The first table under a heading. */
function tableUnder(heading: string): string {
  const section = page.split(new RegExp(`^#+ ${heading}\\n`, 'm'))[1]?.split(/^#/m)[0];
  return /^\|.*(\n\|.*)+/m.exec(section ?? '')?.[0] ?? expect.fail(`No table stands under "${heading}"`);
}

function variableTables(): [string, unknown[][]][] {
  return [...variableSections()].map(([heading, rows]) => {
    const table = tableUnder(heading);
    const columns = table.split('\n')[0]?.match(/\w+/g) ?? [];
    return [table, rows.map((row) => columns.map((column) => row[column]))];
  });
}

it("the hosts' guide has the default of drainSeconds", () => {
  expect(read('docs/guides/run-outside-lambda.md')).toContain(
    `\`drainSeconds\`, which is ${defaults.drainSeconds} by default`,
  );
});

it('the tables in docs/configuration.md come from the code', async () => {
  await expectTables('docs/configuration.md', Object.fromEntries(variableTables()));
});
