/** A release's `node_modules`. Installing its whole tree would take a minute, and most of that is its own test tools. */
import { execFile } from 'node:child_process';
import { readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** What a build and the release's examples need, besides the dependencies and the peers. */
const DEV_PACKAGES = /^(typescript|esbuild|preact|zod|drizzle-orm|@types\/.*)$/;

const run = promisify(execFile);
const readJson = async (...path: string[]) => JSON.parse(await readFile(join(...path), 'utf8'));

/** Gives a release's checkout the versions of its lock file. It borrows the repository's packages if those have them all. */
export async function providePackages(folder: string, repository: string): Promise<void> {
  const { packages: wanted } = await readJson(folder, 'package-lock.json');
  const { packages: installed } = await readJson(repository, 'package-lock.json');
  // Up to 0.6.0, a release's lock file also lists the test tools. Its build does not need them.
  const { packages: tools } = await readJson(repository, 'test/.tools/package-lock.json');
  const present = { ...tools, ...installed };
  // Up to 0.19.0, a release installs a Node of its own. The machine's builds it instead.
  const paths = Object.keys(wanted).filter((path) => path !== '' && path !== 'node_modules/node');
  const same = paths.every((path) => wanted[path].version === present[path]?.version);
  if (same) return await symlink(join(repository, 'node_modules'), join(folder, 'node_modules'), 'junction');

  const manifest = await readJson(folder, 'package.json');
  const needed = ([name]: [string, unknown]) => DEV_PACKAGES.test(name) || name in manifest.peerDependencies;
  manifest.devDependencies = Object.fromEntries(Object.entries(manifest.devDependencies).filter(needed));
  await writeFile(join(folder, 'package.json'), JSON.stringify(manifest));
  // npm keeps the locked versions of what is left. The install scripts only set up a Node and a PostgreSQL.
  const options = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
  await run('npm', ['install', ...options], { cwd: folder });
}
