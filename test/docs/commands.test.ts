import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { makeProgram } from '../../cli/program.ts';

const flags = (text: string): string[] => text.match(/--[a-z][a-z-]*/g) ?? [];

const { commands } = makeProgram();
const optionsOf = (name: string): string[] =>
  commands
    .find((command) => command.name() === name)
    ?.options.filter(({ hidden }) => !hidden)
    .map(({ long }) => long ?? '') ?? [];

it('--help describes every command and option', () => {
  const all = commands.flatMap((command) => [
    { name: command.name(), text: command.description() },
    ...command.options
      .filter(({ hidden }) => !hidden)
      .map(({ long, description }) => ({ name: long, text: description })),
  ]);
  expect(all.filter(({ text }) => !text)).toEqual([]);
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
