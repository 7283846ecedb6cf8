/** Pastes the pages' shell blocks into bash and into a default zsh, in which each program only records its arguments. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { findPaths } from '../support/paths.ts';
import { scratchFolder } from '../support/scratch.ts';
import { bash, ZSH_PROMPT, zsh } from '../support/shells.ts';

/** If a page calls another program, add it here. */
const PROGRAMS =
  'awk aws cat curl docker git grep jq mkdir node npm npx pg_dump pg_restore psql record relaybox sam sed sleep ssh';
const RECORDER = `#!/bin/sh\nprintf "[%s]" "\${0##*/}" "$@" >> "$CALLS/$$"\n`;
/** What the reader has by the time that a block names it. */
const FILES = ['here/relaybox/relaybox-1.tgz', 'here/shop/relaybox-1.tgz', 'relaybox/relaybox-1.tgz'];

/** A page's blocks as one text, with each `<placeholder>` filled in. */
function commandsOf(page: string): string {
  const blocks = readFileSync(page, 'utf8').matchAll(/^ *```(?:sh|bash|shell|zsh)\r?\n(.*?)^ *```/gms);
  return [...blocks].map(([, block = '']) => block.replace(/<\w[\w ]*>/g, 'filled-in')).join('');
}

/** The calls that the commands make, the variables that they set, and the shell's complaints. */
function paste(commands: string, shell: string, ...flags: string[]) {
  const folder = scratchFolder();
  const [PATH, CALLS] = [join(folder, 'bin'), join(folder, 'calls')];
  for (const file of [...FILES, 'bin/recorder']) {
    mkdirSync(join(folder, dirname(file)), { recursive: true });
    writeFileSync(join(folder, file), RECORDER, { mode: 0o755 });
  }
  mkdirSync(CALLS);
  for (const program of PROGRAMS.split(' ')) symlinkSync('recorder', join(PATH, program));

  const variables = (commands.match(/\b[A-Z_]+(?==)/g) ?? []).map((name) => `"$${name}"`);
  const { stderr, error } = spawnSync(shell, flags, {
    cwd: join(folder, 'here'),
    env: { PATH, CALLS, PS1: '', PS2: '' },
    input: `${commands}\nrecord ${variables.join(' ')}\n`,
    encoding: 'utf8',
    timeout: 50_000,
    killSignal: 'SIGKILL',
  });
  if (error) throw error;
  const calls = readdirSync(CALLS).map((file) =>
    readFileSync(join(CALLS, file), 'utf8').replaceAll(folder, ''),
  );
  return { calls: calls.sort(), complaints: stderr.match(/(?:zsh|bash): .*/g) ?? [] };
}

const inBash = (commands: string) => paste(commands, bash, '--norc');
const inZsh = (commands: string) => paste(commands, zsh, ...ZSH_PROMPT);

// The second tier must pass with npm alone. `.ci/run` installs zsh.
describe.skipIf(!bash || !zsh)('pasted commands', () => {
  const pages = findPaths('**/*.md', { exclude: ['**/node_modules', '**/cdk.out', 'test/releases'] }).filter(
    commandsOf,
  );

  test('are found in the README, the manual and the examples', () => {
    expect(pages).toEqual(expect.arrayContaining(['README.md', 'docs/start.md', 'examples/shop/README.md']));
    expect(inZsh(commandsOf('README.md')).calls).toContain('[npm][run][demo]');
  });

  test.each(pages)('of %s do the same in bash and in zsh', (page) => {
    const commands = commandsOf(page);
    const expected = inBash(commands);
    expect(expected.complaints).toEqual([]);
    expect(inZsh(commands)).toEqual(expected);
  });

  test.each([
    ['a comment', 'npm test # all of them'],
    ['a comment on a line of its own', '# Run the tests.'],
    ['a comment after a variable', 'SCHEMA=app # yours'],
    ['a question mark', 'psql postgres://db/app?sslmode=require'],
    ['brackets', 'aws --query Stacks[0]'],
    ['a star that matches no file', 'pg_dump --table=app.*'],
    ['a variable with several words', "FLAGS='--all --yes'\nrelaybox requeue $FLAGS"],
    ['a colon after a variable', 'ACCOUNT=1\naws "arn:$ACCOUNT:role"'],
  ])('differ for %s', (_, commands) => {
    expect(inZsh(commands)).not.toEqual(inBash(commands));
  });
});
