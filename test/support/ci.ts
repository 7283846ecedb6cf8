/** Runs `.ci/run` with a stand-in for npm, and asks Vitest which files each of its commands would run. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, relative } from 'node:path';
import { afterAll } from 'vitest';
import { SUITE_FOLDERS, testFiles } from './projects.ts';
import { type Tier, testsIn, tierOf } from './tiers.ts';

const bin = mkdtempSync(join(tmpdir(), 'relaybox-ci-'));
afterAll(() => rmSync(bin, { recursive: true, force: true }));

function standIn(name: string, script: string): void {
  writeFileSync(join(bin, name), `#!/bin/bash\n${script}\n`, { mode: 0o755 });
}

export function ci(args: readonly string[], npm = 'echo "npm $*"') {
  standIn('npm', npm);
  // The steps must install nothing.
  for (const name of ['npx', 'apt-get', 'sudo', 'docker', 'zsh', 'chromium', 'pgbouncer', 'psql'])
    standIn(name, '');
  const env = { PATH: `${bin}${delimiter}${process.env['PATH']}` };
  return spawnSync('bash', ['.ci/run', ...args], { env, encoding: 'utf8' });
}

/** The files that Vitest runs with these arguments. One that runs on both engines counts once. */
export function filesOf(args: readonly string[]): string[] {
  const command = ['node_modules/vitest/vitest.mjs', 'list', ...args, '--filesOnly', '--json'];
  const listed: { file: string; projectName?: string }[] = JSON.parse(
    execFileSync(process.execPath, command, { encoding: 'utf8' }),
  );
  return listed
    .filter(
      ({ file, projectName }) =>
        projectName !== 'sqlserver' || relative('.', file).startsWith('test/sqlserver/'),
    )
    .map(({ file }) => relative('.', file));
}

export function filesRunBy(args: readonly string[]): string[] {
  const calls = [...ci(args).stdout.matchAll(/^npm test(?: --(.*))?$/gm)];
  return calls.flatMap(([, options = '']) =>
    // These steps repeat some files, on other servers or with more cases.
    /--project plans|--mode deep/.test(options) ? [] : filesOf(options.split(' ').filter(Boolean)),
  );
}

/** The other suites run whole, with the third tier. */
export function filesOfTier(tier: Tier): string[] {
  const inSuites = SUITE_FOLDERS.flatMap((folder) => {
    if (folder === 'package' || folder === 'upgrade') return testsIn(`test/${folder}`, tier);
    return tier === 'slowest' ? testsIn(`test/${folder}`) : [];
  });
  return [...testFiles.filter((file) => tierOf(file) === tier), ...inSuites];
}
