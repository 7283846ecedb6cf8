import { spawnSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { commandFor, requeueCommand } from '../../../local/terminal/commands.ts';

const awkward = `it's #1 *? [$HOME] "é"!`;
const url = 'postgres://ada@127.0.0.1/app?sslmode=disable&application_name=a';
const maintain = { name: 'Maintain', role: 'maintain', env: {} };

function requeue(databaseUrl: string): string {
  const system = { app: { functions: [maintain] }, databaseUrl, http: { url: 'http://127.0.0.1:1' } };
  return requeueCommand({ app: 'cdk.out', url: databaseUrl }, system, maintain, awkward);
}

describe.each([
  ['bash', '--norc'],
  ['zsh', '-f'],
])('in %s', (shell, flag) => {
  const run = (line: string) => spawnSync(shell, [flag, '-c', line], { encoding: 'utf8' });
  const wordsOf = (command: string) => run(`printf '%s\\n' ${command}`).stdout.trimEnd().split('\n');

  test.skipIf(run(':').error)('a printed command keeps its arguments', () => {
    const opening = commandFor({ app: 'cdk.out' }, 'console', url, { schema: awkward });
    expect(wordsOf(opening)).toEqual(['npx', 'relaybox', 'console', '--url', url, '--schema', awkward]);
    expect(wordsOf(requeue(url))).toEqual(['npx', 'relaybox', 'requeue', awkward, '--yes', '--url', url]);
    expect(wordsOf(requeue(url.replace('@', ':hush@'))).slice(2)).toEqual([
      'http://127.0.0.1:1/invoke/Maintain',
      '-d',
      JSON.stringify({ command: 'requeue', ids: [awkward] }),
    ]);
  });
});
