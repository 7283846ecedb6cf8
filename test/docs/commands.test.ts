import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { makeProgram } from '../../cli/program.ts';
import { expectTables } from '../support/tables.ts';

const page = readFileSync(new URL('../../docs/operations.md', import.meta.url), 'utf8');
const flags = (text: string): string[] => text.match(/--[a-z][a-z-]*/g) ?? [];

const { commands } = makeProgram();
const optionsOf = (name: string): string[] =>
  commands
    .find((command) => command.name() === name)
    ?.options.filter(({ hidden }) => !hidden)
    .map(({ long }) => long ?? '') ?? [];
/** The page lists the connection options only once. */
const everywhere = optionsOf('status');
const filters = flags(/\| Filter \| Selects.*?\n\n/s.exec(page)?.[0] ?? '');

it('the table of commands in docs/operations.md is that of the program', async () => {
  const rows = commands.map((command) => {
    const own = optionsOf(command.name()).filter((flag) => !everywhere.includes(flag));
    const filtered = filters.every((flag) => own.includes(flag));
    const rest = own.filter((flag) => !(filtered && filters.includes(flag))).map((flag) => `\`${flag}\``);
    return [`\`${command.name()}\``, [...(filtered ? ['filters'] : []), ...rest].join(', ')];
  });
  await expectTables('docs/operations.md', { '| Command |': rows });
});

it('docs/operations.md explains the options that all commands have', () => {
  const head = page.slice(0, page.indexOf('| Command |'));
  expect(everywhere.filter((flag) => !flags(head).includes(flag))).toEqual([]);
});

it('documented commands use only options that exist', () => {
  const wrong: string[] = [];
  const pages = globSync(['README.md', 'docs/**/*.md']).map((path) => readFileSync(path, 'utf8'));
  for (const line of pages.join('\n').split('\n')) {
    for (const [call, name = '', rest = ''] of line.matchAll(/\brelaybox ([a-z]+)((?: +[^`#|]+)?)/g)) {
      const known = optionsOf(name);
      if (known.length > 0 && flags(rest).some((flag) => ![...known, '--help'].includes(flag)))
        wrong.push(call);
    }
  }
  expect(wrong).toEqual([]);
});
