/** Pastes the pages' commands for emulators into a shell that is logged in to AWS. Its programs only report their calls. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { commandsIn } from '../support/app-page.ts';
import { findPaths } from '../support/paths.ts';
import { scratchFolder } from '../support/scratch.ts';

const BASH = '/bin/bash';
const EMULATOR = /emulat|localstack|ministack|cdklocal|awslocal|AWS_ENDPOINT_URL|:4566/i;
const CALLS_AWS =
  /\baws(local)? |(\b|_)cdk(local)? (bootstrap|deploy|destroy|diff)|\b(sam|serverless) deploy| --function /;
const PROGRAMS = ['aws', 'awslocal', 'cdk', 'cdklocal', 'npm', 'npx', 'relaybox', 'sam', 'serverless'];
const REPORTER = `#!/bin/sh\necho "call $AWS_PROFILE|$AWS_ACCESS_KEY_ID|$AWS_ENDPOINT_URL| \${0##*/} $*" >&2\n`;
/** No profile, dummy keys, and a loopback address. */
const EMULATED = 'call |test|http://127.0.0.1:4566|';

/** The commands under a heading that names an emulator, and those of any other block or sentence that names one. */
function emulatorCommands(page: string): string[] {
  return page.split(/^(?=## )/m).flatMap((chapter) =>
    chapter.split(/^(?=###+ )/m).flatMap((text) => {
      const headings = [chapter, text].map((each) => each.split('\n')[0]).join();
      const parts = text
        .split(/(^```\w+\n.*?^```)|\.\s|\n/ms)
        .filter((part) => part && EMULATOR.test(headings + part));
      return parts.flatMap((part) => (part.startsWith('```') ? commandsIn(part) : quotedCommands(part)));
    }),
  );
}

function quotedCommands(sentence: string): string[] {
  // A link's text is no instruction.
  const quoted = sentence.replace(/\[[^\]]*\]\(/g, '').matchAll(/`([^`]+)`/g);
  return [...quoted].map(([, code = '']) => code).filter((code) => CALLS_AWS.test(code));
}

/** The calls of AWS that the commands make if each gets a new shell, and if they all share one. */
function callsOf(page: string): string[] {
  const PATH = scratchFolder();
  for (const program of PROGRAMS) writeFileSync(join(PATH, program), REPORTER, { mode: 0o755 });
  const env = { PATH, AWS_PROFILE: 'production', AWS_ACCESS_KEY_ID: 'real' };
  const commands = emulatorCommands(page).map((command) => command.replace(/<\w[\w ]*>/g, 'filled-in'));
  return [...commands, commands.join('\n')]
    .flatMap((input) =>
      spawnSync(BASH, ['--norc'], { cwd: PATH, env, input, encoding: 'utf8' }).stderr.split('\n'),
    )
    .filter((line) => line.startsWith('call ') && CALLS_AWS.test(line));
}

const read = (path: string) => readFileSync(path, 'utf8');
const reachingTheAccount = (page: string) => callsOf(page).filter((call) => !call.startsWith(EMULATED));

describe.skipIf(!existsSync(BASH))('commands for an emulator', () => {
  const pages = findPaths('**/*.md', { exclude: ['**/node_modules', '**/cdk.out', 'test/releases'] });

  test.each(pages.filter((path) => EMULATOR.test(read(path))))('in %s cannot reach an account', (path) => {
    expect(reachingTheAccount(read(path))).toEqual([]);
  });

  test('are found in the guide to LocalStack', () => {
    expect(callsOf(read('docs/guides/localstack.md')).join()).toMatch(
      /cdk bootstrap.*cdk deploy.*migrate --function.*cdk destroy/,
    );
  });

  test.each([
    [
      'rely on an earlier export',
      '```sh\nunset AWS_PROFILE\nexport AWS_ACCESS_KEY_ID=test AWS_ENDPOINT_URL=http://127.0.0.1:4566\nnpx cdk deploy\n```',
    ],
    ['stand in a sentence', 'Then run `npx cdk destroy -c relaybox:emulator=true`.'],
    [
      'have only a heading for a sign',
      '## LocalStack\n### Migrate\n```sh\nnpx relaybox migrate --function <Name>\n```',
    ],
    ['use a shell function without an address', '```sh\nemulated() { npx cdk "$@"; }\nemulated destroy\n```'],
  ])('are caught if they %s', (_, page) => {
    expect(reachingTheAccount(page)).not.toEqual([]);
  });
});
