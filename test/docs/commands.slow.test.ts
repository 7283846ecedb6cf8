import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { makeProgram } from '../../cli/program.ts';
import { callsWithUnknownFlags } from '../support/documented-commands.ts';

const { commands } = makeProgram();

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
  const pages = globSync(['README.md', 'docs/**/*.md']).map((path) => readFileSync(path, 'utf8'));
  expect(callsWithUnknownFlags(pages)).toEqual([]);
});
