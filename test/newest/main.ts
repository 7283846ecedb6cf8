/**
 * Users install without our lock file. This tests a copy of the checkout on the newest versions that our ranges allow, and
 * then on Drizzle 1: `bash .ci/run newest`.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { testFiles } from '../support/projects.ts';

/** A range of prereleases would take a build of one of Drizzle's branches. */
const DRIZZLE_1 = 'drizzle-orm@1.0.0-rc.6 || ^1.0.0';

/** Each entry is the start of a path in `test/`. */
const ORMS = [
  'docs/guides.orms.',
  'orms/',
  'shared/engines/postgres/adapters.',
  'shared/engines/postgres/orms/',
  'shared/transaction/abort.orms.',
  'shared/transaction/nesting.',
];
const FRAMEWORKS = [
  'docs/recipes.',
  'shared/lambda/functions.middleware.',
  'shared/lambda/functions/transactional.',
];
const DRIVERS = ['shared/engines/postgres/driver/', 'shared/engines/sqlserver/driver'];
const BROKERS = ['local/stand-ins', 'local/triggers.'];
const CDK_NAG = ['docs/readme.nag.'];

/** These test the server, and take long. */
const OF_THE_SERVER = /\/driver\/.*\.(slowest|plans)\./;

function filesOf(starts: readonly string[]): string[] {
  return starts.flatMap((start) => {
    const files = testFiles.filter((file) => file.startsWith(`test/${start}`) && !OF_THE_SERVER.test(file));
    if (files.length === 0)
      throw new Error(`No test begins with test/${start}. Correct test/newest/main.ts.`);
    return files;
  });
}

function copyCheckout(copy: string): void {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard']);
  for (const file of String(listed).split('\0')) {
    if (existsSync(file) && !file.endsWith('package-lock.json')) cpSync(file, join(copy, file));
  }
}

function npm(cwd: string, ...args: string[]): void {
  execFileSync('npm', [...args, '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'], {
    cwd,
    stdio: 'inherit',
  });
}

/** Prints the packages that differ from the lock file. A failure's cause is probably among them. */
function printVersions(copy: string, folder: string): void {
  const read = (root: string) =>
    JSON.parse(readFileSync(join(root, folder, 'package-lock.json'), 'utf8')).packages;
  const [locked, newest] = [read('.'), read(copy)];
  for (const name of Object.keys({ ...newest[''].dependencies, ...newest[''].devDependencies })) {
    const [from, to] = [locked, newest].map((packages) => packages[`node_modules/${name}`]?.version);
    if (from !== to) console.log(`${name} ${to}, locked at ${from}`);
  }
}

function runTests(copy: string, files: readonly string[]): void {
  // The copy has no bundles, even if CI has built those of the checkout.
  const env = { ...process.env, AWS_EC2_METADATA_DISABLED: 'true', RELAYBOX_TEST_BUNDLES: undefined };
  const command = ['node_modules/vitest/vitest.mjs', 'run', '--maxWorkers=2', ...files];
  if (spawnSync(process.execPath, command, { cwd: copy, env, stdio: 'inherit' }).status !== 0)
    process.exitCode = 1;
}

const files = filesOf([...ORMS, ...FRAMEWORKS, ...DRIVERS, ...BROKERS, ...CDK_NAG]);
const copy = realpathSync(mkdtempSync(join(tmpdir(), 'relaybox-newest-')));
try {
  copyCheckout(copy);
  npm(copy, 'pkg', 'delete', 'scripts.prepare');
  npm(copy, 'install');
  npm(join(copy, 'test/.tools'), 'install', '--package-lock-only', '--ignore-scripts');
  npm(copy, 'run', 'tools');
  for (const folder of ['.', 'test/.tools']) printVersions(copy, folder);
  runTests(copy, files);

  npm(copy, 'install', '--save-dev', DRIZZLE_1);
  npm(copy, 'ls', 'drizzle-orm');
  runTests(copy, filesOf(ORMS));
} finally {
  rmSync(copy, { recursive: true, force: true });
}
